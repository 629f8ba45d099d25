#include "cli/local/run_state.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/local/earlier_outputs.h"
#include "cli/local/failed_tasks.h"
#include "cli/local/printed_outputs.h"
#include "cli/local/resume_hint.h"
#include "cli/local/run_progress.h"
#include "cli/local/running.h"
#include "lib/core/printable.h"
#include "lib/core/signal_name.h"
#include "lib/core/task_numbers.h"
#include "lib/journal/disk.h"
#include "lib/os/cleaner.h"
#include "lib/os/clock.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/progress.h"
#include "worker/exec/leftover_text.h"
#include "worker/process/guardian.h"
#include "worker/process/slot_table.h"

namespace fanmill::cli {
namespace {

namespace fs = std::filesystem;

constexpr char kLeftFile[] = "left";
constexpr Duration kWorthResuming = Seconds(10);
constexpr size_t kPathShownBytesMax = 300;
constexpr size_t kReasonShownBytesMax = 1000;
constexpr size_t kTasksNamedMax = 10;

absl::StatusOr<KeptRun> Keep(const RunOrder& order) {
  const std::string& wanted = order.options.state;
  if (order.facts.durability == Durability::kFull) return KeptRun::Make(wanted, Durability::kFull);
  const std::string state = LocalState(wanted);
  if (state == wanted) return KeptRun::Make(state, Durability::kOs);
  if (absl::Status own = MakeOwnDirectory(state); !own.ok()) return own;
  if (wanted.empty()) return KeptRun::Make(state, Durability::kOs);
  Say(absl::StrCat(Printable(wanted, kPathShownBytesMax),
                   " is not on a known local file system, so this run is stored in ", state));
  // Runs of both places have different numbers.
  const std::vector<uint64_t> there = KeptRun::Numbers(wanted);
  return KeptRun::Make(state, Durability::kOs, there.empty() ? 1 : there.back() + 1);
}

// Another machine may see this run too, and believe that it was interrupted.
void WarnOfSharedDisk(const RunOrder& order) {
  const bool chosen = order.goes_on || order.facts.durability == Durability::kFull;
  if (!chosen || !order.kept.has_value()) return;
  if (const std::string warning = DiskWarning(order.kept->path()); !warning.empty()) {
    Say(Printable(warning, kReasonShownBytesMax));
  }
}

// Ctrl-C also stops the reader of a pipe. It may lose what it has read, as sort does.
bool HasLostReader(const RunOrder& order, const RunProgress& shown) {
  const bool may_have = StopSignal() != 0 && shown.stdout_bytes > 0 && !order.options.direct() &&
                        order.stdout_target.kind == StdoutTarget::Kind::kPassed;
  if (!may_have) return false;
  Say(absl::StrCat("to print all outputs again: ", HowToContinue(order, kAllOutput)));
  return true;
}

int Leave(RunOrder& order, int code, Duration lasted) {
  KeptRun& kept = *order.kept;
  const auto progress = ProgressFile::Open(kept.ProgressOf(order.facts.round), false);
  const RunProgress shown = progress.ok() ? progress->last() : RunProgress();
  const bool never_read = code == kExitUsage && !order.goes_on && shown.tasks == 0;
  // A value on the command line is wrong, and stays so.
  const bool never_right = code == kExitUsage && !order.goes_on && !order.options.ReadsStdin() &&
                           order.options.batch.file.empty();
  const auto none_failed = [&] {
    const auto failed = FailedTasksFile::Read(kept.FailedOf(order.facts.round));
    return failed.ok() && failed->empty();
  };
  const bool nothing_left =
      code == kExitOk || never_read || never_right || (shown.over() && none_failed());
  const bool has_outputs =
      nothing_left && (HasLostReader(order, shown) || HasOutputsToPrint(order));
  // A reader that has failed looks like `head`, so only a short run is deleted for it.
  const bool unwanted = code == kGoneCode && !order.goes_on && lasted < kWorthResuming;
  if (!has_outputs && (nothing_left || unwanted || !kept.Begun())) {
    kept.Remove();
    return code;
  }
  // In this order: what comes after the end of a run is another run (continue.cc).
  const std::string state = fs::path(kept.path()).parent_path().parent_path();
  KeptRun::Prune(state);
  TrimPrintedOutputs(state);
  std::ofstream(kept.File(kLeftFile)) << code << "\n";
  KeepWithFolder(kept.File(kLeftFile));
  if (!has_outputs) SayHowToContinue(order);
  return code;
}

// Returns the numbers of the tasks in the current round.
TaskNumbers NumbersInRound(const RunOrder& order) {
  if (order.facts.round == 1) return {};
  const auto failed = FailedTasksFile::Read(order.kept_run().FailedOf(order.facts.round - 1));
  return failed.ok() ? TaskNumbers(PackNumbers(*failed)) : TaskNumbers();
}

// A run that ends early also kills the processes of tasks that run. These were not left running,
// and neither is a process without a task number while it may belong to one of these tasks.
void SayLeftovers(std::vector<Leftover> leftovers, const SlotTable& table,
                  const TaskNumbers& numbers) {
  for (const SlotEntry& running : table.Started()) {
    std::erase_if(leftovers, [&](const Leftover& each) {
      return each.task == 0 || each.task == numbers.NumberOf(running.task);
    });
  }
  if (!leftovers.empty()) Say(KilledText(leftovers));
}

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
std::string Ran(const SlotTable& table, const TaskNumbers& numbers) {
  std::vector<uint64_t> tasks;
  for (const SlotEntry& entry : table.Started()) tasks.push_back(numbers.NumberOf(entry.task));
  if (tasks.empty()) return "no task was";
  std::sort(tasks.begin(), tasks.end());
  const size_t named = std::min(tasks.size(), kTasksNamedMax);
  return absl::StrCat(
      tasks.size() == 1 ? "task " : "tasks ",
      absl::StrJoin(tasks.begin(), tasks.begin() + static_cast<ptrdiff_t>(named), ", "),
      named < tasks.size() ? absl::StrCat(" and ", tasks.size() - named, " more") : "",
      tasks.size() == 1 ? " was" : " were");
}

// What is said when the process of `fanmill run` that does the work was killed: by a task, by
// somebody else, or by the kernel where memory ran out. Who it was nobody can tell.
// One sentence for a person, with the numbers of the tasks that ran. Empty: it ended by itself, and
// has said why.
std::string WordsOfDeath(const Death& death, const SlotTable& table, const RunOrder& order) {
  const bool guardian_died =
      WIFEXITED(death.status) && WEXITSTATUS(death.status) == kGuardianDiedCode;
  if (!WIFSIGNALED(death.status) && !guardian_died) return "";
  return absl::StrCat(
      CauseOf(death.status), " while ", Ran(table, NumbersInRound(order)), " running",
      IsCrash(death.status) ? ""
                            : " (by a task, by another program, or by the out-of-memory killer)",
      "; ",
      death.left_over == 0
          ? "all processes of the tasks were cleaned up"
          : absl::StrCat(death.left_over, " of the tasks' processes could not be killed"));
}

}  // namespace

std::vector<std::string> StatesWithRuns(const std::string& state) {
  std::vector<std::string> states = {LocalState(state)};
  if (states.front() != state && !KeptRun::Numbers(state).empty()) states.push_back(state);
  return states;
}

absl::Status KeepOrder(RunOrder& order) {
  order.options.state = AbsolutePath(order.options.state);  // --cwd and continue change that
  absl::StatusOr<KeptRun> kept = Keep(order);
  if (kept.ok()) {
    order.options.output.spool_directory = kept->path();
    order.kept = *std::move(kept);
    return absl::OkStatus();
  }
  if (order.facts.durability == Durability::kFull) return kept.status();
  Say(absl::StrCat("this run cannot be resumed if it is interrupted: ",
                   Printable(std::string(kept.status().message()), kReasonShownBytesMax),
                   ". Output that does not fit in memory is buffered in ",
                   order.options.output.spool_directory));
  return absl::OkStatus();
}

std::string AbsolutePath(const std::string& path) {
  std::error_code error;
  return path.empty() ? path : fs::absolute(path, error).lexically_normal().string();
}

std::string WhyStopped(int code) {
  switch (code) {
    case kExitOk:
      return "succeeded";
    case kExitTaskFailed:
      return "tasks failed";
    case kExitUsage:
      return "wrong input";
    case kExitCancelled:
      return "halted";
    case kExitUnable:
      return "Fanmill failed";
    default:
      break;
  }
  if (code <= kExitSignalBase || code == kGuardianDiedCode) return "killed";
  const char* name = SignalName(code - kExitSignalBase);
  return absl::StrCat("interrupted by ", name == nullptr
                                             ? absl::StrCat("signal ", code - kExitSignalBase)
                                             : absl::StrCat("SIG", name));
}

int LeftWith(const std::string& path) {
  std::ifstream left(path + "/" + kLeftFile);
  int code = 0;
  return left >> code ? code : -1;
}

bool WasKilled(const KeptRun& run) {
  const int code = LeftWith(run.path());
  return code < 0 || code == kGuardianDiedCode || code == kExitSignalBase + SIGKILL;
}

int RunKept(RunOrder order) {
  WarnOfSharedDisk(order);
  if (order.kept.has_value() && order.goes_on) unlink(order.kept->File(kLeftFile).c_str());
  const Instant began = Now();
  SlotTable table(order.worker.slots);
  const pid_t outermost = getpid();
  GuardianHooks hooks;
  hooks.on_leftovers = [&](const auto& leftovers) {
    SayLeftovers(leftovers, table, order.KeepsNumbers() ? NumbersInRound(order) : TaskNumbers());
  };
  hooks.on_child_death = [&](const Death& death) {
    const std::string words = WordsOfDeath(death, table, order);
    if (words.empty()) return;
    EraseProgress();  // whose line it was is dead
    Say(words);
    // Where the process that was started is dead too, nobody else says it.
    const bool alone = getpid() != outermost && getppid() != outermost;
    if (alone && order.kept.has_value() && order.kept->Begun()) SayHowToContinue(order);
  };
  const auto work = [&](int signals_fd) {
    return Running(order, table, signals_fd, static_cast<uint64_t>(outermost)).Go();
  };
  int code = RunGuarded(work, hooks);
  // Ctrl-C ends the reader too, and that may be noticed before the signal has come to the run.
  if (code == kGoneCode && StopSignal() != 0) code = kExitSignalBase + StopSignal();
  return order.kept.has_value() ? Leave(order, code, Now() - began) : code;
}

}  // namespace fanmill::cli
