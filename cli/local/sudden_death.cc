#include "cli/local/sudden_death.h"

#include <sys/wait.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/signal_name.h"

namespace fanmill::cli {
namespace {

constexpr size_t kTasksNamedMax = 10;

std::string CauseOf(int status) {
  if (!WIFSIGNALED(status)) return "a Fanmill process was killed";
  const char* name = SignalName(WTERMSIG(status));
  return absl::StrCat("killed by signal ", WTERMSIG(status),
                      name == nullptr ? "" : absl::StrCat(" (SIG", name, ")"));
}

// Whether the process crashed, or aborted itself.
bool IsCrash(int status) {
  constexpr int kCrashSignals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV};
  return WIFSIGNALED(status) && std::ranges::count(kCrashSignals, WTERMSIG(status)) > 0;
}

// "tasks 2, 7 and 9 more were", from 1.
std::string Ran(const SlotTable& table) {
  std::vector<uint64_t> tasks;
  for (const SlotEntry& entry : table.Started()) tasks.push_back(entry.task + 1);
  if (tasks.empty()) return "no task was";
  std::sort(tasks.begin(), tasks.end());
  const size_t named = std::min(tasks.size(), kTasksNamedMax);
  return absl::StrCat(
      tasks.size() == 1 ? "task " : "tasks ",
      absl::StrJoin(tasks.begin(), tasks.begin() + static_cast<ptrdiff_t>(named), ", "),
      named < tasks.size() ? absl::StrCat(" and ", tasks.size() - named, " more") : "",
      tasks.size() == 1 ? " was" : " were");
}

}  // namespace

std::string WordsOfDeath(const Death& death, const SlotTable& table) {
  const bool guardian_died =
      WIFEXITED(death.status) && WEXITSTATUS(death.status) == kGuardianDiedCode;
  if (!WIFSIGNALED(death.status) && !guardian_died) return "";
  return absl::StrCat(
      CauseOf(death.status), " while ", Ran(table), " running",
      IsCrash(death.status) ? ""
                            : " (by a task, by another program, or by the out-of-memory killer)",
      "; ",
      death.left_over == 0
          ? "all processes of the tasks were cleaned up"
          : absl::StrCat(death.left_over, " of the tasks' processes could not be killed"));
}

}  // namespace fanmill::cli
