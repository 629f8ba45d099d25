// scontrol shows jobs, settings and host names, and releases held jobs.
#include <algorithm>
#include <climits>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/submit/job_id.h"
#include "lib/client/value_reader.h"
#include "lib/core/printable.h"
#include "slurm/base/host_names.h"
#include "slurm/query/cells.h"
#include "slurm/query/commands.h"
#include "slurm/query/selection.h"

namespace fanmill::slurm {
namespace {

// A script runs from a copy, and finds its own folder through these lines. Only the spec has them.
absl::StatusOr<Words> PathLines(client::Cluster& cluster, const Job& job) {
  const absl::StatusOr<pb::Spec> spec = client::ValueReader(cluster, job.record.batch()).ReadSpec();
  if (absl::IsUnavailable(spec.status())) return spec.status();
  if (!spec.ok() || spec->cwd().empty()) return Words();  // A private spec has no paths. R296
  std::string script = "(null)";
  for (const std::string& entry : spec->env()) {
    if (entry.starts_with("FANMILL_SLURM_SCRIPT=")) script = entry.substr(entry.find('=') + 1);
  }
  return Words{"Command=" + Printable(script, PATH_MAX),
               "WorkDir=" + Printable(spec->cwd(), PATH_MAX)};
}

std::string JobText(Row row, const Words& paths, bool is_one_line) {
  const std::string array = row.job->IsArray() ? absl::StrCat(" ArrayJobId=", row.job->id,
                                                              " ArrayTaskId=", row.element->index)
                                               : "";
  const uint32_t attempt = row.element->attempt;
  const std::string restarts = attempt == 0 ? "" : absl::StrCat("Restarts=", attempt - 1, " ");
  Words lines = {
      absl::StrCat("JobId=", row.RawId(), array, " JobName=", row.Name()),
      absl::StrCat("JobState=", row.State(), " Reason=", row.Reason()),
      absl::StrCat(restarts, "BatchFlag=1 ExitCode=", row.ExitCode()),
      absl::StrCat("RunTime=", SpanText(row.element->elapsed, false),
                   " TimeLimit=", row.Limit(false)),
      absl::StrCat("SubmitTime=", row.Submitted()),
      absl::StrCat("StartTime=", row.Start("Unknown"), " EndTime=", row.End()),
      absl::StrCat("Partition=", kPartition),
      absl::StrCat("NodeList=", row.Host("(null)")),
      absl::StrCat("NumNodes=1 NumCPUs=", row.Cpus()),
  };
  lines.insert(lines.end(), paths.begin(), paths.end());
  return absl::StrJoin(lines, is_one_line ? " " : "\n   ") + (is_one_line ? "\n" : "\n\n");
}

absl::Status ShowJobs(const Call& call, const Words& lists) {
  const absl::StatusOr<std::vector<JobName>> ids = ParseJobNames(lists);
  if (!ids.ok()) return ids.status();
  const auto cluster = cli::Connect(call.cluster);
  if (!cluster.ok()) return cluster.status();
  Selection selection;
  selection.ids = *ids;
  selection.wants_runs = true;
  if (ids->empty()) selection.ended_within = kMinJobAge;
  const absl::StatusOr<std::vector<Job>> jobs = ReadJobs(**cluster, selection);
  if (!jobs.ok()) return jobs.status();
  if (jobs->empty() && !ids->empty()) return UnknownJob(ids->front().id);
  const absl::StatusOr<Words> paths =
      jobs->size() == 1 ? PathLines(**cluster, jobs->front()) : Words();
  if (!paths.ok()) return paths.status();
  std::string text = jobs->empty() ? "No jobs in the system\n" : "";
  for (const Row row : RowsOf(*jobs)) text += JobText(row, *paths, call.options.Has("oneliner"));
  return PrintAnswer(text);
}

// Some engines derive the pause between their queries from the time slice.
absl::Status ShowConfig() {
  std::string text = absl::StrCat("ClusterName             = ", kPartition, "\n");
  absl::StrAppend(&text, "MaxArraySize            = ", kArraySizeMax, "\n");
  absl::StrAppend(&text, "MinJobAge               = ", kMinJobAge / Seconds(1), " sec\n");
  return PrintAnswer(text + "SchedulerTimeSlice      = 1 sec\n");
}

absl::Status ShowHostNames(Words lists) {
  const char* const own = std::getenv("SLURM_NODELIST");
  if (lists.empty() && own != nullptr) lists.emplace_back(own);
  if (lists.empty()) {
    return absl::InvalidArgumentError(
        "show hostnames needs a list of hosts outside a job, such as node[1-3]");
  }
  const absl::StatusOr<Words> hosts = HostNamesIn(absl::StrJoin(lists, ","));
  if (!hosts.ok()) return hosts.status();
  std::string text;
  for (const std::string& host : *hosts) absl::StrAppend(&text, host, "\n");
  return PrintAnswer(text);
}

absl::Status ReleaseJobs(const Call& call, const Words& lists) {
  const absl::StatusOr<std::vector<JobName>> ids = ParseJobNames(lists);
  if (!ids.ok()) return ids.status();
  if (ids->empty()) return absl::InvalidArgumentError("release needs the id of a held job");
  const auto cluster = cli::Connect(call.cluster);
  if (!cluster.ok()) return cluster.status();
  Selection selection;
  selection.ids = *ids;
  const absl::StatusOr<std::vector<Job>> jobs = ReadJobs(**cluster, selection);
  if (!jobs.ok()) return jobs.status();
  if (!std::ranges::all_of(*jobs, &Job::is_whole)) {
    return Refusal("release does not support single elements; pass the id of the whole array");
  }
  for (const Job& job : *jobs) {
    if (job.record.wait_kind() != pb::WAIT_HELD) continue;
    if (absl::Status started = (*cluster)->Start(job.record.batch()); !started.ok()) return started;
  }
  for (const JobName& name : *ids) {
    if (!std::ranges::binary_search(*jobs, name.id, {}, &Job::id)) return UnknownJob(name.id);
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status Scontrol(const Call& call) {
  const Words& words = call.options.operands();
  if (!words.empty() && IsWord(words[0], "release", 3))
    return ReleaseJobs(call, {words.begin() + 1, words.end()});
  if (!words.empty() && words[0] == "requeue")
    return Refusal("requeue works only inside a job, and for its own id; submit the job again");
  if (words.size() >= 2 && IsWord(words[0], "show", 3)) {
    Words values(words.begin() + 2, words.end());
    const size_t equals = words[1].find('=');
    if (equals != std::string::npos) values.push_back(words[1].substr(equals + 1));
    const std::string entity = words[1].substr(0, equals);
    if (IsWord(entity, "jobs", 1) || IsWord(entity, "jobid", 1)) return ShowJobs(call, values);
    if (IsWord(entity, "config", 1)) return ShowConfig();
    if (IsWord(entity, "hostnames", 5)) return ShowHostNames(std::move(values));
  }
  return UnknownVerb(words, "show job, show config, show hostnames, release or requeue");
}

}  // namespace fanmill::slurm
