#include "fleet/hosts/remote.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "fleet/hosts/ssh_error.h"
#include "lib/command/shell_quote.h"
#include "lib/core/duration_text.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

constexpr char kMark[] = "@fanmill ";
constexpr char kProgressMark[] = "@fanmill-progress\n";
constexpr char kTextMark[] = "\n@fanmill text\n";

// These override what ssh_config(5) may set for interactive logins.
constexpr const char* kScriptSettings[] = {"ClearAllForwardings=yes", "RemoteCommand=none",
                                           "SessionType=default", "StdinNull=no",
                                           "ForkAfterAuthentication=no"};

// Every login shell reads this line alike, also tcsh and fish. The script comes through stdin: dd
// takes exactly its bytes, and leaves the rest to the script.
std::string RemoteCommand(const std::string& script) {
  return absl::StrCat("sh -c 'eval \"$(dd bs=1 count=", script.size(), " 2>/dev/null)\"'");
}

// BatchMode does not reach the ssh that logs in to a jump host. That ssh passes its question to
// this script, which ends it: without an answer, it would try an empty password. "none" marks a
// notice, such as the request to touch a security key.
FileDescriptor AskpassFile() {
  return FileInMemory(absl::StrCat("#!/bin/sh\n[ \"$SSH_ASKPASS_PROMPT\" != none ] || exit 0\n",
                                   "printf '%s%s\\n' '", kSshQuestion,
                                   "' \"$1\" >&2\nkill -9 $PPID\n"));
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

// Below the level INFO, OpenSSH 10 omits the line by which ExplainSshError knows a jump host's
// error.
std::vector<std::string> SshFlags(const std::vector<std::string>& settings) {
  std::vector<std::string> flags = {"-T", "-x"};
  for (const char* const setting : {"BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=5",
                                    "PermitLocalCommand=no", "LogLevel=INFO"}) {
    flags.insert(flags.end(), {"-o", setting});
  }
  for (const std::string& setting : settings) flags.insert(flags.end(), {"-o", setting});
  return flags;
}

absl::Status CheckSsh(const SshOptions& options) {
  const std::string look = absl::StrCat(EnterDirectory(options), "set -- ", options.command,
                                        "\ncommand -v \"$1\" || exit 1");
  const auto found = RunProgram({{"/bin/sh", "-c", look}}, kLoginPatience);
  if (!found.ok()) return found.status();
  if (found->code == 0) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("cannot run '", options.command,
                   "' on this machine; install ssh (Debian: openssh-client), or name another "
                   "command with --ssh"));
}

std::string DirectTarget(const SshOptions& options, const std::string& host) {
  if (!CallsSsh(options)) return "";
  const auto config =
      RunProgram({SshCommand(options, "false", {"-G", "--", host})}, kLoginPatience);
  if (!config.ok() || config->code != 0) return "";
  std::string target;
  const std::vector<std::string> lines = absl::StrSplit(config->output, '\n');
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
  for (const Attempt& attempt : running_) attempt.ssh->SignalGroup(SIGTERM);
  for (const Attempt& attempt : running_) attempt.ssh->Wait();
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
  for (const Attempt& attempt : running_) ends.push_back({attempt.ssh->ended(), POLLIN, 0});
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
  if (askpass_.get() < 0) askpass_ = AskpassFile();
  if (askpass_.get() < 0) return absl::UnavailableError("cannot start ssh: " + ErrorText(errno));
  const RemoteCall& call = attempt.call;
  absl::StatusOr<Subprocess> ssh =
      Subprocess::Start({LocalCommand(call), call.script + call.input, call.archive});
  if (!ssh.ok()) return ssh.status();
  attempt.ssh = *std::move(ssh);
  attempt.deadline = After(Now(), call.patience);
  attempt.settings = settings_.size();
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

// Only the host knows the progress of a copy, because ssh reads megabytes ahead.
void RemoteCalls::KillLateCalls() {
  for (Attempt& attempt : running_) {
    const size_t progress = attempt.ssh->Output().rfind(kProgressMark);
    if (std::exchange(attempt.progress, progress) != progress) {
      attempt.deadline = After(Now(), attempt.call.patience);
    } else if (Now() >= attempt.deadline) {
      attempt.is_late = true;
      attempt.ssh->SignalGroup(SIGKILL);
    }
  }
}

// Returns nothing if the call is repeated.
std::optional<RemoteAnswer> RemoteCalls::Finish(Attempt attempt) {
  RemoteAnswer answer{attempt.call.host};
  ReadAnswer(attempt.ssh->Output(), answer);
  // After a success, the login to a jump host may serve a shared connection (ControlPersist).
  if (answer.lines.empty()) attempt.ssh->SignalGroup(SIGKILL);
  const int code = attempt.ssh->Wait();
  if (!answer.lines.empty()) return answer;
  // ssh reads the script only after the login.
  answer.is_reached = attempt.ssh->HasReadInput();
  if (attempt.is_late) {
    const std::string time = FormatDuration(attempt.call.patience);
    answer.error = attempt.progress == std::string::npos
                       ? "it did not answer within " + time
                       : absl::StrCat("the copy of the program made no progress for ", time,
                                      "; check the network and the host's disk");
    return answer;
  }
  const std::string errors = attempt.ssh->Errors();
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
  answer.is_refused = IsRefusedLogin(errors);
  return answer;
}

}  // namespace fanmill::fleet
