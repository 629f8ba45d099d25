#include "controller/batch/reports.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/names.h"
#include "lib/details/limits.h"

namespace fanmill::control {
namespace {

bool IsLive(const Membership& members, uint64_t incarnation) {
  const Member* member = members.Find(pb::WORKER, incarnation);
  return member != nullptr && member->live();
}

std::vector<pb::Member>::const_iterator Named(const std::vector<pb::Member>& members,
                                              uint64_t incarnation) {
  return std::find_if(members.begin(), members.end(), [incarnation](const pb::Member& member) {
    return member.incarnation() == incarnation;
  });
}

std::map<uint32_t, uint64_t> TasksByNumber(const pb::BatchSummary& summary) {
  std::map<uint32_t, uint64_t> tasks;
  for (const pb::WorkerTasks& worker : summary.workers()) {
    tasks[worker.number()] += worker.tasks();
  }
  return tasks;
}

// From START to the end, by the clock whose ages tell the workers of both. The sink's own starts
// only when it hears of the batch; when tasks are short, much of it may be over then.
uint64_t ElapsedUs(const Batch& batch, Instant now) {
  const Instant end = EndOrNow(batch, now);
  if (!batch.started || batch.start_guessed || end < batch.start) return batch.summary.elapsed_us();
  return static_cast<uint64_t>((end - batch.start).count());
}

// A worker's clock stands still while its machine sleeps, so its account lacks that time. R273
void AddSleep(const pb::BatchReport& report, pb::WorkerReport& worker) {
  if (!worker.has_account() || report.servers().empty()) return;
  pb::SlotAccount& account = *worker.mutable_account();
  const uint64_t until_us =
      worker.gone_us() != 0 ? worker.gone_us() : report.summary().elapsed_us();
  const Duration lacking =
      Believable(until_us) - Believable(worker.joined_us()) - Believable(account.window_us());
  const uint64_t down_us = report.servers(ServerIndex(pb::CONTROLLER)).silent_us();
  const Duration sleep = std::min(lacking, Believable(down_us + worker.silent_us()));
  if (sleep < Seconds(1)) return;
  const auto sleep_us = static_cast<uint64_t>(sleep.count());
  account.set_window_us(account.window_us() + sleep_us);
  account.set_waiting_us(account.waiting_us() + sleep_us * account.slots());
}

// Copies between a BatchProgress and a BatchReport.
template <class From, class To>
void CopyTerms(const From& from, To& to) {
  if (from.has_needs()) *to.mutable_needs() = from.needs();
  if (from.has_order()) *to.mutable_order() = from.order();
  if (from.has_job()) *to.mutable_job() = from.job();
  if (from.has_gang()) *to.mutable_gang() = from.gang();
  to.set_priority(from.priority());
  to.set_group(from.group());
  to.set_stamp(from.stamp());
  to.set_max_running(from.max_running());
  to.set_memory_retries(from.memory_retries());
  to.set_withdrawn(from.withdrawn());
}

}  // namespace

Instant EndOrNow(const Batch& batch, Instant now) {
  if (batch.closed) return batch.end;
  const bool is_known = batch.end_recovered && batch.started && !batch.start_guessed;
  return is_known ? batch.start + Believable(batch.summary.elapsed_us()) : now;
}

uint64_t AgeUs(const Batch& batch, Instant now) {
  const bool known = batch.opened != kNever || batch.started;
  if (batch.end_recovered || !known) return batch.progress.age_us();
  // A ventilator that came back counts from then; it was open when it started at the latest.
  const Instant since = std::min(batch.opened, batch.started ? batch.start : kNever);
  const Instant until = batch.closed ? batch.end : now;
  return static_cast<uint64_t>(std::max(until - since, Duration{0}).count());
}

pb::BatchProgress FinalProgress(pb::BatchProgress progress, const pb::BatchReport& report) {
  const pb::BatchSummary& summary = report.summary();
  progress.set_batch(report.batch());
  progress.set_name(report.name());
  progress.set_handler(report.handler());
  progress.set_owner(report.owner());
  progress.set_submitted_unix_us(report.submitted_unix_us());
  progress.set_retry_of(report.retry_of());
  if (report.has_halted()) *progress.mutable_halted() = report.halted();
  CopyTerms(report, progress);
  progress.set_cancel_reason(report.cancel_reason());
  progress.set_cancelled_by(report.cancelled_by());
  progress.set_startable(0);
  progress.set_blocked(0);
  progress.set_memory_wanted_bytes(0);
  progress.clear_scarce();
  progress.set_paused(false);
  progress.set_wants_cancel(false);
  progress.set_age_us(report.age_us());
  progress.set_expected_us(report.expected_us());
  progress.set_input_us(report.input_us());
  progress.set_outstanding(0);
  progress.set_closed(true);
  progress.set_cancelled(summary.cancelled());
  if (!summary.known()) return progress;
  progress.set_sealed(summary.tasks() > 0 || !summary.cancelled());
  const uint64_t ended = summary.ok() + summary.failed() + summary.cancelled_tasks();
  progress.set_tasks(std::max(summary.tasks(), ended));
  progress.set_ok(summary.ok());
  progress.set_failed(summary.failed());
  progress.set_cancelled_tasks(summary.cancelled_tasks());
  progress.set_started(summary.opened());
  return progress;
}

pb::BatchSummary Bounded(const pb::BatchSummary& summary) {
  pb::BatchSummary kept = summary;
  if (kept.task_us().bucket_size() > kSketchBucketsMax ||
      kept.task_us().count_size() > kSketchBucketsMax) {
    kept.clear_task_us();
  }
  if (kept.peak_kib().bucket_size() > kSketchBucketsMax) kept.clear_peak_kib();
  if (kept.own_directory_hosts_size() > kOwnDirectoryHostsMax) kept.clear_own_directory_hosts();
  if (kept.keeping_hosts_size() > kOwnDirectoryHostsMax) kept.clear_keeping_hosts();
  if (kept.workers_size() > kSummaryWorkersMax) {
    kept.mutable_workers()->DeleteSubrange(kSummaryWorkersMax,
                                           kept.workers_size() - kSummaryWorkersMax);
  }
  return kept;
}

bool AccountsOutstanding(const Batch& batch, const Membership& members) {
  return std::any_of(batch.served.begin(), batch.served.end(), [&](const auto& entry) {
    return !entry.second.final && IsLive(members, entry.first);
  });
}

pb::BatchReport BuildReport(Instant now, const Batch& batch, const Membership& members,
                            const WaitMeter& waits) {
  pb::BatchReport report;
  report.set_batch(batch.id);
  report.set_phase(batch.phase);
  report.set_name(batch.progress.name());
  report.set_handler(batch.progress.handler());
  report.set_owner(batch.progress.owner());
  report.set_submitted_unix_us(batch.progress.submitted_unix_us());
  report.set_retry_of(batch.progress.retry_of());
  if (batch.progress.has_halted()) *report.mutable_halted() = batch.progress.halted();
  report.set_age_us(AgeUs(batch, now));
  CopyTerms(batch.progress, report);
  report.set_cancel_reason(batch.cancel_reason);
  report.set_cancelled_by(batch.cancelled_by);
  report.set_expected_us(batch.progress.expected_us());
  report.set_input_us((batch.earlier_input + Believable(batch.progress.input_us())).count());
  report.set_durability(members.durability());
  *report.mutable_summary() = batch.summary;
  report.mutable_summary()->set_elapsed_us(ElapsedUs(batch, now));
  if (!batch.closed) {  // the sink learns the number when the batch runs and is sealed
    report.mutable_summary()->set_tasks(std::max(batch.summary.tasks(), batch.progress.tasks()));
  }
  const std::map<uint32_t, uint64_t> tasks = TasksByNumber(batch.summary);
  std::set<uint32_t> named;
  const bool over = batch.closed || IsEnd(batch.phase);
  const Instant end = over ? After(batch.start, Believable(ElapsedUs(batch, now))) : kNever;
  waits.AddServers(now, batch, end, report);
  for (const auto& [incarnation, served] : batch.served) {
    // While it runs, only who can no longer give its account is missing.
    const bool counts =
        served.account.has_value() && (!over || served.final || !IsLive(members, incarnation));
    const bool missing = !counts && (over || !IsLive(members, incarnation));
    pb::WorkerReport& worker = *report.add_workers();
    worker.set_number(served.number);
    worker.set_name(served.label);
    worker.set_host(served.host);
    worker.set_slots(served.slots);
    if (served.places.has_value()) worker.set_places(*served.places);
    served.attendance.Describe(batch.start, end, worker, report);
    if (counts) *worker.mutable_account() = *served.account;
    if (!counts && served.so_far.has_value()) *worker.mutable_so_far() = *served.so_far;
    worker.set_silent_us(waits.SilentUs(now, batch, end, incarnation));
    AddSleep(report, worker);
    if (missing) report.add_missing(WorkerName(served.number, served.label));
    if (!named.insert(served.number).second) continue;  // its tasks are counted
    const auto done = tasks.find(served.number);
    if (done != tasks.end()) worker.set_tasks(done->second);
  }
  for (const auto& [number, count] : tasks) {
    if (over && !named.contains(number)) report.add_missing(absl::StrCat("worker ", number));
  }
  OrderEvents(report);
  report.set_complete(IsEnd(batch.phase) && report.missing_size() == 0);
  report.set_final(IsEnd(batch.phase) && !AccountsOutstanding(batch, members));
  return report;
}

void Reports::Keep(const pb::BatchReport& report, const pb::BatchProgress& progress,
                   uint64_t generation, std::vector<pb::Member> unconfirmed) {
  const uint32_t batch = report.batch();
  ends_.Add(batch, report.halted().on_ok() ? pb::DONE : report.phase());  // R156
  Ended entry{report, FinalProgress(progress, report), generation, std::move(unconfirmed), 0};
  entry.bytes = entry.report.ByteSizeLong() + entry.progress.ByteSizeLong();
  for (const pb::Member& lacking : entry.unconfirmed) entry.bytes += lacking.ByteSizeLong();
  if (const auto found = kept_.find(batch); found != kept_.end()) {
    bytes_ -= found->second.bytes;
    oldest_first_.erase(std::find(oldest_first_.begin(), oldest_first_.end(), batch));
  }
  bytes_ += entry.bytes;
  if (!entry.unconfirmed.empty()) unconfirmed_.insert(batch);
  kept_[batch] = std::move(entry);
  oldest_first_.push_back(batch);
  while (kept_.size() > 1 && (kept_.size() > kept_max_ || bytes_ > bytes_max_)) {
    const auto oldest = kept_.find(oldest_first_.front());
    bytes_ -= oldest->second.bytes;
    unconfirmed_.erase(oldest->first);
    kept_.erase(oldest);
    let_go_.push_back(oldest_first_.front());
    oldest_first_.pop_front();
  }
}

std::vector<uint32_t> Reports::TakeLetGo(size_t other_ranges) {
  constexpr size_t kRangesPerReport = 256;
  if (let_go_.size() * kRangesPerReport < ends_.range_count() + other_ranges) return {};
  return std::exchange(let_go_, {});
}

const Reports::Ended* Reports::Find(uint32_t batch) const {
  const auto found = kept_.find(batch);
  return found == kept_.end() ? nullptr : &found->second;
}

bool Reports::Owes(uint64_t incarnation) const {
  return std::ranges::any_of(unconfirmed_, [&](uint32_t batch) {
    const std::vector<pb::Member>& lacking = kept_.at(batch).unconfirmed;
    return Named(lacking, incarnation) != lacking.end();
  });
}

std::vector<pb::BatchState> Reports::Owed(const Membership& members) const {
  std::vector<pb::BatchState> owed;
  for (const uint32_t batch : unconfirmed_) {
    const Ended& entry = kept_.at(batch);
    const bool somebody =
        std::any_of(entry.unconfirmed.begin(), entry.unconfirmed.end(),
                    [&](const pb::Member& named) { return IsLive(members, named.incarnation()); });
    if (!somebody) continue;
    pb::BatchState& state = owed.emplace_back();
    state.set_batch(batch);
    state.set_stamp(entry.report.stamp());
    state.set_phase(entry.report.phase());
    state.set_generation(entry.generation);
  }
  return owed;
}

bool Reports::Confirm(uint64_t incarnation, uint32_t batch, uint64_t generation) {
  const auto found = kept_.find(batch);
  if (found == kept_.end() || found->second.generation != generation) return false;
  const auto named = Named(found->second.unconfirmed, incarnation);
  if (named == found->second.unconfirmed.end()) return false;
  found->second.unconfirmed.erase(named);
  return true;
}

}  // namespace fanmill::control
