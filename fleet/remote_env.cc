#include "fleet/remote_env.h"

#include <fcntl.h>
#include <sys/file.h>

#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/hosts/host_call.h"
#include "fleet/jobs/scheduler.h"
#include "fleet/record/record_file.h"
#include "lib/flags/checks.h"
#include "lib/os/variables_file.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

absl::StatusOr<std::string> ValidRemoteEnv(const std::string& file) {
  const absl::StatusOr<std::string> text = ReadVariablesText(file);
  const absl::Status valid = text.ok() ? ParseVariables(*text, file).status() : text.status();
  if (!valid.ok()) return valid;
  // An empty text would delete the copies, and a running rclone would then keep its variables.
  return text->empty() ? "\n" : *text;
}

// Links stay in the path, because a tool that renews secrets may replace them.
std::string CheckRemoteEnv(std::string& file) {
  std::error_code error;
  if (file.find('=') != std::string::npos && !std::filesystem::exists(file, error)) {
    return "there is no such file; write NAME=VALUE into a file, and pass its path";
  }
  const std::string full = std::filesystem::absolute(file, error);
  if (file == "-" || full == "/dev/stdin" || full.starts_with("/dev/fd/") ||
      full.starts_with("/proc/") || full.find('\n') != std::string::npos) {
    return "the file is read again later; pass a regular file without a line break in its path";
  }
  return std::string(ValidRemoteEnv(std::exchange(file, full)).status().message());
}

bool RenewOnHosts(const fleet::ClusterRecord& record, const fleet::SshOptions& ssh,
                  const std::vector<fleet::Host>& visited, const std::string& text) {
  const std::string cluster = fleet::RecordedId(record.state());
  fleet::RemoteCalls calls(ssh);
  for (const fleet::Host& host : record.reached_hosts()) {
    if (fleet::FindHost(record.hosts(), host.name) == nullptr) continue;  // It may be a relay.
    if (fleet::FindHost(visited, host.name) != nullptr) continue;
    fleet::RemoteCall call =
        fleet::CallOf(cluster, host, "renew", {{"env_bytes", absl::StrCat(text.size())}});
    call.input = text;
    calls.Add(std::move(call));
  }
  bool is_renewed = true;
  while (!calls.Done() && SignalSeen() == 0) {
    const std::optional<fleet::RemoteAnswer> answer = calls.Next(fleet::kAnswerWait);
    if (!answer.has_value()) continue;
    if (const fleet::HostAnswer got(*answer); got.failed()) {
      Say(absl::StrCat(answer->host, ": ", got.rest));
      is_renewed = false;
    }
  }
  return is_renewed;
}

absl::Status RenewForJobs(const std::string& state) {
  const std::optional<fleet::JobPlan> plan = fleet::RecordedJobs(state);
  if (!plan.has_value()) return absl::OkStatus();
  if (absl::Status shared = ShareRemoteEnv(state, *plan); !shared.ok()) return shared;
  return fleet::Scheduler(*plan, [] { return SignalSeen() != 0; }).Renew();
}

}  // namespace

Option* AddRemoteEnvOption(CommandSpec& app, std::string& file) {
  return app
      .AddOption("--remote-env", file,
                 "give the NAME=VALUE lines of this file, such as the keys of an object store, to "
                 "the rclone of each worker, but not to tasks")
      ->Check(NotEmpty)
      ->Check(CheckRemoteEnv)
      ->ValueName("FILE");
}

absl::Status RecordRemoteEnv(const std::string& folder, const std::string& file) {
  if (RecordedRemoteEnv(folder) == file) return absl::OkStatus();
  const std::string path = folder + kVariablesPathFile;
  return file.empty() ? fleet::WriteRecordLines(path, {}) : ReplaceFile(path, file + "\n");
}

std::string RecordedRemoteEnv(const std::string& folder) {
  return fleet::FirstRecordLine(folder + kVariablesPathFile);
}

absl::Status ShareRemoteEnv(const std::string& state, const fleet::JobPlan& plan) {
  if (absl::Status own = fleet::MakeSharedDirectory(plan.JobFolder()); !own.ok()) return own;
  // The allocator and `fanmill up` may both be here.
  const FileDescriptor lock(open(plan.JobFolder().c_str(), O_RDONLY | O_CLOEXEC));
  flock(lock.get(), LOCK_EX);
  return RecordRemoteEnv(plan.JobFolder(), RecordedRemoteEnv(state));
}

std::optional<std::string> RemoteEnvForHosts(const std::string& state) {
  const std::string file = RecordedRemoteEnv(state);
  if (file.empty()) return "";
  const absl::StatusOr<std::string> text = ValidRemoteEnv(file);
  if (text.ok()) return *text;
  Say(absl::StrCat("the hosts get no new copy of --remote-env: ", text.status().message()));
  return std::nullopt;
}

int RenewRemoteEnv(const fleet::ClusterRecord& record, const fleet::SshOptions& ssh,
                   const std::vector<fleet::Host>& visited) {
  const std::string file = RecordedRemoteEnv(record.state());
  if (file.empty()) return kExitOk;
  const std::string up = "fanmill up" + StateWords(record.state());
  const absl::StatusOr<std::string> text = ValidRemoteEnv(file);
  if (!text.ok()) {  // Batches without remote folders still work.
    Say(absl::StrCat("the remembered --remote-env is unusable: ", text.status().message(),
                     ". To name another file: ", up, " --remote-env FILE"));
    return kExitOk;
  }
  const bool is_on_hosts = RenewOnHosts(record, ssh, visited, *text);
  const absl::Status jobs = RenewForJobs(record.state());
  if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
  if (!jobs.ok()) Complain(jobs);
  if (is_on_hosts && jobs.ok()) return kExitOk;
  Say(absl::StrCat("some workers did not get ", file, "; to try again: ", up));
  return kExitNoReceipt;
}

}  // namespace fanmill::cli
