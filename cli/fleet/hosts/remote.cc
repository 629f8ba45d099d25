#include "cli/fleet/hosts/remote.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/fleet/hosts/ssh_error.h"
#include "cli/fleet/launch/start_program.h"
#include "lib/command/shell_quote.h"
#include "lib/core/duration_text.h"
#include "lib/os/clock.h"
#include "lib/os/clone_child.h"
#include "lib/os/process.h"
#include "lib/os/system_calls.h"

namespace fanmill::fleet {
namespace {

constexpr char kMark[] = "@fanmill ";
constexpr char kTextMark[] = "\n@fanmill text\n";
constexpr size_t kOutputBytesMax = 2 << 20;  // a greeting and the end of a log

// These override what ssh_config(5) may set for interactive logins.
constexpr const char* kScriptSettings[] = {"ClearAllForwardings=yes", "RemoteCommand=none",
                                           "SessionType=default", "StdinNull=no",
                                           "ForkAfterAuthentication=no"};

// A file without a name, in memory.
absl::StatusOr<FileDescriptor> NamelessFile() {
  FileDescriptor file(memfd_create("fanmill-ssh", MFD_CLOEXEC));
  if (file.get() >= 0) return file;
  return absl::UnavailableError(absl::StrCat("cannot buffer data for ssh: ", ErrorText(errno)));
}

absl::Status AppendFile(const std::string& path, int to) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  ssize_t sent = file.get() < 0 ? -1 : 1;
  while (sent > 0) sent = sendfile(to, file.get(), nullptr, size_t{1} << 30);
  if (sent == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("cannot read ", path, ": ", ErrorText(errno)));
}

absl::StatusOr<FileDescriptor> InputOf(const RemoteCall& call) {
  absl::StatusOr<FileDescriptor> file = NamelessFile();
  if (!file.ok()) return file;
  if (!WriteAll(file->get(), call.script) || !WriteAll(file->get(), call.input)) {
    return absl::UnavailableError(absl::StrCat("cannot buffer data for ssh: ", ErrorText(errno)));
  }
  if (!call.archive.empty()) {
    if (absl::Status added = AppendFile(call.archive, file->get()); !added.ok()) return added;
  }
  if (lseek(file->get(), 0, SEEK_SET) != 0) return absl::UnavailableError(ErrorText(errno));
  return file;
}

std::string TextOf(const FileDescriptor& file) {
  struct stat status = {};
  if (fstat(file.get(), &status) != 0) return "";
  std::string text(std::min(static_cast<size_t>(status.st_size), kOutputBytesMax), '\0');
  return ReadAllAt(file.get(), text, 0) ? text : "";
}

// Every login shell reads this line alike, also tcsh and fish. The script comes through stdin: dd
// takes exactly its bytes, and leaves the rest to the script.
std::string RemoteCommand(const std::string& script) {
  return absl::StrCat("sh -c 'eval \"$(dd bs=1 count=", script.size(), " 2>/dev/null)\"'");
}

// BatchMode does not reach the ssh that logs in to a jump host. That ssh passes its question to
// this script, which ends it: without an answer, it would try an empty password. "none" marks a
// notice, such as the request to touch a security key.
absl::StatusOr<FileDescriptor> AskpassFile() {
  return InputOf(
      {"", absl::StrCat("#!/bin/sh\n[ \"$SSH_ASKPASS_PROMPT\" != none ] || exit 0\n",
                        "printf '%s%s\\n' '", kSshQuestion, "' \"$1\" >&2\nkill -9 $PPID\n")});
}

// A directory that is gone matters only if the command has a relative path.
std::string EnterDirectory(const SshOptions& options) {
  if (options.directory.empty()) return "";
  return absl::StrCat("cd ", ShellQuote(options.directory), " 2>/dev/null\n");
}

void ReadAnswer(std::string output, RemoteAnswer& answer) {
  if (const size_t mark = output.find(kTextMark); mark != std::string::npos) {
    answer.text = output.substr(mark + sizeof kTextMark - 1);
    output.resize(mark);
  }
  for (const absl::string_view line : absl::StrSplit(output, '\n')) {
    const std::string text(line);
    if (text.starts_with(kMark)) answer.lines.push_back(text.substr(sizeof kMark - 1));
  }
}

// Returns the exit code, as a shell has it.
int AwaitExit(pid_t pid) {
  int status = 0;
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

struct ShellPlan {
  char* const* argv;
  int streams[3];  // become stdin, stdout and stderr
  sigset_t blocked = {};
  int error = 0;  // set by the child
};

// Runs in the child of CloneChild. The kernel's sigaction begins with the handler.
__attribute__((no_sanitize("address", "thread", "undefined"))) int BecomeShell(void* argument) {
  ShellPlan* const plan = static_cast<ShellPlan*>(argument);
  constexpr unsigned long kIgnored = 1;
  static constexpr unsigned long kDefaultAction[8] = {};
  for (int number = 1; number < _NSIG; ++number) {
    unsigned long action[8] = {};
    syscall(SYS_rt_sigaction, number, nullptr, action, _NSIG / 8);
    // The command itself ignores SIGPIPE. Other ignored signals are the user's choice.
    if (action[0] == kIgnored && number != SIGPIPE) continue;
    syscall(SYS_rt_sigaction, number, kDefaultAction, nullptr, _NSIG / 8);
  }
  syscall(SYS_rt_sigprocmask, SIG_SETMASK, &plan->blocked, nullptr, _NSIG / 8);
  long result = syscall(SYS_setsid);
  for (int fd = 0; fd < 3 && result >= 0; ++fd) {
    const int from = plan->streams[fd];
    result = from == fd ? syscall(SYS_fcntl, fd, F_SETFD, 0) : syscall(SYS_dup3, from, fd, 0);
  }
  if (result >= 0) syscall(SYS_execve, plan->argv[0], plan->argv, environ);
  plan->error = errno;
  return 127;
}

// Returns the errno of a failure. `ended` becomes readable when the process ends.
int Spawn(const std::vector<std::string>& words, int input, int output, int errors, pid_t& pid,
          FileDescriptor& ended) {
  const std::vector<char*> argv = Pointers(words);
  ShellPlan plan{argv.data(), {input, output, errors}};
  pthread_sigmask(SIG_BLOCK, nullptr, &plan.blocked);
  int pidfd = -1;
  pid = CloneChild(BecomeShell, &plan, &pidfd);
  if (pid < 0) return errno;
  ended = FileDescriptor(pidfd);
  if (plan.error != 0) AwaitExit(pid);
  return plan.error;
}

}  // namespace

bool CallsSsh(const SshOptions& options) {
  const std::vector<std::string> words = absl::StrSplit(options.command, absl::ByAnyChar(" \t'\""));
  return std::ranges::any_of(
      words, [](const std::string& word) { return word == "ssh" || word.ends_with("/ssh"); });
}

// The user's command is for a shell to read; the other words stay as they are.
std::vector<std::string> SshCommand(const SshOptions& options, const std::string& askpass,
                                    const std::vector<std::string>& words) {
  std::string script = EnterDirectory(options);
  if (CallsSsh(options)) {
    absl::StrAppend(&script, "export SSH_ASKPASS_REQUIRE=force SSH_ASKPASS=", ShellQuote(askpass),
                    "\n");
  }
  absl::StrAppend(&script, "exec ", options.command, " \"$@\"");
  std::vector<std::string> command = {"/bin/sh", "-c", script, "ssh"};
  command.insert(command.end(), words.begin(), words.end());
  return command;
}

std::vector<std::string> SshFlags(const std::vector<std::string>& settings) {
  std::vector<std::string> flags = {"-T", "-x"};
  for (const char* const setting :
       {"BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=5", "PermitLocalCommand=no"}) {
    flags.insert(flags.end(), {"-o", setting});
  }
  for (const std::string& setting : settings) flags.insert(flags.end(), {"-o", setting});
  return flags;
}

absl::Status CheckSsh(const SshOptions& options) {
  const FileDescriptor nothing(open("/dev/null", O_RDWR | O_CLOEXEC));
  const std::string look = absl::StrCat(EnterDirectory(options), "set -- ", options.command,
                                        "\ncommand -v \"$1\" || exit 1");
  pid_t pid = 0;
  FileDescriptor ended;
  const int error =
      Spawn({"/bin/sh", "-c", look}, nothing.get(), nothing.get(), nothing.get(), pid, ended);
  if (error == 0 && AwaitExit(pid) == 0) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("cannot run '", options.command,
                   "' on this machine; install ssh (Debian: openssh-client), or name another "
                   "command with --ssh"));
}

std::string DirectTarget(const SshOptions& options, const std::string& host) {
  const FileDescriptor nothing(open("/dev/null", O_RDWR | O_CLOEXEC));
  const absl::StatusOr<FileDescriptor> output = NamelessFile();
  pid_t pid = 0;
  FileDescriptor ended;
  if (!CallsSsh(options) || !output.ok() ||
      Spawn(SshCommand(options, "false", {"-G", "--", host}), nothing.get(), output->get(),
            nothing.get(), pid, ended) != 0 ||
      AwaitExit(pid) != 0) {
    return "";
  }
  std::string target;
  const std::vector<std::string> lines = absl::StrSplit(TextOf(*output), '\n');
  for (const std::string& line : lines) {
    if (line.starts_with("proxyjump ") || line.starts_with("proxycommand ")) return "";
    if (line.starts_with("hostname ")) target = line.substr(line.find(' ') + 1);
  }
  return target;
}

RemoteCalls::RemoteCalls(SshOptions options)
    : options_(std::move(options)),
      settings_(std::begin(kScriptSettings), std::end(kScriptSettings)) {}

// The process group of an ssh includes the logins to its jump hosts.
RemoteCalls::~RemoteCalls() {
  for (const Attempt& attempt : running_) kill(-attempt.pid, SIGTERM);
  for (const Attempt& attempt : running_) AwaitExit(attempt.pid);
}

std::optional<RemoteAnswer> RemoteCalls::Next(Duration timeout) {
  while (!waiting_.empty() && running_.size() < options_.fanout) {
    Attempt attempt = std::move(waiting_.front());
    waiting_.pop_front();
    if (const absl::Status started = Start(attempt); !started.ok()) {
      return RemoteAnswer{attempt.call.host, {}, std::string(started.message()), false};
    }
    running_.push_back(std::move(attempt));
  }
  std::vector<pollfd> ends;
  ends.reserve(running_.size());
  for (const Attempt& attempt : running_) ends.push_back({attempt.ended.get(), POLLIN, 0});
  if (poll(ends.data(), ends.size(), static_cast<int>(timeout / Millis(1))) <= 0) {
    KillLateCalls();
    return std::nullopt;
  }
  const auto ended = std::ranges::find_if(ends, [](const pollfd& end) { return end.revents != 0; });
  const auto found = running_.begin() + (ended - ends.begin());
  Attempt attempt = std::move(*found);
  running_.erase(found);
  return Finish(std::move(attempt));
}

absl::Status RemoteCalls::Start(Attempt& attempt) {
  if (askpass_.get() < 0) {
    absl::StatusOr<FileDescriptor> askpass = AskpassFile();
    if (!askpass.ok()) return askpass.status();
    askpass_ = *std::move(askpass);
  }
  absl::StatusOr<FileDescriptor> input = InputOf(attempt.call);
  if (!input.ok()) return input.status();
  absl::StatusOr<FileDescriptor> output = NamelessFile();
  if (!output.ok()) return output.status();
  absl::StatusOr<FileDescriptor> errors = NamelessFile();
  if (!errors.ok()) return errors.status();
  const int error = Spawn(LocalCommand(attempt.call), input->get(), output->get(), errors->get(),
                          attempt.pid, attempt.ended);
  if (error != 0) return absl::UnavailableError("cannot start ssh: " + ErrorText(error));
  attempt.deadline = After(Now(), attempt.call.patience);
  attempt.settings = settings_.size();
  attempt.input = *std::move(input);
  attempt.output = *std::move(output);
  attempt.errors = *std::move(errors);
  return absl::OkStatus();
}

std::vector<std::string> RemoteCalls::LocalCommand(const RemoteCall& call) const {
  std::vector<std::string> words;
  if (CallsSsh(options_)) {
    words = SshFlags(settings_);
    if (!call.jump.empty()) words.insert(words.end(), {"-o", "ProxyJump=" + call.jump});
    words.emplace_back("--");
  }
  words.push_back(call.destination.empty() ? call.host : call.destination);
  words.push_back(RemoteCommand(call.script));
  return SshCommand(options_, absl::StrCat("/proc/", getpid(), "/fd/", askpass_.get()), words);
}

void RemoteCalls::KillLateCalls() {
  for (Attempt& attempt : running_) {
    if (Now() < attempt.deadline) continue;
    attempt.is_late = true;
    kill(-attempt.pid, SIGKILL);
  }
}

// Returns nothing if the call is repeated.
std::optional<RemoteAnswer> RemoteCalls::Finish(Attempt attempt) {
  RemoteAnswer answer{attempt.call.host};
  ReadAnswer(TextOf(attempt.output), answer);
  // After a success, the login to a jump host may serve a shared connection (ControlPersist).
  if (answer.lines.empty()) kill(-attempt.pid, SIGKILL);
  const int code = AwaitExit(attempt.pid);
  if (!answer.lines.empty()) return answer;
  // ssh reads the script only after the login.
  answer.is_reached = lseek(attempt.input.get(), 0, SEEK_CUR) != 0;
  if (attempt.is_late) {
    answer.error = "it did not answer within " + FormatDuration(attempt.call.patience);
    return answer;
  }
  const std::string errors = TextOf(attempt.errors);
  std::erase_if(settings_, [&errors](const auto& each) { return IsUnknownSetting(each, errors); });
  if (!answer.is_reached && settings_.size() < attempt.settings) {
    waiting_.push_front({std::move(attempt.call), attempt.is_last});
    return std::nullopt;
  }
  if (!answer.is_reached && IsCutOff(errors) && !attempt.is_last) {
    waiting_.push_back({std::move(attempt.call), true});
    return std::nullopt;
  }
  const std::string& destination = attempt.call.destination;
  answer.error = ExplainSshError(destination.empty() ? answer.host : destination, code, errors);
  return answer;
}

}  // namespace fanmill::fleet
