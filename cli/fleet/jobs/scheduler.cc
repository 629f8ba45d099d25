#include "cli/fleet/jobs/scheduler.h"

#include <unistd.h>

#include <algorithm>
#include <map>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "cli/fleet/jobs/slurm_options.h"
#include "lib/core/printable.h"
#include "lib/net/address.h"
#include "lib/net/own_cluster.h"
#include "lib/os/subprocess.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kErrorBytesMax = 340;
constexpr size_t kErrorLinesMax = 4;  // remarks on the configuration come before the error
constexpr Duration kSlurmCommandTimeMax = Seconds(60);
constexpr uint32_t kSingleJobsAtOnceMax = 10;  // each one is a message to Slurm
constexpr size_t kNodesResolvedMax = 8;        // a name that is unknown may take seconds

std::vector<std::string> LinesOf(const std::string& text) {
  return absl::StrSplit(text, '\n', absl::SkipWhitespace());
}

// "sbatch: error: invalid partition specified: x" without the names of program and level.
std::string ErrorIn(const std::string& output) {
  std::vector<std::string> lines = LinesOf(output);
  if (lines.size() > kErrorLinesMax) lines.erase(lines.begin(), lines.end() - kErrorLinesMax);
  for (std::string& line : lines) {
    for (const char* prefix : {"sbatch: ", "squeue: ", "scancel: ", "sinfo: ", "error: "}) {
      if (line.starts_with(prefix)) line.erase(0, std::string_view(prefix).size());
    }
  }
  while (lines.size() > 1 && absl::StrJoin(lines, "; ").size() > kErrorBytesMax) {
    lines.erase(lines.begin());
  }
  return Printable(absl::StrJoin(lines, "; "), kErrorBytesMax);
}

// With numbers instead of names, no user database is asked.
std::string OwnUser() { return absl::StrCat("--user=", geteuid()); }

}  // namespace

absl::Status Slurm::Check(const SlurmJobs& jobs) const {
  Words command = {"sbatch", "--test-only", "--nodes=1"};
  command.insert(command.end(), jobs.options.begin(), jobs.options.end());
  return Run(command, jobs.script).status();
}

absl::StatusOr<std::vector<std::string>> Slurm::Submit(const SlurmJobs& jobs,
                                                       uint32_t count) const {
  Words ids;
  const absl::StatusOr<std::string> array = Sbatch(jobs, count);
  if (array.ok()) {
    for (uint32_t task = 1; task <= count; ++task) ids.push_back(absl::StrCat(*array, "_", task));
    return ids;
  }
  // MaxArraySize is 0, or below the count.
  if (!absl::StrContains(array.status().message(), "Invalid job array")) return array.status();
  while (ids.size() < std::min(count, kSingleJobsAtOnceMax)) {
    const absl::StatusOr<std::string> job = Sbatch(jobs, 0);
    if (!job.ok()) return job.status();
    ids.push_back(*job);
  }
  return ids;
}

// Our options stand at both ends, because an earlier version may have recorded any words. The last
// options win over the user's. If a word is no option, sbatch reads only what is in front of it.
absl::StatusOr<std::string> Slurm::Sbatch(const SlurmJobs& jobs, uint32_t array_size) const {
  const std::string folder = absl::StrReplaceAll(jobs.log_folder, {{"%", "%%"}});
  Words own = {"--parsable", "--nodes=1", "--job-name=" + job_name_,
               absl::StrCat("--output=", folder, array_size > 0 ? "/%A_%a.log" : "/%j.log")};
  if (array_size > 0) own.push_back(absl::StrCat("--array=1-", array_size));
  Words command = {"sbatch"};
  for (const Words& words : {own, jobs.options, own}) {
    command.insert(command.end(), words.begin(), words.end());
  }
  const absl::StatusOr<Words> lines = Run(command, jobs.script);
  if (!lines.ok()) return lines.status();
  for (const std::string& line : *lines) {  // a site's wrapper may print more than "ID[;CLUSTER]"
    std::string id = line.substr(0, line.find(';'));
    if (!id.empty() && id.find_first_not_of("0123456789") == std::string::npos) return id;
  }
  return absl::UnavailableError("sbatch printed no job id");
}

// Without --all, squeue omits the jobs in hidden partitions.
absl::StatusOr<std::vector<Job>> Slurm::Queue() const {
  const absl::StatusOr<Words> lines =
      Run({"squeue", "--noheader", "--all", "--array", "--states=all", "--name=" + job_name_,
           OwnUser(), "--format=%i|%T|%N|%r\t%k"});
  if (!lines.ok()) return lines.status();
  std::vector<Job> jobs;
  for (const std::string& line : *lines) {
    const size_t tab = std::min(line.find('\t'), line.size());
    const Words fields = absl::StrSplit(line.substr(0, tab), absl::MaxSplits('|', 3));
    if (fields.size() != 4) continue;  // "CLUSTER: NAME"
    jobs.push_back({fields[0], fields[1], fields[2], fields[3] == "None" ? "" : fields[3],
                    JobShape::InComment(line.substr(tab))});
  }
  return jobs;
}

absl::Status Slurm::Cancel(const Words& jobs) const {
  return jobs.empty() ? absl::OkStatus() : Scancel(jobs, false);
}

absl::Status Slurm::CancelWaiting(const Words& jobs) const {
  return jobs.empty() ? absl::OkStatus() : Scancel(jobs, true);
}

absl::Status Slurm::CancelAllWaiting() const { return Scancel({}, true); }

absl::Status Slurm::CancelAll() const { return Scancel({}, false); }

// One id for each array, "1234_[1,2]": scancel sends a message for each id.
absl::Status Slurm::Scancel(const Words& jobs, bool only_waiting) const {
  Words command = {"scancel", "--name=" + job_name_, OwnUser()};
  if (only_waiting) command.emplace_back("--state=PENDING");
  std::map<std::string, Words> tasks;  // by array
  for (const std::string& job : jobs) {
    const size_t end = job.find('_');
    if (end == std::string::npos) {
      command.push_back(job);
    } else {
      tasks[job.substr(0, end)].push_back(job.substr(end + 1));
    }
  }
  for (const auto& [array, numbers] : tasks) {
    command.push_back(absl::StrCat(array, "_[", absl::StrJoin(numbers, ","), "]"));
  }
  return Run(command).status();
}

// This machine may be a node too, and /etc/hosts may map its name to a loopback address. Its own
// addresses count only if there is no other node.
absl::StatusOr<std::string> Slurm::AddressSeenByNodes() const {
  absl::StatusOr<Words> nodes = Run({"sinfo", "--noheader", "--all", "--format=%o"});
  if (!nodes.ok()) return nodes.status();
  std::erase_if(*nodes, [](const std::string& line) { return line.starts_with("CLUSTER: "); });
  if (nodes->empty()) return absl::UnavailableError("sinfo lists no nodes");
  nodes->resize(std::min(nodes->size(), kNodesResolvedMax));
  absl::Status failure;
  std::string own;
  for (const std::string& node : *nodes) {
    const absl::StatusOr<std::string> host =
        ResolveHost(std::string(absl::StripAsciiWhitespace(node)));
    const Address address{host.value_or(""), kControlPort, ""};
    absl::StatusOr<std::string> seen = host.ok() ? OwnHostTowards(address) : host;
    failure.Update(seen.status());
    if (!seen.ok()) continue;
    if (!IsLocal(address) && *seen != *host) return seen;
    if (own.empty() || !IsLocal(address)) own = *seen;
  }
  if (failure.ok()) return own;
  return absl::UnavailableError(
      absl::StrCat("could not determine the address of this machine that Slurm's nodes see (",
                   failure.message(), "); pass it with --address HOST"));
}

absl::StatusOr<Slurm::Words> Slurm::Run(const Words& command, const std::string& input) const {
  ProgramCall call{command, input};
  std::erase_if(call.variables, [](const std::string& variable) {
    return IsWithheldFromSlurm(variable.substr(0, variable.find('=')));
  });
  call.variables.insert(call.variables.end(), variables_.begin(), variables_.end());
  // sbatch fails in a directory that was deleted.
  const auto found = std::ranges::find_if(
      directories_, [](const std::string& path) { return access(path.c_str(), X_OK) == 0; });
  call.directory = found == directories_.end() ? "/" : *found;
  const absl::StatusOr<ProgramResult> result = RunProgram(call, kSlurmCommandTimeMax);
  if (!result.ok()) return result.status();
  if (result->code == 0) return LinesOf(result->output);
  if (result->code == kExitNotInPath) {
    return absl::UnavailableError(absl::StrCat(
        "cannot find Slurm's command ", command[0],
        "; run Fanmill on a login node of the Slurm cluster, or add the command to PATH"));
  }
  return absl::FailedPreconditionError(
      absl::StrCat(command[0], " failed: ", ErrorIn(result->output + "\n" + result->errors)));
}

}  // namespace fanmill::fleet
