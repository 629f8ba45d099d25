#include "ventilator/batch/retries.h"

#include <algorithm>
#include <csignal>

#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::ventilator {
namespace {

constexpr int kLookedAtMax = 64;

std::string Times(uint64_t count) { return count == 1 ? "once" : std::to_string(count) + " times"; }

// A shell exits with 128 plus the signal of its child.
bool IsKill(const pb::AttemptFailure& failure) {
  return (failure.status() == pb::SIGNALLED && failure.code() == SIGKILL) ||
         (failure.status() == pb::FAILED && failure.code() == 128 + SIGKILL);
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
  if (given_up != nullptr) return std::string(given_up) + ", and --no-rerun forbids a second start";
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
  return Printable(text, kNameBytesMax);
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
  // The task may already run again with the same memory, and only one kill may raise it. R167
  const bool is_given_up = failure.epoch() == epoch_ && failure.attempt() <= trouble.used;
  if (is_given_up && IsKill(failure) && MayRaiseMemory()) return false;
  trouble.used = std::max(trouble.used, failure.attempt());
  if (IsKill(failure) && MemoryAfter(trouble.kills.size()) < memory_max_bytes_) {  // R167
    trouble.kills.push_back(attempt);
    ++memory_retries_;
    return true;
  }
  if (trouble.failed.size() <= retries_) trouble.failed.push_back(attempt);
  if (!trouble.hopeless) trouble.last = failure;
  trouble.last.clear_items();
  trouble.hopeless = trouble.hopeless || !retry_on_.Covers(failure.status(), failure.code());
  return true;
}

bool Troubles::HasRaisedMemory(const pb::AttemptFailure& failure) const {
  const auto found = of_.find(failure.task());
  const std::pair attempt(failure.epoch(), failure.attempt());
  return found != of_.end() && std::ranges::count(found->second.kills, attempt) > 0;
}

uint64_t Troubles::MemoryOf(uint64_t task) const {
  const auto found = MayRaiseMemory() ? of_.find(task) : of_.end();
  return found == of_.end() ? memory_bytes_ : MemoryAfter(found->second.kills.size());
}

// The shift cannot overflow, because no kill is recorded at the largest size.
uint64_t Troubles::MemoryAfter(size_t kills) const {
  return std::min(memory_bytes_ << kills, memory_max_bytes_);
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
  const bool has_failed = trouble.hopeless || trouble.failed.size() > retries_;  // R107, R62
  if (trouble.blames() >= kBlamesMax || (trouble.given_up != nullptr && !has_failed)) {  // R54
    pb::AttemptFailure lost;
    lost.set_batch(batch);
    lost.set_task(task);
    lost.set_epoch(epoch_);
    lost.set_attempt(std::max(trouble.used, 1u));  // none, when all was before a restart
    lost.set_status(pb::LOST);
    lost.set_cause(trouble.Cause());
    return lost;
  }
  if (has_failed) return trouble.last;
  return std::nullopt;
}

}  // namespace fanmill::ventilator
