// This command does not open the cluster's record, so it works while `fanmill up` or `down` waits.
#include "cli/fleet/logs.h"

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "cli/base/command.h"
#include "cli/base/stdout.h"
#include "cli/fleet/hosts/fleet_hosts.h"
#include "cli/fleet/hosts/host_workers.h"
#include "cli/fleet/jobs/allocation.h"
#include "cli/fleet/jobs/fleet_jobs.h"
#include "cli/fleet/record/cluster_record.h"
#include "lib/core/printable.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr size_t kLogBytesAtOnce = 1 << 16;

// Returns the files that may hold the log with this name, the most recent one first.
std::vector<std::string> LogFilesOf(const std::string& state, const std::string& name) {
  const std::string file = fleet::Host{name}.FileName();
  const std::string job(absl::StripPrefix(file, fleet::WorkerNameOf("")));
  std::vector<std::string> files = {absl::StrCat(state, "/log/", file, ".log"),
                                    fleet::KeptHostLog(state, {name})};
  if (const std::optional<fleet::JobPlan> slurm = RecordedJobs(state)) {
    files.push_back(slurm->LogOf(job));
  }
  files.push_back(absl::StrCat(state, "/log/job-", job, ".log"));
  return files;
}

void AddLogNames(const std::string& folder, std::set<std::string>& names) {
  namespace fs = std::filesystem;
  std::error_code error;
  for (fs::directory_iterator file(folder, error); !error && file != fs::end(file);
       file.increment(error)) {
    if (file->path().extension() != ".log") continue;
    const std::string stem = file->path().stem().string();
    const bool is_kept = stem.starts_with("host-") || stem.starts_with("job-");
    names.insert(is_kept ? stem.substr(stem.find('-') + 1) : stem);
  }
}

int ListLogs(const std::string& state) {
  std::set<std::string> names;
  AddLogNames(state + "/log", names);
  if (const std::optional<fleet::JobPlan> slurm = RecordedJobs(state)) {
    AddLogNames(slurm->JobFolder(), names);
  }
  for (const fleet::Host& host : fleet::RecordedReachedHosts(state)) {
    names.erase(host.FileName());
    names.insert(host.name);
  }
  if (!names.empty()) return PrintOut(absl::StrJoin(names, "\n") + "\n");
  return Complain(absl::UnavailableError(
      absl::StrCat("there are no logs in ", state, "; to start a cluster: fanmill up")));
}

int PrintLogFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string bytes(kLogBytesAtOnce, '\0');
  while (file.read(bytes.data(), kLogBytesAtOnce) || file.gcount() > 0) {
    const int code = PrintOut(bytes.substr(0, static_cast<size_t>(file.gcount())));
    if (code != kExitOk) return code;
  }
  if (file.eof()) return kExitOk;
  return Complain(
      absl::UnavailableError(absl::StrCat("cannot read ", path, ": ", ErrorText(errno))));
}

int PrintHostLog(const ClusterLog& options, const fleet::Host& host) {
  WatchSignals();
  const fleet::SshOptions ssh = SshOf(options.state, options.ssh);
  if (absl::Status usable = fleet::CheckSsh(ssh); !usable.ok()) return Complain(usable);
  const std::string cluster = fleet::RecordedId(options.state);
  const absl::StatusOr<std::string> log = fleet::ReadHostLog(ssh, cluster, host, HooksOfCommand());
  if (!log.ok()) return Complain(log.status());
  if (log->empty()) Say(absl::StrCat("the log on ", host.name, " is empty"));
  return PrintOut(*log);
}

std::optional<std::string> FindLogFile(const ClusterLog& log) {
  for (const std::string& file : LogFilesOf(log.state, log.name)) {
    std::error_code error;
    if (std::filesystem::exists(file, error)) return file;
  }
  return std::nullopt;
}

}  // namespace

bool IsKnown(const ClusterLog& log) {
  const std::vector<fleet::Host> hosts = fleet::RecordedReachedHosts(log.state);
  return fleet::FindHost(hosts, log.name) != nullptr || FindLogFile(log).has_value() ||
         fleet::ReadHostFailures(log.state).contains(log.name);
}

int PrintClusterLog(const ClusterLog& log) {
  if (log.name.empty()) return ListLogs(log.state);
  const std::vector<fleet::Host> hosts = fleet::RecordedReachedHosts(log.state);
  if (const fleet::Host* const host = fleet::FindHost(hosts, log.name)) {
    return PrintHostLog(log, *host);
  }
  if (const std::optional<std::string> file = FindLogFile(log)) return PrintLogFile(*file);
  const std::string name = Printable(log.name, kTypedBytesShown);
  const fleet::HostFailures failures = fleet::ReadHostFailures(log.state);
  if (const auto failure = failures.find(log.name); failure != failures.end()) {
    return Complain(absl::UnavailableError(
        absl::StrCat(name, " has no log, because no worker has started there: ", failure->second)));
  }
  const bool is_number = name.find_first_not_of("0123456789") == std::string::npos;
  return Complain(absl::NotFoundError(absl::StrCat(
      "there is no log of '", name, "'; ",
      is_number ? absl::StrCat("for the output of a task: fanmill logs ", name, ".TASK; ") : "",
      "to list all logs: fanmill logs", StateWords(log.state))));
}

}  // namespace fanmill::cli
