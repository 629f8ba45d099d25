#include "controller/status/job_list.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "controller/status/status_replies.h"
#include "lib/core/names.h"
#include "lib/core/range_algebra.h"

namespace fanmill::control {
namespace {

bool KnowsJobs(const ControllerState& state, const pb::Ranges& batches) {
  RangeSet rest;
  RangeSet::Unpack(batches, UINT32_MAX, &rest);
  for (rest = Subtract(std::move(rest), state.reports.ends().all()); !rest.empty();) {
    const Batch* batch = state.Find(static_cast<uint32_t>(rest.TakeRun(1).first));
    if (batch == nullptr || !(batch->listed || batch->progress.has_job())) return false;
  }
  return true;
}

// A page covers a range of numbers, so a job that ends between two pages is in one of them.
class JobPage {
 public:
  JobPage(const ControllerState& state, Instant now, const pb::Command& command,
          pb::CommandReply& reply)
      : state_(state), now_(now), request_(command.jobs()), reply_(reply) {
    RangeSet::Unpack(request_.batches(), UINT32_MAX, &batches_);
    past_ = state.jobs.all().lower_bound(WantsEnded() ? command.batches_from() : UINT32_MAX);
  }

  // These two return false when the page is full.
  bool AddLive(const Batch& batch) {
    const pb::BatchProgress& progress = batch.progress;
    if (!progress.has_job() || !IsChosen(batch.id, !progress.job().array().empty())) return true;
    if (IsEnd(batch.phase)) {
      if (!WantsEnded()) return true;
      pb::JobRecord record = RecordOfEndedJob(state_.ReportOf(now_, batch));
      record.set_ended_unix_us(state_.clock.UnixUs(EndOrNow(batch, now_)));
      return Add(std::move(record));
    }
    pb::JobRecord record = RecordOfJob(progress);
    record.set_phase(batch.phase);
    record.set_started(batch.started || progress.started());
    const bool is_held = batch.phase == pb::FORMING && batch.IsHeld();  // also in a shutdown
    record.set_wait_kind(is_held ? pb::WAIT_HELD : WaitKindOf(state_, now_, batch, joining_));
    return Add(std::move(record));
  }

  bool AddPastBelow(uint32_t end) {
    const uint64_t age_max =
        request_.has_ended_within_us() ? request_.ended_within_us() : UINT64_MAX;
    const uint64_t since = unix_us_ - std::min(age_max, unix_us_);
    for (; past_ != state_.jobs.all().end() && past_->first < end; ++past_) {
      const PastJobs::Entry& entry = past_->second;
      if (entry.ended_unix_us < since || !IsChosen(past_->first, entry.is_array)) continue;
      if (MayHaveName(entry.bytes) && !Add(entry.Parse())) return false;
    }
    return true;
  }

 private:
  bool WantsEnded() const {
    return !request_.has_ended_within_us() || request_.ended_within_us() > 0;
  }
  bool IsChosen(uint32_t batch, bool is_array) const {
    return !request_.has_batches() || batches_.Contains(batch) ||
           (is_array && request_.adds_arrays());
  }
  // This test spares most records their parsing.
  bool MayHaveName(const std::string& bytes) const {
    return request_.names_size() != 1 || bytes.find(request_.names(0)) != std::string::npos;
  }

  bool Add(pb::JobRecord record) {
    const auto& names = request_.names();
    if (!names.empty() && std::ranges::count(names, record.job().name()) == 0) return true;
    if (static_cast<size_t>(reply_.jobs_size()) == state_.options.page_batches_max ||
        bytes_ >= kPageBytes) {
      reply_.set_batches_next(record.batch());
      return false;
    }
    bytes_ += record.ByteSizeLong();
    *reply_.add_jobs() = std::move(record);
    return true;
  }

  const ControllerState& state_;
  const Instant now_;
  const uint64_t unix_us_ = state_.clock.UnixUs(now_);  // Two readings may differ a little.
  const pb::JobsRequest& request_;
  pb::CommandReply& reply_;
  RangeSet batches_;
  std::map<uint32_t, PastJobs::Entry>::const_iterator past_;
  std::optional<std::string> joining_;
  size_t bytes_ = 0;
};

}  // namespace

pb::CommandReply ListJobs(const ControllerState& state, Instant now, const pb::Command& command) {
  pb::CommandReply reply;
  reply.set_done(KnowsJobs(state, command.jobs().expected()));
  if (!reply.done()) return reply;
  JobPage page(state, now, command, reply);
  state.ForEachBatch(command.batches_from(), [&page](const Batch& batch) {
    return page.AddPastBelow(batch.id) && page.AddLive(batch);
  });
  if (reply.batches_next() == 0) page.AddPastBelow(UINT32_MAX);
  return reply;
}

}  // namespace fanmill::control
