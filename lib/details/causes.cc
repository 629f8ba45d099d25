#include "lib/details/causes.h"

#include <algorithm>
#include <csignal>
#include <cstring>
#include <utility>

#include "lib/core/gang.h"
#include "lib/core/names.h"
#include "lib/core/signal_name.h"
#include "lib/details/limits.h"
#include "lib/details/line_pattern.h"

namespace fanmill {
namespace {

constexpr int32_t kShellSignalBase = 128;  // a shell exits with this plus the signal of its child

struct ParsedGroup {
  const pb::FailureGroup* group;
  LinePattern line;
};

bool HasCauseOf(const ParsedGroup& first, const ParsedGroup& other) {
  const pb::FailureGroup& a = *first.group;
  const pb::FailureGroup& b = *other.group;
  return a.status() == b.status() && a.code() == b.code() && a.mix() == b.mix() &&
         first.line.Covers(other.line);
}

FailureCause EmptyCauseOf(const ParsedGroup& parsed) {
  const pb::FailureGroup& group = *parsed.group;
  FailureCause cause;
  cause.status = group.status();
  cause.code = group.code();
  const bool is_mixed = group.mix() == pb::FailureGroup::ANY_CAUSE || group.status() == pb::OK ||
                        !pb::Status_IsValid(group.status());
  cause.why = is_mixed ? "other causes" : WhyFailed(StatusName(group.status()), group.code());
  cause.line = parsed.line.Text();
  cause.lines_differ = group.mix() != pb::FailureGroup::SAME_LINE;
  return cause;
}

void AddToCause(const pb::FailureGroup& group, FailureCause& cause) {
  if (group.failed() > 0) {
    cause.attempt_min =
        cause.failed == 0 ? group.attempt_min() : std::min(cause.attempt_min, group.attempt_min());
    cause.attempt_max = std::max(cause.attempt_max, group.attempt_max());
  }
  cause.failed += group.failed();
  cause.repeated += group.repeated();
  cause.tasks.insert(cause.tasks.end(), group.tasks().begin(), group.tasks().end());
  std::ranges::sort(cause.tasks);
  cause.tasks.resize(std::min(cause.tasks.size(), kTasksPerGroupMax));
  for (const pb::WorkerFailures& worker : group.workers()) {
    const std::string host =
        worker.host().empty() ? "worker " + std::to_string(worker.number()) : worker.host();
    auto known = std::ranges::find(cause.hosts, host, &HostFailures::host);
    if (known == cause.hosts.end()) known = cause.hosts.insert(known, {host});
    known->failed += worker.failed();
    known->repeated += worker.repeated();
    known->items.insert(worker.items().begin(), worker.items().end());
  }
}

// The sink has one group for withdrawn tasks and those that a user has cancelled, so the rest of
// that group has no known numbers.
void DropWithdrawn(uint64_t withdrawn, std::vector<FailureCause>& causes) {
  const auto cause = std::ranges::find_if(causes, [](const FailureCause& each) {
    return each.status == pb::CANCELLED && each.line.empty();
  });
  if (withdrawn == 0 || cause == causes.end()) return;
  cause->failed -= std::min(cause->failed, withdrawn);
  cause->tasks.clear();
  if (cause->failed == 0 && cause->repeated == 0) causes.erase(cause);
}

template <class Counted>
void SortByFailures(std::vector<Counted>& list) {
  std::ranges::stable_sort(list, std::ranges::greater(), [](const Counted& counted) {
    return std::pair(counted.failed, counted.repeated);
  });
}

}  // namespace

ItemLabels FailureCause::Items() const {
  ItemLabels items;
  for (const HostFailures& host : hosts) items.insert(host.items.begin(), host.items.end());
  return items;
}

// A value can equal another word of the line by chance, as the 1 in "line 1". That task then has a
// group of its own, which a more general or a larger group covers.
std::vector<FailureCause> CausesOf(const pb::BatchDetails& details, uint64_t withdrawn) {
  std::vector<ParsedGroup> groups;
  for (const pb::FailureGroup& group : details.failures()) {
    if (groups.size() < kFailureGroupsMax) groups.push_back({&group, LinePattern(group.line())});
  }
  std::ranges::stable_sort(groups, std::ranges::greater(), [](const ParsedGroup& parsed) {
    return std::pair(parsed.line.OpenPieces(), parsed.group->failed() + parsed.group->repeated());
  });
  std::vector<const ParsedGroup*> firsts;  // of each cause
  std::vector<FailureCause> causes;
  for (const ParsedGroup& parsed : groups) {
    size_t index = 0;
    while (index < firsts.size() && !HasCauseOf(*firsts[index], parsed)) ++index;
    if (index == firsts.size()) {
      firsts.push_back(&parsed);
      causes.push_back(EmptyCauseOf(parsed));
    }
    AddToCause(*parsed.group, causes[index]);
  }
  DropWithdrawn(withdrawn, causes);
  std::erase_if(causes, [](const FailureCause& cause) {
    return cause.status == pb::SIGNALLED && cause.line == kStoppedPartLine;
  });
  for (FailureCause& cause : causes) SortByFailures(cause.hosts);
  SortByFailures(causes);
  return causes;
}

std::string WhyFailed(std::string_view status, int32_t code, bool guesses,
                      const std::string& timeout_name) {
  const std::string number = std::to_string(code);
  if (status == "failed") {
    const bool killed = code == kShellSignalBase + SIGKILL;
    return "exit code " + number + (killed ? " (SIGKILL)" : "") +
           (killed && guesses ? ", perhaps because memory ran out" : "");
  }
  if (status == "signalled") {
    const char* name = SignalName(code);
    return "killed by signal " + number +
           (name == nullptr ? "" : std::string(" (SIG") + name + ")") +
           (code == SIGKILL && guesses ? ", probably because memory ran out" : "");
  }
  if (status == "timed_out") return "stopped after its " + timeout_name;
  if (status == "not_started") return "could not start";
  if (status == "lost") return "given up";
  return std::string(status);
}

}  // namespace fanmill
