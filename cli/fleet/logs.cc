// This command does not open the cluster's record, so it works while `fanmill up` or `down` waits.
#include "cli/fleet/logs.h"

#include <unistd.h>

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
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/hosts/host_workers.h"
#include "fleet/jobs/job_report.h"
#include "fleet/jobs/scheduler.h"
#include "fleet/record/cluster_record.h"
#include "lib/core/printable.h"
#include "lib/net/restored.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr size_t kLogBytesAtOnce = 1 << 16;

// Returns the jobs that have started. Their logs may exist only in the scheduler.
std::set<std::string> StartedJobs(const std::string& state, const fleet::JobPlan& plan) {
  const auto report = fleet::ReportIn(state, plan);
  std::set<std::string> jobs;
  for (const fleet::ReportedJob& job : report.jobs) {
    if (job.state != "waiting" && job.state != "failed") jobs.insert(job.id);
  }
  return jobs;
}

// Returns the file with the log of a job, or "". `name` is its id, or the name of its worker.
std::string JobLogFile(const std::string& state, const std::string& name) {
  const std::optional<fleet::JobPlan> plan = fleet::RecordedJobs(state);
  const bool has_prefix = name.starts_with("slurm-") || name.starts_with("job-");
  for (const std::string& job : {name, has_prefix ? name.substr(name.find('-') + 1) : ""}) {
    if (!fleet::IsJobId(job)) continue;
    // The job folder exists from the first job until `fanmill down`.
    std::string file = plan.has_value() && access(plan->JobFolder().c_str(), F_OK) == 0
                           ? fleet::Scheduler(*plan).FetchLog(job, state + "/log")
                           : absl::StrCat(state, "/log/job-", job, ".log");
    if (access(file.c_str(), F_OK) == 0) return file;
  }
  return "";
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
  if (const std::optional<fleet::JobPlan> plan = fleet::RecordedJobs(state)) {
    AddLogNames(plan->JobFolder(), names);
    names.merge(StartedJobs(state, *plan));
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

std::optional<std::string> FindLogFile(const ClusterLog& log, bool of_jobs = true) {
  const std::string own =
      absl::StrCat(log.state, "/log/", fleet::Host{log.name}.FileName(), ".log");
  // The kept log of a job may be older than its current one.
  if (!log.name.starts_with("job-") && access(own.c_str(), F_OK) == 0) return own;
  std::string file = fleet::KeptHostLog(log.state, {log.name});
  if (access(file.c_str(), F_OK) != 0) file = of_jobs ? JobLogFile(log.state, log.name) : "";
  return file.empty() ? std::nullopt : std::optional(file);
}

}  // namespace

// The id of an HTCondor job looks like a task. The task wins, but no task has the number 0.
bool IsKnown(const ClusterLog& log) {
  const std::vector<fleet::Host> hosts = fleet::RecordedReachedHosts(log.state);
  return fleet::FindHost(hosts, log.name) != nullptr ||
         FindLogFile(log, log.name.ends_with(".0")).has_value() ||
         fleet::ReadHostFailures(log.state).contains(log.name);
}

int PrintClusterLog(const ClusterLog& log) {
  if (log.name.empty()) return ListLogs(log.state);
  const std::vector<fleet::Host> hosts = fleet::RecordedReachedHosts(log.state);
  if (const fleet::Host* const host = fleet::FindHost(hosts, log.name)) {
    return IsRestored(log.state) ? Complain(RestoredError(log.state)) : PrintHostLog(log, *host);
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
