#include "worker/exec/job_attempt.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>

#include <algorithm>
#include <ctime>
#include <future>
#include <map>
#include <sstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/command/confined_hint.h"
#include "lib/os/detach.h"
#include "lib/os/file.h"
#include "lib/os/held_process.h"
#include "lib/os/kin.h"
#include "lib/os/landlock.h"
#include "lib/os/local_time.h"
#include "lib/os/process_stat.h"
#include "worker/process/variables.h"

namespace fanmill {
namespace {

constexpr Duration kLookEvery = Millis(250);
// srun has this time to copy the last lines of its tasks.
constexpr Duration kOutputPatience = Seconds(1);
// A script has this time to reach its trap by itself, before its SIGTERM.
constexpr Duration kTrapPatience = Seconds(1);
constexpr Duration kLogPatience = Millis(200);
constexpr size_t kTextBytesMax = 8 << 10;
constexpr size_t kListBytesMax = 64 << 20;

// A name such as /dev/stderr would mean the worker's own stream.
void AppendToFile(const std::string& path, const std::string& text) {
  if (path.starts_with("/dev/std") || path.starts_with("/dev/fd/") || path.starts_with("/proc/"))
    return;
  const FileDescriptor file(open(path.c_str(), O_WRONLY | O_APPEND | O_NONBLOCK | O_CLOEXEC));
  struct stat status = {};
  if (fstat(file.get(), &status) == 0 && S_ISREG(status.st_mode)) WriteAll(file.get(), text);
}

// Scripts search for these words, which are Slurm's.
const char* CauseText(JobAttempt::Stop cause) {
  switch (cause) {
    case JobAttempt::Stop::kTimeLimit:
      return " DUE TO TIME LIMIT";
    case JobAttempt::Stop::kRequeue:
      return " DUE TO JOB REQUEUE";
    case JobAttempt::Stop::kMemory:
      return " DUE TO MEMORY LIMIT (out of memory; raise --mem)";
    case JobAttempt::Stop::kCancel:
      break;
  }
  return "";
}

}  // namespace

std::string MarksOf(const RunTasks& work) {
  if (!work.spec->has_job() || work.workplace == nullptr) return "";
  const std::optional<std::string> folder = FindVariable(work.workplace->env, "FANMILL_FILES");
  return folder.has_value() ? *folder + "/mark" : "";
}

JobAttempt::JobAttempt(const RunTasks& work)
    : marks_(MarksOf(work)),
      ruleset_(work.workplace->ruleset),
      signal_(static_cast<int>(work.spec->job().signal())),
      signal_after_(Seconds(work.spec->job().signal_after_s())),
      signals_script_(work.spec->job().signals_script()) {}

Instant JobAttempt::NextLook(Instant now) { return Together(now + kLookEvery, kLookEvery); }

void JobAttempt::SendSignals(pid_t script, Duration age) {
  const auto send = [&](int signal, bool to_steps, bool to_script) {
    if (to_steps) SignalSteps(signal);
    if (to_script) kill(script, signal);
  };
  if (signal_ != 0 && age >= signal_after_)
    send(std::exchange(signal_, 0), !signals_script_, signals_script_);
  const std::string all = SmallFileText(marks_ + ".signal", kListBytesMax);
  if (all.size() <= signal_bytes_read_) return;
  std::istringstream requests(all.substr(std::exchange(signal_bytes_read_, all.size())));
  int signal = 0;
  for (bool to_steps = false, to_script = false; requests >> signal >> to_steps >> to_script;)
    send(signal, to_steps, to_script);
}

bool JobAttempt::AwaitsSteps(pid_t group, Duration since_end, Duration grace) {
  if (!ProcessesOfSteps().empty()) {
    if (steps_end_ == Duration{0}) kill(-group, SIGTERM);
    steps_end_ = since_end + kOutputPatience;
  }
  return since_end < std::min(steps_end_, grace);
}

std::map<pid_t, uint64_t> JobAttempt::ProcessesOfSteps() const {
  std::istringstream tasks(SmallFileText(marks_ + ".tasks", kListBytesMax));
  std::map<pid_t, uint64_t> starts;
  pid_t task = 0;
  for (uint64_t began = 0; tasks >> task >> began;) {
    if (!HeldProcess::IfBegan(task, began).has_value()) continue;
    starts[task] = began;
    WalkKin(task, [&starts](const Kin& kin) { starts[kin.pid] = StatOf(kin.pid).began; });
  }
  return starts;
}

// As in Slurm, the descendants of a task get the signal too. A step inside a step gets it once.
void JobAttempt::SignalSteps(int signal) const {
  for (const auto& [pid, began] : ProcessesOfSteps()) {
    if (const auto process = HeldProcess::IfBegan(pid, began)) process->Signal(signal);
  }
}

bool JobAttempt::HasMark(const char* name) const {
  return access((marks_ + name).c_str(), F_OK) == 0;
}

bool JobAttempt::WantsRequeue() const { return HasMark(".requeue"); }

std::optional<std::string> JobAttempt::Refusal() const {
  if (!HasMark(".refused")) return std::nullopt;
  std::string errors;
  RunWithin(ruleset_.get(), [&] {
    errors = SmallFileText(marks_ + ".refused", kTextBytesMax);
    return absl::OkStatus();
  }).IgnoreError();
  return errors.substr(0, std::min(errors.find('\n'), kTextBytesMax));
}

void JobAttempt::LogStop(Stop cause) {
  if (std::exchange(has_logged_, true)) return;
  Log([cause](const std::string& job, const std::string&) {
    return absl::StrCat("fanmill: error: *** ", job, " CANCELLED AT ", LocalTimeText(time(nullptr)),
                        CauseText(cause), " ***\n");
  });
}

void JobAttempt::ExplainRefusal(const std::string& owner) const {
  if (ruleset_ == nullptr) return;
  Log([owner](const std::string&, const std::string& path) {
    const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    const off_t size = lseek(file.get(), 0, SEEK_END);
    std::string end(std::clamp<off_t>(size, 0, kTextBytesMax), '\0');
    const bool shows = ReadAllAt(file.get(), end, size - end.size()) && ShowsRefusedPath(end);
    return shows ? "fanmill: " + ConfinedHint(owner) + "\n" : "";
  });
}

void JobAttempt::Log(
    std::function<std::string(const std::string&, const std::string&)> line_for) const {
  const auto log = [mark = marks_ + ".log", line_for = std::move(line_for)] {
    const std::pair<std::string, std::string> job_and_path =
        absl::StrSplit(SmallFileText(mark, kTextBytesMax), absl::MaxSplits('\n', 1));
    AppendToFile(job_and_path.second, line_for(job_and_path.first, job_and_path.second));
    return absl::OkStatus();
  };
  // The file may lie on a server that hangs, which must not stop the worker's other tasks.
  const auto done = Detach([log, ruleset = ruleset_] { return RunWithin(ruleset.get(), log); });
  // ThreadSanitizer knows timed waits only with the system's clock.
  if (done.valid()) done.wait_until(std::chrono::system_clock::now() + kLogPatience);
}

// The script stands still meanwhile, so that it neither runs its next command nor loses the
// processes of its trap. dash runs no trap for EXIT after a signal that it does not catch.
Duration JobAttempt::StopForMemory(pid_t script) {
  owes_term_ = HasMark(".trap") && !IsInSignalSet(script, "SigCgt:", SIGTERM).value_or(true);
  kill(script, SIGSTOP);
  WalkKin(script, [](const Kin& kin) { SignalKin(kin, SIGKILL); });
  if (!owes_term_) kill(script, SIGTERM);
  kill(script, SIGCONT);
  return owes_term_ ? kTrapPatience : Duration{0};
}

}  // namespace fanmill
