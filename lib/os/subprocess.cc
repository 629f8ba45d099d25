#include "lib/os/subprocess.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/sendfile.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>
#include <csignal>

#include "absl/strings/str_cat.h"
#include "lib/core/duration_text.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"
#include "lib/os/clone_child.h"
#include "lib/os/landlock.h"
#include "lib/os/process.h"
#include "lib/os/system_calls.h"

namespace fanmill {
namespace {

constexpr Duration kCheckLimitsEvery = Millis(50);
constexpr Duration kEndAfterKillWithin = Seconds(2);

struct ExecPlan {
  char* const* argv;
  char* const* variables;
  const char* directory;
  int streams[3];  // become stdin, stdout and stderr
  int orphan_signal;
  int ruleset = Ruleset::OfThisThread();
  int error = 0;  // set by the child
};

// Runs in the child of CloneChild. The kernel's sigaction begins with the handler.
__attribute__((no_sanitize("address", "thread", "undefined"))) int Exec(void* argument) {
  ExecPlan* const plan = static_cast<ExecPlan*>(argument);
  constexpr unsigned long kIgnored = 1;
  static constexpr unsigned long kZeros[8] = {};  // the default action, and an empty set
  for (int number = 1; number < _NSIG; ++number) {
    unsigned long action[8] = {};
    syscall(SYS_rt_sigaction, number, nullptr, action, _NSIG / 8);
    // Fanmill itself ignores SIGPIPE. Other ignored signals are the user's choice.
    if (action[0] == kIgnored && number != SIGPIPE) continue;
    syscall(SYS_rt_sigaction, number, kZeros, nullptr, _NSIG / 8);
  }
  syscall(SYS_rt_sigprocmask, SIG_SETMASK, kZeros, nullptr, _NSIG / 8);
  syscall(SYS_prctl, PR_SET_PDEATHSIG, long{plan->orphan_signal});
  long result = syscall(SYS_setsid);
  for (int fd = 0; fd < 3 && result >= 0; ++fd) {
    const int from = plan->streams[fd];
    result = from == fd ? syscall(SYS_fcntl, fd, F_SETFD, 0) : syscall(SYS_dup3, from, fd, 0);
  }
  if (result >= 0 && *plan->directory != '\0') result = syscall(SYS_chdir, plan->directory);
  if (result >= 0 && plan->ruleset >= 0 && !EnterRuleset(plan->ruleset)) result = -1;
  if (result >= 0) syscall(SYS_execve, plan->argv[0], plan->argv, plan->variables);
  plan->error = errno;
  return 1;
}

bool AppendFile(const std::string& path, int to) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  ssize_t sent = file.get() < 0 ? -1 : 1;
  while (sent > 0) sent = sendfile(to, file.get(), nullptr, size_t{1} << 30);
  return sent == 0;
}

size_t SizeOfStream(const FileDescriptor& file) {
  struct stat status = {};
  return fstat(file.get(), &status) == 0 ? static_cast<size_t>(status.st_size) : 0;
}

std::string TextOfStream(const FileDescriptor& file) {
  std::string text(std::min(SizeOfStream(file), kSubprocessOutputBytesMax), '\0');
  return ReadAllAt(file.get(), text, 0) ? text : "";
}

}  // namespace

absl::StatusOr<ProgramResult> RunProgram(const ProgramCall& call, Duration time_limit,
                                         const std::function<bool()>& is_interrupted) {
  const absl::StatusOr<Subprocess> process = Subprocess::Start(call, SIGKILL);
  if (!process.ok()) return process.status();
  const absl::StatusOr<int> code = process->WaitWithin(time_limit, call.argv[0], is_interrupted);
  if (!code.ok()) return code.status();
  return ProgramResult{*code, process->Output(), process->Errors()};
}

absl::StatusOr<Subprocess> Subprocess::Start(const ProgramCall& call, int orphan_signal) {
  const auto cannot = [](const char* verb, const std::string& path, int error) {
    return absl::UnavailableError(absl::StrCat("cannot ", verb, " ", path, ": ", ErrorText(error)));
  };
  Subprocess process;
  const int input = (process.input_ = FileInMemory(call.input)).get();
  const int output = (process.output_ = FileInMemory()).get();
  const int errors = (process.errors_ = FileInMemory()).get();
  if (input < 0 || output < 0 || errors < 0) return cannot("run", call.argv[0], errno);
  if (!call.input_file.empty() && !AppendFile(call.input_file, input)) {
    return cannot("read", call.input_file, errno);
  }
  lseek(input, 0, SEEK_SET);
  // Several processes may write at the same time.
  for (const int stream : {output, errors}) fcntl(stream, F_SETFL, O_APPEND);
  std::vector<std::string> words = call.argv;
  if (words[0].find('/') == std::string::npos) {
    words.insert(words.begin(), {"/bin/sh", "-c", "exec \"$@\"", "sh"});
  }
  const std::vector<char*> argv = Pointers(words);
  const std::vector<char*> variables = Pointers(call.variables);
  ExecPlan plan{argv.data(),
                variables.data(),
                call.directory.c_str(),
                {input, output, errors},
                orphan_signal};
  std::signal(SIGCHLD, SIG_DFL);  // If it is ignored, the kernel discards the exit status.
  int pidfd = -1;
  process.pid_ = CloneChild(Exec, &plan, &pidfd);
  if (process.pid_ < 0) return cannot("run", call.argv[0], errno);
  process.ended_ = FileDescriptor(pidfd);
  if (plan.error == 0) return process;
  process.Wait();
  return cannot("run", call.argv[0], plan.error);
}

void Subprocess::SignalGroup(int number) const { kill(-pid_, number); }

int Subprocess::Wait() const {
  int status = 0;
  while (waitpid(pid_, &status, 0) < 0 && errno == EINTR) continue;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

absl::StatusOr<int> Subprocess::WaitWithin(Duration time_limit, const std::string& name,
                                           const std::function<bool()>& is_interrupted) const {
  std::vector<pollfd> end = {{ended(), POLLIN, 0}};
  const auto stop = [&](const std::string& why) {
    SignalGroup(SIGKILL);
    // A process that hangs in a driver survives the signal.
    if (AwaitEvents(end, kEndAfterKillWithin)) Wait();
    return absl::UnavailableError(name + why);
  };
  const Instant deadline = After(Now(), time_limit);
  while (true) {
    const bool has_ended = AwaitEvents(end, kCheckLimitsEvery);
    if (HasWrittenTooMuch()) {
      return stop(absl::StrCat(" wrote more than ", kSubprocessOutputBytesMax >> 20, " MiB"));
    }
    if (has_ended) return Wait();
    if (is_interrupted != nullptr && is_interrupted()) return stop(" was interrupted");
    if (Now() >= deadline) return stop(" did not end within " + FormatDuration(time_limit));
  }
}

bool Subprocess::HasReadInput() const { return lseek(input_.get(), 0, SEEK_CUR) != 0; }

bool Subprocess::HasWrittenTooMuch() const {
  return std::max(SizeOfStream(output_), SizeOfStream(errors_)) > kSubprocessOutputBytesMax;
}

std::string Subprocess::Output() const { return TextOfStream(output_); }
std::string Subprocess::Errors() const { return TextOfStream(errors_); }

FileDescriptor FileInMemory(std::string_view text) {
  FileDescriptor file(memfd_create("fanmill", MFD_CLOEXEC));
  if (file.get() >= 0 && WriteAll(file.get(), text)) return file;
  return FileDescriptor();
}

std::vector<std::string> ProcessVariables() {
  std::vector<std::string> variables;
  for (char** each = environ; *each != nullptr; ++each) variables.emplace_back(*each);
  return variables;
}

std::vector<char*> Pointers(const std::vector<std::string>& words) {
  std::vector<char*> pointers;
  pointers.reserve(words.size() + 1);
  for (const std::string& word : words) pointers.push_back(const_cast<char*>(word.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace fanmill
