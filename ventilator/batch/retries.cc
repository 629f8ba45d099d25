#include "ventilator/batch/retries.h"

#include <algorithm>
#include <csignal>

#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::ventilator {
namespace {

constexpr int kLookedAtMax = 64;
constexpr char kAdviceOnJobs[] =
    "; its job may have run out of memory (--memory) or disk space; for the scheduler's reason: "
    "fanmill status";

std::string Times(uint64_t count) { return count == 1 ? "once" : std::to_string(count) + " times"; }

// A shell exits with 128 plus the signal of its child.
bool IsKill(const pb::AttemptFailure& failure) {
  return (failure.status() == pb::SIGNALLED && failure.code() == SIGKILL) ||
         (failure.status() == pb::FAILED && failure.code() == 128 + SIGKILL);
}

// The kernel or Slurm may have been faster than the worker, so a high peak counts too.
bool MayHaveLackedMemory(const pb::AttemptFailure& kill, uint64_t bytes) {
  return !kill.has_note() || kill.note() == pb::OVER_MEMORY || kill.peak_kib() >= bytes / 1024 / 2;
}

}  // namespace

Troubles::Troubles(const pb::Spec& spec, uint64_t epoch)
    : retries_(spec.retries()),
      retry_on_(RetryOn::Of(spec)),
      epoch_(epoch),
      memory_bytes_(spec.needs().memory_bytes()),
      memory_max_bytes_(spec.no_rerun() || memory_bytes_ == 0  // R151
                            ? memory_bytes_
                            : std::max(memory_bytes_, spec.needs().memory_max_bytes())) {}

// "its worker died 3 times while running it: signal 9"
std::string Troubles::Trouble::Cause() const {
  if (!given_up.empty()) return given_up;
  std::string text;
  if (!deaths.empty()) {
    text = "its worker died " + Times(deaths.size()) + " while running it: " + deaths.front();
    for (size_t i = 1; i < deaths.size(); ++i) {
      if (deaths[i] != deaths[i - 1]) text += ", then " + deaths[i];
    }
  }
  if (silent > 0) {
    text += std::string(text.empty() ? "its" : "; its") + " worker stopped responding " +
            Times(silent) + " while running it";
  }
  return text;
}

uint32_t Troubles::NextAttempt(uint64_t task) const {
  if (of_.empty()) return 1;
  const auto found = of_.find(task);
  return found == of_.end() ? 1 : found->second.used + 1;
}

void Troubles::Used(uint64_t task, uint32_t attempt) {
  Trouble& trouble = of_[task];
  trouble.used = std::max(trouble.used, attempt);
}

bool Troubles::Failed(const pb::AttemptFailure& failure) {
  Trouble& trouble = of_[failure.task()];
  const std::pair attempt(failure.epoch(), failure.attempt());
  if (std::ranges::find(trouble.failed, attempt) != trouble.failed.end()) return false;
  if (std::ranges::find(trouble.kills, attempt) != trouble.kills.end()) return false;
  trouble.used = std::max(trouble.used, failure.attempt());
  if (!IsKill(failure) || !MayRaiseMemory()) {
    CountFailure(failure, trouble);
  } else if (failure.epoch() != epoch_) {
    // The size of this attempt is a guess, which may be too large. So it ends no task. R167
    const uint64_t bytes = std::max(memory_bytes_, trouble.wanted_bytes);
    if (bytes == memory_max_bytes_) return true;
    trouble.outgrown_bytes =
        std::max(trouble.outgrown_bytes, std::min(bytes, failure.peak_kib() << 10));
    Double(failure, bytes, trouble);
  }
  return true;
}

void Troubles::JudgeKill(const pb::AttemptFailure& failure, uint64_t bytes, uint64_t worker_bytes) {
  const auto found = of_.find(failure.task());
  if (!IsKill(failure) || !MayRaiseMemory() || found == of_.end()) return;
  Trouble& trouble = found->second;
  memory_retries_ -= std::erase(trouble.kills, std::pair(failure.epoch(), failure.attempt()));
  const bool would_wait = bytes >= std::max(largest_bytes_, worker_bytes);
  if (bytes >= memory_max_bytes_ || (would_wait && !MayHaveLackedMemory(failure, bytes))) {
    trouble.wanted_bytes = bytes;
    return CountFailure(failure, trouble);
  }
  trouble.outgrown_bytes = bytes;
  Double(failure, bytes, trouble);
}

void Troubles::CountFailure(const pb::AttemptFailure& failure, Trouble& trouble) const {
  if (trouble.failed.size() <= retries_)
    trouble.failed.emplace_back(failure.epoch(), failure.attempt());
  if (!trouble.hopeless) trouble.last = failure;
  trouble.last.clear_items();
  trouble.hopeless = trouble.hopeless || !retry_on_.Covers(failure.status(), failure.code());
}

void Troubles::Double(const pb::AttemptFailure& kill, uint64_t bytes, Trouble& trouble) {
  trouble.wanted_bytes = std::min(2 * bytes, memory_max_bytes_);
  trouble.kills.emplace_back(kill.epoch(), kill.attempt());
  ++memory_retries_;
}

void Troubles::SuspectSize(Instant now, uint64_t task, uint64_t bytes) {
  if (!ended_jobs_.SuspectSize(now, task, bytes) || bytes >= memory_max_bytes_) return;
  ++memory_retries_;
  Trouble& trouble = of_[task];
  trouble.excused = std::max(trouble.excused, trouble.silent + 1);
}

bool Troubles::HasRaisedMemory(const pb::AttemptFailure& failure) const {
  const auto found = of_.find(failure.task());
  const std::pair attempt(failure.epoch(), failure.attempt());
  return found != of_.end() && std::ranges::count(found->second.kills, attempt) > 0;
}

uint64_t Troubles::MemoryOf(uint64_t task) const {
  const auto found = MayRaiseMemory() ? of_.find(task) : of_.end();
  if (found == of_.end()) return memory_bytes_;
  const uint64_t wanted = std::max(memory_bytes_, found->second.wanted_bytes);
  const bool may_suffice =
      largest_bytes_ >= memory_bytes_ && largest_bytes_ > found->second.outgrown_bytes;
  return std::max(may_suffice ? std::min(wanted, largest_bytes_) : wanted,
                  ended_jobs_.MemoryOf(task, largest_bytes_));
}

std::vector<uint64_t> Troubles::Raised() const {
  std::vector<uint64_t> tasks;
  for (const auto& [task, trouble] : of_) {
    if (trouble.wanted_bytes > memory_bytes_ || ended_jobs_.CountOf(task) > 0)
      tasks.push_back(task);
  }
  return tasks;
}

RangeSet Troubles::Untroubled(RangeSet tasks) const {
  if (tasks.empty()) return tasks;
  const auto end = of_.lower_bound(tasks.ranges().rbegin()->second);
  for (auto at = of_.lower_bound(tasks.ranges().begin()->first); at != end; ++at) {
    tasks.Remove(at->first);
  }
  return tasks;
}

uint64_t Troubles::Failures(uint64_t task) const {
  const auto found = of_.find(task);
  return found == of_.end() ? 0 : found->second.failed.size();
}

bool Troubles::IsHopeless(uint64_t task) const {
  const auto found = of_.find(task);
  return found != of_.end() && found->second.hopeless;
}

uint64_t Troubles::FirstBarred(Instant now, uint64_t begin, uint64_t end, const std::string& host,
                               HostRecord& hosts) {
  int looks = 0;
  for (auto it = of_.lower_bound(begin); it != of_.end() && it->first < end; ++it) {
    if (looks++ == kLookedAtMax || !hosts.MayRetry(now, host, it->second.tried)) return it->first;
  }
  return end;
}

bool Troubles::RunsAlone(uint64_t task) const {
  if (of_.empty()) return false;
  const auto found = of_.find(task);
  if (found == of_.end()) return false;
  const Trouble& trouble = found->second;
  return trouble.silent >= kSilentLossesMax || trouble.blames() + 1 >= kBlamesMax;
}

std::optional<pb::AttemptFailure> Troubles::Verdict(uint32_t batch, uint64_t task) const {
  const auto found = of_.find(task);
  if (found == of_.end()) return std::nullopt;
  const Trouble& trouble = found->second;
  const bool has_failed = IsSpent(trouble);
  if (trouble.blames() >= kBlamesMax || (!trouble.given_up.empty() && !has_failed)) {  // R54
    pb::AttemptFailure lost;
    lost.set_batch(batch);
    lost.set_task(task);
    lost.set_epoch(epoch_);
    lost.set_attempt(std::max(trouble.used, 1u));  // none, when all was before a restart
    lost.set_status(pb::LOST);
    const char* const advice = ended_jobs_.CountOf(task) > 0 ? kAdviceOnJobs : "";
    lost.set_cause(Printable(trouble.Cause() + advice, kNameBytesMax));
    return lost;
  }
  if (has_failed) return trouble.last;
  return std::nullopt;
}

const pb::AttemptFailure* Troubles::FindSpent(const RangeSet& tasks) const {
  for (const auto& [begin, end] : tasks.ranges()) {
    for (auto at = of_.lower_bound(begin); at != of_.end() && at->first < end; ++at) {
      if (IsSpent(at->second)) return &at->second.last;
    }
  }
  return nullptr;
}

}  // namespace fanmill::ventilator
