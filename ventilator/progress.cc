#include "ventilator/progress.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "ventilator/lanes/links.h"
#include "ventilator/schedule/bids.h"
#include "ventilator/schedule/turn_text.h"

namespace fanmill::ventilator {
namespace {

constexpr size_t kReasonBytesMax = 400;  // of the sink's message
constexpr char kLostSecrets[] = "the ventilator has lost the file with its variables";

struct Reason {
  pb::WaitKind kind = pb::WAIT_NONE;
  std::string text;
};

// R108
std::string BackingOff(Instant now, const BackOff& tasks) {
  const auto left = std::max((tasks.due() - now).count(), int64_t{0});
  return "waiting to retry " + CountText(tasks.size(), "task") + ", the first in " +
         std::to_string((left + 999'999) / 1'000'000) + " s";
}

// All that there is of it has ended, and more may come.
bool IsHungry(const Batch& batch) {
  if (batch.IsGang()) return batch.life.started() && !batch.life.sealed();
  return batch.life.started() && !batch.life.sealed() && batch.Left() == 0 && !batch.HasWork() &&
         batch.states.held() == 0 && batch.waiting.resting() == 0 &&
         batch.waiting.back_off().empty();
}

Reason WhyLink(const pb::FullLink& link) {  // R252
  const std::string where =
      link.workers() == 1 ? link.hosts(0) : CountText(link.workers(), "worker");
  return {pb::WAIT_LINK,
          "finished results wait for the link to the sink: " + SizeText(link.bytes()) + " on " +
              where + ", moving at " + BitRateText(link.bytes_per_s())};
}

// Returns a reason if all outstanding tasks are on silent workers. R150
Reason WhySilent(const Lanes& lanes, const Batch& batch) {
  uint64_t tasks = 0;
  const Lane* silent = nullptr;
  for (const uint64_t token : lanes.LanesOf(batch.id)) {
    const Lane& lane = *lanes.ByToken(token);
    if (!lane.IsOverdue()) continue;
    for (const auto& [id, chunk] : lane.chunks) {
      if (chunk.batch != batch.id) continue;
      tasks += chunk.live();
      silent = &lane;
    }
  }
  if (silent == nullptr || tasks < batch.states.held()) return {};
  return {pb::WAIT_SILENT_WORKER,
          "no contact with " + WorkerText(*silent) + "; " + CountText(tasks, "long task") +
              " may still run there, so a second start waits for up to a quarter of the run time"};
}

// Returns a reason if only a copy of an ended task keeps the batch open. R148
Reason WhyOpen(const Lanes& lanes, const Batch& batch) {
  for (const auto& [token, lane] : lanes.all()) {
    if (lane.awaited_report != 0 || !lane.MayRun(batch.id)) continue;
    return {pb::WAIT_ENDING,
            "all tasks have ended; waiting for a second copy of a task on " + WorkerText(lane)};
  }
  return {};
}

Reason WhyStopped(const Batch& batch) {
  if (batch.life.lacks_secrets()) return {pb::WAIT_ENDING, kLostSecrets};  // R237
  if (batch.IsGang() && batch.life.halted())                               // R286
    return {pb::WAIT_ENDING, "a part has failed; stopping the other parts"};
  if (batch.halt.reason.has_value()) {  // R156
    return {pb::WAIT_ENDING, "--halt: " + batch.halt.reason->why() +
                                 (batch.spec.halt().now() ? "; stopping the running tasks"
                                                          : "; waiting for the running tasks")};
  }
  return {pb::WAIT_PAUSED,
          "paused; to resume: fanmill resume " + std::to_string(batch.id)};  // R155
}

Reason WhyGangWaits(const Mill& mill, const Batch& gang) {  // R287
  const GangWait& wait = gang.gang.wait;
  const uint32_t parts = gang.gang.parts;
  if (wait.suiting_hosts < parts) return {pb::WAIT_NO_WORKER, FewHostsText(mill, gang)};
  if (wait.lacks_ports) return {pb::WAIT_TURN, "all ports for gangs are in use"};
  if (wait.hosts_with_room == parts) return {};
  std::string behind;
  if (wait.behind != 0) {
    behind = "; batch " + std::to_string(wait.behind) + " gathers its hosts first";
    if (gang.costs.CostNs(0) == 0 && gang.spec.timeout_us() == 0)
      behind += ", and only a command with a short --expect or --timeout may pass it";
  }
  return {pb::WAIT_TURN, "has room on " + std::to_string(wait.hosts_with_room) + " of " +
                             CountText(parts, "host") + behind};
}

// Why none of its tasks is handed out or ends. Why it does not start is the controller's to say.
Reason WhyStill(Instant now, const Mill& mill, const Lanes& lanes, const Batch& batch) {
  if (batch.life.IsStopped()) return WhyStopped(batch);
  if (!batch.life.started()) return {};
  const bool awaits_reader = batch.fresh.awaits_below() != 0;
  const bool needs_sink =
      batch.HasWork() || batch.AwaitsFrontier() || batch.states.held() > 0 || awaits_reader;
  if ((needs_sink && mill.sink_room == 0) || batch.lacks_sink_room) {  // R65, R188
    if (mill.sink_heard == Instant{}) {
      return {pb::WAIT_SERVER, "no reply from a sink yet; is fanmill-sink running?"};
    }
    if (!mill.sink_full.empty()) {
      return {pb::WAIT_SINK_FULL, Printable(mill.sink_full, kReasonBytesMax)};
    }
    return {pb::WAIT_SINK_DISK, "the sink is waiting for its disk to write results"};
  }
  if (awaits_reader && batch.fresh.size() > 0 && !batch.HasWork()) {  // R189
    if (Reason silent = WhySilent(lanes, batch); silent.kind != pb::WAIT_NONE) return silent;
    return {pb::WAIT_OTHER,
            "-k: outputs that wait for an earlier task use half of the sink's space; more tasks "
            "start when they are printed"};
  }
  if (batch.states.held() > 0) return WhySilent(lanes, batch);
  if (batch.copies.stage() == Copies::Stage::kChecking) return WhyOpen(lanes, batch);
  if (mill.IsShuttingDown()) return {pb::WAIT_SHUTDOWN, kShuttingDown};
  if (batch.IsGang() && HasTasksToStart(batch)) {
    if (batch.life.sealed()) return WhyGangWaits(mill, batch);
  } else if (batch.HasWork() || batch.AwaitsFrontier()) {
    std::string why = NoWorkerText(now, mill, batch);
    if (!why.empty()) return {pb::WAIT_NO_WORKER, std::move(why)};
  }
  if (batch.IsBackingOff()) return {pb::WAIT_BACK_OFF, BackingOff(now, batch.waiting.back_off())};
  if (batch.waiting.resting() > 0) {
    return {pb::WAIT_SILENT_WORKER,
            "waiting for workers to reconnect after the ventilator's restart; they may hold " +
                CountText(batch.waiting.resting(), "task")};
  }
  if (HasTasksToStart(batch) && !batch.IsGang()) {  // R162
    std::string why = TurnText(lanes, batch);
    const RangeSet& again = batch.waiting.again();
    if (!why.empty() && !again.empty() &&
        batch.troubles.AvoidsItems(again.ranges().begin()->first)) {
      why += "; a retry avoids the items with which it has failed, for a minute or more";  // R201
    }
    return {why.empty() ? pb::WAIT_NONE : pb::WAIT_TURN, std::move(why)};
  }
  if (batch.blocked() > 0 && batch.Startable() == 0) {  // R170
    return {pb::WAIT_EARLIER_BATCH,
            "waiting for the tasks of batch " + std::to_string(batch.spec.order().after_each()) +
                " with the same " + (batch.spec.has_partners() ? "indexes" : "numbers") +
                " to succeed"};
  }
  if (!IsHungry(batch)) return {};
  const std::string more = "waiting for more tasks from the submitter";
  if (!batch.life.deserted()) return {pb::WAIT_SUBMITTER, more};
  return {pb::WAIT_SUBMITTER_GONE,
          more + ", which cannot be reached; if it has exited: fanmill cancel " +
              std::to_string(batch.id)};
}

Reason WaitingFor(Instant now, const Mill& mill, const Lanes& lanes, const Room& room,
                  const Batch& batch) {
  if (!batch.life.live()) return {};
  Reason why = WhyStill(now, mill, lanes, batch);
  const bool moves = batch.life.started() && why.text.empty();
  if (moves || batch.life.sealed() || room.For(&batch) > 0) return why;
  if (why.text.empty()) why.kind = pb::WAIT_OTHER;
  why.text +=
      std::string(why.text.empty() ? "" : "; ") + "the submitter is waiting: " +
      (mill.journal_room == 0 ? mill.DiskFullText()
                              : "tasks of this batch fill its share of the ventilator's memory (" +
                                    std::to_string(batch.blocks.bytes() >> 10) + " KiB)");
  return why;
}

// Returns a resource of the batch whose items are all in use, or an empty text. The scheduler finds
// such a lack only on a lane with an idle slot.
std::string UsedUpItems(Instant now, const Mill& mill, const Lanes& lanes, const Batch& batch) {
  for (const auto& [name, count] : batch.needs.amounts.items) {
    const auto items = lanes.shares().cluster().items.find(name);
    if (items == lanes.shares().cluster().items.end()) continue;
    const bool is_shared = name == batch.needs.amounts.shared;
    if (is_shared && lanes.shares().Find(batch.id)->owner->free_seats > 0) continue;  // R240
    Needs only = batch.needs;
    only.amounts = {0, 0, {{name, count}}};
    const uint64_t offered = mill.ready_hosts.PlacesUntil(only, now) * count;
    if (offered > 0 && items->second.Units() >= static_cast<double>(offered)) return name;
  }
  return "";
}

void AddSharing(Instant now, const Mill& mill, const Lanes& lanes, const Batch& batch,
                pb::BatchProgress& progress) {
  if (batch.spec.has_needs()) *progress.mutable_needs() = batch.spec.needs();
  if (batch.spec.has_order()) *progress.mutable_order() = batch.spec.order();
  if (batch.spec.has_conditions() && !batch.life.started())  // R278
    *progress.mutable_conditions()->mutable_after_any() = batch.spec.conditions().after_any();
  progress.set_group(batch.spec.group());
  progress.set_priority(batch.spec.priority());
  progress.set_max_running(batch.spec.max_running());
  progress.set_memory_retries(batch.memory_retries());
  if (!batch.life.IsRunning()) return;
  const BatchShares* shares = lanes.shares().Find(batch.id);
  const uint64_t startable = batch.Startable();
  const Duration wanted = startable > 0 ? TimeWanted(batch) : Duration{0};
  progress.set_startable(std::min(startable, RoomUnderLimit(batch, shares)));
  progress.set_blocked(batch.blocked());
  progress.set_places(mill.ready_hosts.PlacesUntil(batch.needs, now + wanted));
  progress.set_time_wanted_us(static_cast<uint64_t>(wanted.count()));
  progress.set_memory_wanted_bytes(batch.MemoryWanted());
  const auto [ended_jobs, task] = batch.troubles.ended_jobs().Most();  // R219
  progress.set_ended_jobs(ended_jobs);
  if (ended_jobs > 0) progress.set_ended_jobs_task(batch.numbers.NumberOf(task) - 1);
  if (shares == nullptr || progress.startable() == 0) return;
  progress.set_scarce(shares->scarce.empty() ? UsedUpItems(now, mill, lanes, batch)
                                             : shares->scarce);
}

// Only the seal lets a job end. After a restart, its submitter needs some time to return. R244
void AddJob(Instant now, const Mill& mill, const Batch& batch, pb::BatchProgress& progress) {
  *progress.mutable_job() = batch.spec.job();
  if (!batch.life.live() || batch.life.sealed() || !batch.life.deserted()) return;
  if (now < batch.opened + 2 * mill.options.lease) return;
  progress.set_wants_cancel(true);
  progress.set_cancel_reason("sbatch ended before it had submitted the whole job");
}

// A gang cannot run without one of its parts. R286
void AddGang(const Batch& gang, pb::BatchProgress& progress) {
  *progress.mutable_gang() = gang.spec.gang();
  if (!gang.life.live() || gang.life.halted()) return;
  const bool is_short = gang.life.sealed() && gang.accepted() < gang.gang.parts;
  if (!is_short && gang.states.cancels().empty()) return;
  progress.set_wants_cancel(true);
  progress.set_cancel_reason(is_short ? "it has fewer tasks than parts"
                                      : "one of its parts was cancelled");
}

}  // namespace

pb::BatchProgress Progress(Instant now, const Mill& mill, const Lanes& lanes, const Room& room,
                           const Batch& batch) {
  pb::BatchProgress progress;
  progress.set_batch(batch.id);
  progress.set_stamp(batch.stamp);
  progress.set_sealed(batch.life.sealed());
  progress.set_tasks(batch.accepted());
  progress.set_ok(batch.states.ok());
  progress.set_failed(batch.states.failed());
  progress.set_lost(batch.states.lost());
  progress.set_outstanding(batch.states.held());
  progress.set_handler(batch.spec.handler());
  progress.set_min_workers(batch.spec.min_workers());
  progress.set_start_timeout_us(batch.spec.start_timeout_us());
  progress.set_hold(batch.spec.hold());
  progress.set_started(batch.life.started());
  progress.set_closed(batch.life.closed());
  progress.set_cancelled(batch.life.cancelled());
  progress.set_expected_us(batch.blocks.expected_us());
  progress.set_cost_us((batch.costs.learned_ns() + 999) / 1000);
  progress.set_estimate_us(batch.blocks.estimates().MeanUs(batch.states, batch.accepted()));
  progress.set_retried(batch.states.retried());
  progress.set_age_us(static_cast<uint64_t>((now - batch.opened).count()));
  progress.set_input_us(static_cast<uint64_t>(batch.input.Until(now).count()));  // R274
  progress.set_name(batch.spec.name());
  progress.set_owner(batch.spec.owner());
  progress.set_submitted_unix_us(batch.spec.submitted_unix_us());
  progress.set_retry_of(batch.spec.retry_of());
  progress.set_revision(batch.needs.revision);
  progress.set_is_confined(batch.needs.is_confined);
  progress.set_paused(batch.life.paused() && batch.life.live());
  if (batch.halt.reason.has_value()) *progress.mutable_halted() = *batch.halt.reason;
  progress.set_wants_cancel(batch.halt.wants_cancel && batch.life.live());
  if (progress.wants_cancel() && batch.life.lacks_secrets())
    progress.set_cancel_reason(kLostSecrets);
  if (IsJob(batch)) AddJob(now, mill, batch, progress);
  if (batch.IsGang()) AddGang(batch, progress);
  progress.set_cancelled_tasks(batch.states.cancelled());
  progress.set_withdrawn(batch.withdrawn.size());  // R234
  progress.set_ended_through(batch.states.ended_through());
  const bool disk_catches_up =
      mill.sink_heard != Instant{} && mill.sink_room == 0 && mill.sink_full.empty();
  const bool more_may_come = IsHungry(batch) && !batch.life.deserted();
  Reason why = WaitingFor(now, mill, lanes, room, batch);
  if (const std::optional<pb::FullLink> link = FullLinkOf(now, mill, lanes, batch.id)) {
    *progress.mutable_full_link() = *link;
    if (why.kind == pb::WAIT_NONE) why = WhyLink(*link);
  }
  const bool is_queued =
      why.kind == pb::WAIT_TURN || why.kind == pb::WAIT_EARLIER_BATCH || why.kind == pb::WAIT_LINK;
  progress.set_passing(batch.life.IsStopped()
                           ? batch.life.halted()
                           : batch.IsBackingOff() || disk_catches_up || more_may_come || is_queued);
  AddSharing(now, mill, lanes, batch, progress);
  progress.set_waiting(why.text);
  progress.set_wait_kind(why.kind);  // R152
  for (std::string& text : batch.hosts.Describe(now)) progress.add_set_aside(std::move(text));
  for (std::string& text : batch.items.Describe()) progress.add_set_aside(std::move(text));
  if (!progress.set_aside().empty()) progress.set_no_host_left(!batch.hosts.HasHostLeft());
  progress.set_late_copies(LateCopiesText(batch.late_copies));
  return progress;
}

}  // namespace fanmill::ventilator
