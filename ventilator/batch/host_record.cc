#include "ventilator/batch/host_record.h"

#include <algorithm>
#include <cmath>

#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kFailuresMin = 3;          // in a row, before they count against a host
constexpr double kChanceMax = 1e-6;           // that a good host fails as many in a row
constexpr uint64_t kSuccessesCounted = 1000;  // about so many; then older ones count for less
constexpr size_t kHostsDescribedMax = 8;
constexpr size_t kHostBytesShown = 64;
constexpr size_t kReasonBytesShown = 128;

// "exit code 1"
std::string EndText(const pb::AttemptFailure& failure) {
  if (failure.status() == pb::FAILED) return "exit code " + std::to_string(failure.code());
  if (failure.status() == pb::SIGNALLED) return "signal " + std::to_string(failure.code());
  return failure.status() == pb::TIMED_OUT ? "timeout" : "not started";
}

// Of "h3: mytool: command not found; install it": without the host, and without the advice.
std::string WithoutHostAndAdvice(const std::string& host, const std::string& text) {
  const size_t begin = text.starts_with(host + ": ") ? host.size() + 2 : 0;
  return text.substr(begin, text.find("; ", begin) - begin);
}

bool Has(const std::vector<std::string>& hosts, const std::string& host) {
  return std::ranges::find(hosts, host) != hosts.end();
}

}  // namespace

bool IsBeyondChance(uint64_t failures, double rate) {
  const double chance = std::pow(rate, static_cast<double>(failures));
  return rate <= 0.5 && failures >= kFailuresMin && chance < kChanceMax;
}

// ---- what happened on a host --------------------------------------------------------------------

void HostRecord::OnEnded(Instant now, const std::string& host, uint64_t tasks, uint64_t failed) {
  failed = std::min(failed, tasks);
  ended_ += tasks;
  failed_ += failed;
  if (failed < tasks) return Clear(host);
  if (tasks == 0 || !HasOther({host})) return;
  Host& here = hosts_[host];
  here.failures += tasks;
  if (here.refused > 0) return;
  if (IsBeyondChance(here.failures, FailureRateElsewhere(here.failures))) {
    SetAside(now, host, here);
  } else if (here.set_aside) {  // other hosts have turned out to be no better
    here.set_aside = false;
    Changed();
  }
}

// The rate at which tasks fail, by the rule of succession: 1/2 while nothing is known.
double HostRecord::FailureRateElsewhere(uint64_t failures_here) const {
  const uint64_t ended = ended_ - std::min(ended_, failures_here);
  const uint64_t failed = failed_ - std::min(failed_, failures_here);
  return static_cast<double>(failed + 1) / static_cast<double>(ended + 2);
}

bool HostRecord::IsLikeOthers(const std::string& host) const {
  if (!HasOther({host})) return true;
  const auto found = hosts_.find(host);
  return FailureRateElsewhere(found == hosts_.end() ? 0 : found->second.failures) > 0.5;
}

void HostRecord::OnFailure(const std::string& host, const pb::AttemptFailure& failure) {
  const auto found = hosts_.find(host);
  if (found == hosts_.end()) return;
  if (found->second.refused > 0) {
    // It can start tasks again. If most of them fail everywhere, none might end OK for a long time.
    if (failure.status() != pb::NOT_STARTED && IsLikeOthers(host)) Clear(host);
    return;
  }
  found->second.why = EndText(failure);
  Note(host, found->second);
}

bool HostRecord::OnNotStarted(Instant now, const std::string& host, const std::string& why,
                              TriedHosts& tried) {
  if (!Has(tried.could_not_start, host)) tried.could_not_start.push_back(host);
  tried.waits_since = now;
  const bool may_have_other = HasUntried(tried) || now < ready_.settled();
  if (tried.could_not_start.size() >= kStartsRefusedMax || !may_have_other) {
    // The task is at fault, or the whole batch.
    for (const std::string& each : tried.could_not_start) Clear(each);
    return false;
  }
  Host& here = hosts_[host];
  // It was counted as a failure (OnEnded), and says nothing about the batch's tasks.
  for (uint64_t* count : {&ended_, &failed_, &here.failures})
    *count -= std::min<uint64_t>(*count, 1);
  if (!why.empty() || here.refused == 0) here.why = WithoutHostAndAdvice(host, why);
  ++here.refused;
  SetAside(now, host, here);
  Note(host, here);
  return true;
}

void HostRecord::SetAside(Instant now, const std::string& name, Host& host) {
  if (host.set_aside) return;
  host.set_aside = true;
  host.test_at = now + kFirstTestAfter;
  host.test_wait = 2 * kFirstTestAfter;
  due_ = std::min(due_, host.test_at);
  newly_set_aside_.push_back(name);
  Changed();
}

void HostRecord::Clear(const std::string& host) {
  const auto found = hosts_.find(host);
  if (found != hosts_.end()) {
    if (found->second.set_aside) Changed();
    hosts_.erase(found);
  }
  if (!hosts_.empty() || ended_ <= kSuccessesCounted) return;
  ended_ /= 2;
  failed_ /= 2;
}

void HostRecord::Changed() {
  changed_ = true;
  set_aside_as_of_ = 0;
}

// ---- what a host may get ------------------------------------------------------------------------

uint64_t HostRecord::Share(Instant now, const std::string& host) const {
  if (IsInUse(now, host)) return kTasksPerChunkMax;
  return now >= hosts_.at(host).test_at ? 1 : 0;
}

void HostRecord::OnSent(Instant now, const std::string& host) {
  if (IsInUse(now, host)) return;
  Host& tested = hosts_.at(host);
  tested.test_at = now + tested.test_wait;
  tested.test_wait = std::min(2 * tested.test_wait, kNextTestAfterMax);
  due_ = std::min(due_, tested.test_at);
}

bool HostRecord::IsInUse(Instant now, const std::string& host) const {
  if (hosts_.empty()) return true;
  const auto found = hosts_.find(host);
  return found == hosts_.end() || !found->second.set_aside || AreAllInUse(now);
}

bool HostRecord::HasInUse(uint64_t memory_bytes) const {
  return std::ranges::any_of(ReadyWith(memory_bytes), [this](const auto& entry) {
    const auto found = hosts_.find(entry.first);
    return found == hosts_.end() || !found->second.set_aside;
  });
}

// If all hosts would be set aside, none is, unless others may still come.
bool HostRecord::AreAllInUse(Instant now) const {
  const size_t set_aside = CountSetAside();
  return set_aside == 0 || (set_aside == ready_.Of(needs_).size() && now >= ready_.settled());
}

size_t HostRecord::CountSetAside() const {
  if (set_aside_as_of_ == ready_.version()) return set_aside_;
  const ReadyHosts::Workers& ready = ready_.Of(needs_);
  set_aside_as_of_ = ready_.version();
  set_aside_ = static_cast<size_t>(std::ranges::count_if(hosts_, [&ready](const auto& entry) {
    return entry.second.set_aside && ready.contains(entry.first);
  }));
  return set_aside_;
}

bool HostRecord::MayRetry(Instant now, const std::string& host, TriedHosts& tried) {
  const auto has_waited = [&] {
    if (tried.waits_since == kNever) tried.waits_since = now;
    return !IsAhead(now, tried.waits_since + kOtherHostWait);
  };
  if (Has(tried.could_not_start, host)) {  // R114
    if (!HasUntried(tried)) return !IsAhead(now, ready_.settled());
    // Hosts that are set aside would take only one such task a minute.
    return IsInUse(now, host) && !HasUntriedInUse(now, tried) && has_waited();
  }
  if (tried.memory_bytes != 0) return true;
  // Tests must not use up the hosts that may try to start a task.
  const bool is_retested = !tried.could_not_start.empty() && !IsInUse(now, host);
  if (!is_retested && tried.failed != host) return true;
  if (!HasUntriedInUse(now, tried)) return true;
  return !is_retested && has_waited();  // R115
}

bool HostRecord::IsAhead(Instant now, Instant at) {
  if (now < at) due_ = std::min(due_, at);
  return now < at;
}

const ReadyHosts::Workers& HostRecord::ReadyWith(uint64_t memory_bytes) const {
  Needs raised = needs_;
  raised.amounts.memory_bytes = memory_bytes;
  return ready_.Of(raised);
}

bool HostRecord::HasOther(const std::vector<std::string>& hosts) const {
  const ReadyHosts::Workers& ready = ready_.Of(needs_);
  const auto named = std::ranges::count_if(
      hosts, [&ready](const std::string& host) { return ready.contains(host); });
  return ready.size() > static_cast<size_t>(named);
}

bool HostRecord::HasUntried(const TriedHosts& tried) const {
  if (tried.memory_bytes == 0) return HasOther(tried.could_not_start);
  return std::ranges::any_of(ReadyWith(tried.memory_bytes), [&tried](const auto& entry) {
    return !Has(tried.could_not_start, entry.first);
  });
}

bool HostRecord::HasUntriedInUse(Instant now, const TriedHosts& tried) const {
  const ReadyHosts::Workers& ready = ready_.Of(needs_);
  size_t others = ready.size() - (AreAllInUse(now) ? 0 : CountSetAside());
  const auto leave_out = [&](const std::string& host) {
    if (ready.contains(host) && IsInUse(now, host)) --others;
  };
  std::ranges::for_each(tried.could_not_start, leave_out);
  if (tried.failed.has_value() && !Has(tried.could_not_start, *tried.failed)) {
    leave_out(*tried.failed);
  }
  return others > 0;
}

// ---- time ---------------------------------------------------------------------------------------

bool HostRecord::Advance(Instant now) {
  if (now >= due_) {
    changed_ = true;
    due_ = kNever;
    for (const auto& [name, host] : hosts_) {
      if (host.set_aside) IsAhead(now, host.test_at);
    }
    if (!hosts_.empty()) IsAhead(now, ready_.settled());
  }
  return std::exchange(changed_, false);
}

// ---- what is told of it -------------------------------------------------------------------------

// "h3: mytool: command not found"
std::string HostRecord::Reason(const std::string& name, const Host& host) const {
  std::string text = Printable(name, kHostBytesShown) + ": ";
  if (host.refused > 0) {
    return text +
           (host.why.empty() ? "cannot start the tasks" : Printable(host.why, kReasonBytesShown));
  }
  text += "the last " + std::to_string(host.failures) + " tasks failed";
  if (!host.why.empty()) text += " (" + host.why + ")";
  const uint64_t ended = ended_ - std::min(ended_, host.failures);
  const uint64_t failed = failed_ - std::min(failed_, host.failures);
  if (ended > 0) text += ", elsewhere " + std::to_string(100 * failed / ended) + " in 100 do";
  return text;
}

void HostRecord::Note(const std::string& name, const Host& host) {
  if (!host.set_aside || !HasOther({name}) || !noted_.insert(name).second) return;
  notices_.push_back(Reason(name, host) + "; its tasks go to other hosts");
}

std::vector<std::string> HostRecord::Describe(Instant now) const {
  std::vector<std::string> texts;
  if (hosts_.empty() || AreAllInUse(now)) return texts;
  const ReadyHosts::Workers& ready = ready_.Of(needs_);
  for (const auto& [name, host] : hosts_) {
    if (!host.set_aside || !ready.contains(name)) continue;
    if (texts.size() == kHostsDescribedMax) {
      texts.push_back(CountText(CountSetAside() - kHostsDescribedMax, "more host") +
                      " cannot run these tasks");
      break;
    }
    const bool is_one = host.refused == 1;
    const std::string tasks = host.refused > 0 ? CountText(host.refused, "task") : "its tasks";
    const char* const go = is_one ? " goes to other hosts" : " go to other hosts";
    const char* const wait = is_one ? " waits for other hosts" : " wait for other hosts";
    texts.push_back(Reason(name, host) + "; " + tasks + (HasHostLeft() ? go : wait));
  }
  return texts;
}

bool HostRecord::HasHostLeft() const { return CountSetAside() < ready_.Of(needs_).size(); }

}  // namespace fanmill::ventilator
