#include "cli/local/tally.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kHeldAfter = Seconds(1);  // outputs that wait for less are no news

}  // namespace

void Tally::Begin(uint64_t ok, uint64_t failed) {
  const std::lock_guard lock(mutex_);
  facts_.done = facts_.before = ok + failed;
  facts_.failed = failed;
}

bool Tally::OnEnd(bool ok) {
  const std::lock_guard lock(mutex_);
  some_failed_ = some_failed_ || !ok;
  if (!early_) return false;
  ++unread_;
  return CountForHalt(ok);
}

std::optional<bool> Tally::HasReadAllEnds() {
  const std::lock_guard lock(mutex_);
  if (early_) return unread_ == 0;
  return some_failed_ ? std::nullopt : std::optional(true);
}

uint64_t Tally::Ended() {
  const std::lock_guard lock(mutex_);
  return facts_.done + unread_;
}

std::string Tally::WhyHalted() {
  const std::lock_guard lock(mutex_);
  return halt_.Why();
}

void Tally::OnResult(const client::Result& result) {
  if (result.part) return;
  Count(result);
  SayHalt();
}

void Tally::Count(const client::Result& result) {
  const std::lock_guard lock(mutex_);
  outputs_cut_ += result.dropped > 0 ? 1 : 0;
  ++facts_.done;
  const bool earlier = result.epoch != 0 && result.epoch < epoch_;  // in a part before this one
  facts_.before += earlier ? 1 : 0;
  if (unread_ > 0 && result.epoch == epoch_) --unread_;
  facts_.failed += result.ok() ? 0 : 1;
  facts_.run_seconds.Add(static_cast<double>(result.run.count()) / 1e6);
  if (!early_ && !earlier) CountForHalt(result.ok());
}

bool Tally::CountForHalt(bool ok) {
  const Halt::How how = halt_.OnEnd(ok);
  if (how == Halt::How::kNever || std::exchange(halted_, true)) return halted_;
  halt_text_ = absl::StrCat(
      "--halt: ", halt_.Why(),
      how == Halt::How::kNow ? "; killing the running tasks" : "; finishing the running tasks");
  on_halt_();
  how == Halt::How::kNow ? cluster_.KillWorker() : cluster_.DrainWorker();
  return true;
}

void Tally::SayHalt() {
  std::string text;
  {
    const std::lock_guard lock(mutex_);
    text.swap(halt_text_);
  }
  // What was wanted is there: a pipe hears of troubles alone.
  if (!text.empty() && (!halts_on_ok() || CanRedraw())) Say(text);
}

void Tally::OnPause(const std::string& why, pb::WaitKind kind) {
  const std::lock_guard lock(mutex_);
  facts_.waiting = why;
  facts_.is_sink_full = kind == pb::WAIT_SINK_FULL;
}

void Tally::OnHeld(uint64_t outputs, uint64_t number) {
  const std::lock_guard lock(mutex_);
  if (outputs == 0 || number != facts_.held_for) held_since_ = Now();
  facts_.held = outputs;
  facts_.held_for = number;
}

void Tally::OnSealed(uint64_t tasks) {
  const std::lock_guard lock(mutex_);
  facts_.total = tasks;
}

uint64_t Tally::outputs_cut() {
  const std::lock_guard lock(mutex_);
  return outputs_cut_;
}

void Tally::OnStopped(bool stopped) {
  const std::lock_guard lock(mutex_);
  const Instant now = Now();
  if (!stopped) begun_ += now - stopped_;
  stopped_ = stopped ? now : kNever;
}

ProgressFacts Tally::Facts() {
  const std::lock_guard lock(mutex_);
  ProgressFacts facts = facts_;
  if (Now() - held_since_ < kHeldAfter) facts.held = 0;
  facts.running = cluster_.running();
  facts.longest_running = cluster_.longest_running();
  facts.elapsed = std::min(Now(), stopped_) - begun_;
  return facts;
}

}  // namespace fanmill::cli
