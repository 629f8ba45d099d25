// ControllerState: the state that several parts of the controller need. It decides nothing. A
// variable that only one part needs belongs to that part.
#ifndef FANMILL_CONTROLLER_CONTROLLER_STATE_H_
#define FANMILL_CONTROLLER_CONTROLLER_STATE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "controller/batch/history.h"
#include "controller/batch/job_records.h"
#include "controller/batch/start_queue.h"
#include "controller/book/book.h"
#include "controller/book/book_clock.h"
#include "controller/state_view.h"
#include "controller/status/checkup.h"
#include "lib/core/limits.h"
#include "lib/core/stamp.h"
#include "lib/core/wire.h"

namespace fanmill {

struct ControllerOptions {
  uint64_t epoch = 1;
  uint64_t directory = 0;
  uint64_t seed = 0;
  uint64_t cluster = 1;  // not 0
  std::string version;
  std::string host;
  std::string name;
  uint64_t pid = 0;
  pb::Durability durability = pb::DURABILITY_UNKNOWN;  // of the journal
  std::string signal;                                  // endpoint of the PUB
  MachineClock clock;
  pb::Moment last_alive;  // of the previous controller, while a batch ran; it may be empty

  Duration heartbeat_every = Millis(500);  // of up to 50 workers; of more the less often. R19
  Duration lease = Seconds(5);
  Duration pause = Seconds(1);          // a tick later than this: we were stopped ourselves
  Duration ask_every = Millis(500);     // of the sink, until it answers
  Duration report_wait = Seconds(1);    // for the sink, before a report is told without it
  Duration account_wait = Seconds(10);  // for accounts of an ended batch
  Duration ask_all_after = Seconds(1);  // its start: by then whoever was there hears signals again
  Duration untold = Seconds(2);         // from the end of a shutdown to leaving, if nobody asks
  Duration farewell = Millis(200);      // from telling a person to leaving: the reply must get out
  Duration gone_shown = Seconds(600);
  Duration account_wait_max = Seconds(120);  // on a full link

  size_t workers_max = 4096;
  size_t gone_max = 1024;
  size_t batches_max = size_t{2} * kBatchesMax;  // Those that have ended count until their reports.
  size_t line_width = 64;                        // R173
  size_t cancels_max = 256;                      // R169
  size_t started_per_owner_max = 1024;           // R173
  size_t page_batches_max = 4096;                // R174
  size_t waiting_max = 8192;                     // requests that wait for a row
  size_t report_waiters_max = 256;
  size_t reports_max = 1000;
  size_t report_bytes_max = 64 << 20;
  size_t end_ranges_max = 1 << 17;  // of batches that ended alike, or have one owner. R159, R233
  size_t past_owners_max = 4096;    // R233
  size_t usage_sums_max = 1 << 16;  // R235
  size_t past_jobs_max = 1 << 17;   // R244
  size_t past_job_bytes_max = 64 << 20;
};

namespace control {

struct ControllerState {
  static constexpr size_t kNoticesMax = 256;

  struct Waiting {
    uint64_t row;
    PeerId from;
    Wire request;
  };

  explicit ControllerState(ControllerOptions o) : options(std::move(o)) {}

  const ControllerOptions options;
  Book book;
  BookClock clock{options.clock, options.last_alive};
  std::deque<Waiting> waiting;  // by row
  Membership members{{options.lease, options.gone_shown, options.workers_max, options.gone_max}};
  Wishes wishes;
  WorkerWishes worker_wishes;
  Reports reports{options.reports_max, options.report_bytes_max, options.end_ranges_max};
  History history{{options.past_owners_max, options.end_ranges_max, options.usage_sums_max}};
  PastJobs jobs{options.past_jobs_max, options.past_job_bytes_max};
  StateView view{options.epoch};
  Checkup checkup{options.epoch};
  std::map<uint32_t, Batch> batches;  // All whose report is not durable, except those in `queue`.
  StartQueue queue;
  WaitMeter waits{members, batches, options.heartbeat_every, options.host};
  std::map<uint32_t, pb::SubmitterWaits> submitters;  // until the report is deleted. R275
  RangeSet unknown;  // The ventilator has these batches, and has yet to list them. R172
  RangeSet dropped;  // batches whose results the sink has deleted
  bool recovered = false;
  std::map<std::string, uint64_t> counters;
  std::vector<std::string> notices;

  void Count(const char* what) { ++counters[what]; }
  void Notice(std::string text) {
    if (notices.size() < kNoticesMax) notices.push_back(std::move(text));
  }
  Identity identity() const { return {pb::CONTROLLER, options.epoch, options.cluster}; }
  pb::Envelope NewReply() const { return NewEnvelope(identity()); }
  void Send(Signal signal, Outbox& outbox) {
    Count("R13");
    outbox.Send(PeerId{Channel::kSignal}, signal);
  }
  // The state changed in a way that others act on. R13
  void ChangedForAll(Outbox& outbox) {
    view.Changed();
    Send({Signal::Topic::kAll, 0, Signal::Verb::kAsk, 0}, outbox);
  }
  void WaitForBook(PeerId from, const Wire& request) {
    if (waiting.size() >= options.waiting_max) return Count("waiting_full");  // they ask again
    waiting.push_back({book.last(), from, request});
  }
  const pb::ClusterState& ClusterState(Instant now) {
    Count("R12");
    return view.State(now, members, wishes, worker_wishes, batches, queue, reports);
  }
  pb::BatchReport ReportOf(Instant now, const Batch& batch) const {
    return BuildReport(now, batch, members, waits);
  }
  const ReadyWorkers::Suiting& Suiting(const Batch& batch) const {
    return members.ready().For(NeedsOf(batch.progress));
  }
  // Returns a batch that has no durable report yet, or null.
  const Batch* Find(uint32_t id) const {
    for (const auto* among : {&batches, &queue.batches()}) {
      if (const auto found = among->find(id); found != among->end()) return &found->second;
    }
    return nullptr;
  }
  // Returns 0 if the controller has neither the batch nor its report. R213
  uint64_t StampOf(uint32_t id) const {
    if (const Batch* batch = Find(id)) return batch->progress.stamp();
    const Reports::Ended* ended = reports.Find(id);
    return ended != nullptr ? ended->report.stamp() : 0;
  }
  // Returns true if the message means another batch than the one that has its number here.
  template <class OfBatch>
  bool IsOfOtherBatch(const OfBatch& message) const {
    return StampsDiffer(message.stamp(), StampOf(message.batch()));
  }
  // Calls `visit` for the unreported batches from the number `from` on, in order, until it returns
  // false.
  template <class Visit>
  void ForEachBatch(uint32_t from, const Visit& visit) const {
    auto active = batches.lower_bound(from);
    auto queued = queue.batches().lower_bound(from);
    for (bool more = true; more;) {
      const bool has_queued = queued != queue.batches().end();
      if (active != batches.end() && (!has_queued || active->first < queued->first)) {
        more = visit((active++)->second);
      } else {
        more = has_queued && visit((queued++)->second);
      }
    }
  }
};

}  // namespace control
}  // namespace fanmill

#endif  // FANMILL_CONTROLLER_CONTROLLER_STATE_H_
