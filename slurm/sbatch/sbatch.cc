#include "slurm/sbatch/sbatch.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "batch/output/follow.h"
#include "batch/submit/ready_offers.h"
#include "batch/submit/submission.h"
#include "fleet/jobs/demand.h"
#include "fleet/jobs/jobs_view.h"
#include "fleet/jobs/search_path.h"
#include "fleet/outlast_outage.h"
#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/client/directory_writer.h"
#include "lib/command/values.h"
#include "lib/core/gpu_names.h"
#include "lib/core/printable.h"
#include "lib/core/status_macros.h"
#include "lib/core/suits.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/variables_file.h"
#include "lib/terminal/stdout.h"
#include "slurm/base/notice_detour.h"
#include "slurm/query/jobs.h"
#include "slurm/sbatch/dependencies.h"
#include "slurm/sbatch/directives.h"
#include "slurm/sbatch/job_files.h"
#include "slurm/sbatch/variables.h"

namespace fanmill::slurm {
namespace {

constexpr int kExitOutOfMemory = 253;  // as in Slurm

// Slurm also searches PATH.
std::string FindScript(const std::string& name) {
  if (name.find('/') != std::string::npos || access(name.c_str(), F_OK) == 0) return name;
  for (const absl::string_view folder : absl::StrSplit(OwnVariable("PATH"), ':')) {
    std::string path = absl::StrCat(folder, "/", name);
    if (access(path.c_str(), R_OK) == 0) return path;
  }
  return name;
}

absl::StatusOr<Script> ReadScript(const Options& typed) {
  const Words& operands = typed.operands();
  if (const std::optional<std::string> command = typed.Last("wrap")) {
    if (!operands.empty())
      return absl::InvalidArgumentError(
          "--wrap takes no further arguments; put the whole command in quotes");
    return Script{"wrap", absl::StrCat("#!/bin/sh\n# sbatch --wrap has written this script.\n\n",
                                       *command, "\n")};
  }
  const std::string path = operands.empty() ? "stdin" : FindScript(operands[0]);
  Script script{operands.empty() ? "sbatch" : path.substr(path.rfind('/') + 1), ""};
  std::error_code error;
  if (!operands.empty()) script.path = std::filesystem::absolute(path, error);
  const FileDescriptor file(operands.empty() ? dup(STDIN_FILENO)
                                             : open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::optional<std::string> text =
      file.get() < 0 ? std::nullopt : ReadToEnd(file.get(), kScriptBytesMax);
  if (!text.has_value()) {
    return absl::InvalidArgumentError(
        absl::StrCat("cannot read the script ", path, ": ", ErrorText(errno)));
  }
  script.text = *std::move(text);
  return script;
}

// Returns the fewest slots and GPUs among the ready workers that suit the job.
absl::StatusOr<WorkerSize> SmallestWorker(client::Cluster& cluster, const pb::Spec& spec) {
  const absl::StatusOr<pb::CommandReply> status = cluster.BriefStatus();
  if (!status.ok()) return status.status();
  Needs needs = NeedsOf(spec);
  needs.handler.clear();  // A status lacks the handlers.
  needs.revision = 0;     // The successor of an old worker has its size.
  std::optional<WorkerSize> least;
  for (const pb::Member& member : status->members()) {
    Offer offer = OfferOf(member);
    if (!client::IsReadyWorker(member) || !Suits(offer, needs)) continue;
    const WorkerSize size = {member.slots(), offer.amounts.items[kGpuResource]};
    least = {std::min(least.value_or(size).cpus, size.cpus),
             std::min(least.value_or(size).gpus, size.gpus)};
  }
  return least.value_or(WorkerSize());
}

// Completes the spec, and returns the files.
absl::StatusOr<Parcel> Prepare(client::Cluster& cluster, const Call& call, Request& job) {
  absl::Status status = cluster.ConnectServers();
  cluster.SetPatience(kQueryPatience);
  if (!status.ok()) return status;
  if (IsExclusive(job.options)) {
    const absl::StatusOr<WorkerSize> size = SmallestWorker(cluster, job.spec);
    absl::StatusOr<Request> wider =
        size.ok() ? ReadRequest(call.options, job.script, *size) : size.status();
    if (!wider.ok()) return wider.status();
    job = *std::move(wider);
  }
  job.spec.mutable_job()->set_has_short_ids(true);
  const Variables variables = AddVariables(cluster, job);
  status = AddDependencies(cluster, job);
  if (!status.ok()) return status;
  return PackJob(job, variables, call.cluster);
}

JobIds IdsIn(client::Cluster& cluster) { return JobIds(cluster.connection().self().cluster); }

// The values of a task are the arguments of job/start.sh.
absl::Status AddElements(client::BatchWriter& writer, const Array& array) {
  const JobIds ids = IdsIn(writer.cluster());
  const uint32_t id = ids.IdOf(writer.batch());
  const auto add = [&](uint32_t index, uint32_t own_id) {
    std::string payload;
    for (const uint32_t value : {index, id, own_id}) PackValue(absl::StrCat(value), payload);
    return writer.Add(payload);
  };
  if (array.indexes.empty()) return add(0, id);
  for (const uint32_t index : array.indexes) {
    RETURN_IF_ERROR(
        add(index, ids.ElementId(writer.batch(), index, array.indexes.back(), /*is_short=*/true)));
  }
  return absl::OkStatus();
}

// The OptionName for notices and hints.
std::string NameInSbatch(const std::string& option) {
  if (option == "--memory") return "--mem";
  if (option == "--cpus") return "--cpus-per-task";
  return option == "--timeout" ? "--time" : "";
}

// The controller would name only the resources that the present workers lack.
std::string WhyTooLongForFleet(const Call& call, const Request& job) {
  const Duration limit = Seconds(int64_t{60} * job.spec.job().limit_minutes());
  if (limit == Duration{0}) return "";
  const std::optional<fleet::JobPlan> plan = cli::JobPlanOf(call.cluster.controller);
  if (!plan.has_value() || plan->job_time == Duration{0}) return "";
  const Duration usable = plan->job_time - fleet::kJobOverhead;
  if (limit <= usable) return "";
  return absl::StrCat(
      "no worker is requested for this job, because its time limit is too long; use at most -t ",
      usable / Seconds(60), ", or run ", plan->kind.Up(), " again with a longer --time");
}

void PrintWhyNoWorkerSuits(client::Cluster& cluster, const pb::Spec& spec) {
  const absl::StatusOr<pb::CommandReply> status = cluster.BriefStatus();
  if (!status.ok()) return;
  pb::BatchProgress batch;
  *batch.mutable_needs() = spec.needs();
  cli::SayWaiting(0, cli::ReadyOffers(*status).WhyNoneSuits(batch));
}

absl::Status PrintJobId(const Options& options, uint32_t id) {
  if (options.Has("quiet")) return absl::OkStatus();
  return cli::WriteAndFlushStdout(
      absl::StrCat(options.Has("parsable") ? "" : "Submitted batch job ", id, "\n"));
}

int ExitCodeOf(const Element& element) {
  if (element.state == JobState::kCompleted) return 0;
  return element.state == JobState::kOutOfMemory ? kExitOutOfMemory
                                                 : std::max(element.exit_code, 1);
}

// Returns the highest exit code among the elements.
absl::StatusOr<int> AwaitJob(client::Cluster& cluster, uint32_t batch) {
  const client::WaitObserver observer{
      .on_still = [](const pb::BatchProgress&) {},
      .on_outage = [](const char* server,
                      bool is_silent) { cli::Say(client::OutageText(server, is_silent)); }};
  const auto ended = client::AwaitEnd(cluster, batch, observer, [] { return false; });
  const absl::StatusOr<Job> job =
      ended.ok() ? ReadJob(cluster, IdsIn(cluster).IdOf(batch)) : ended.status();
  if (!job.ok()) return job.status();
  int code = 0;
  for (const Element& element : job->elements) code = std::max(code, ExitCodeOf(element));
  return code;
}

void PrintHints(cli::Submission& job) {
  cli::Output unprinted;
  const auto followed =
      cli::FollowResults(job.cluster(), job.batch(), unprinted,
                         {.only_failed = true, .spec = &job.spec(), .name_of = NameInSbatch});
  if (!followed.ok()) return;
  for (const Problem& hint : followed->hints) cli::Say(hint.text);
}

}  // namespace

absl::StatusOr<int> Sbatch(const Call& call) {
  // A job has its own commands of Slurm, so no host must compare them with those of the caller.
  if (const char* path = std::getenv("PATH")) SetOwnVariable("PATH=" + fleet::WithoutAsSlurm(path));
  const absl::StatusOr<Script> script = ReadScript(call.options);
  absl::StatusOr<Request> job = script.ok() ? ReadRequest(call.options, *script) : script.status();
  if (!job.ok()) return job.status();
  // The process ends next, so it does not wait for the threads of its sockets.
  static cli::Submission& submission = *new cli::Submission;
  RETURN_IF_ERROR(submission.Connect(call.cluster, cli::OutlastOutages));
  client::Cluster& cluster = submission.cluster();
  absl::StatusOr<Parcel> files = Prepare(cluster, call, *job);
  if (!files.ok()) return files.status();
  std::optional<NoticeDetour> detour(call.is_captured);
  for (const std::string& notice : job->notices) cli::Say(notice);
  const std::string too_long = WhyTooLongForFleet(call, *job);
  if (!too_long.empty()) cli::Say(too_long);
  if (job->options.Has("test-only")) {
    if (too_long.empty()) PrintWhyNoWorkerSuits(cluster, job->spec);
    detour.reset();
    std::fprintf(stderr, "sbatch: the job is valid, and needs %s; nothing was submitted\n",
                 AmountsText(NeedsOf(job->spec).amounts).c_str());
    return 0;
  }

  if (!job->options.Has("chdir")) {  // R289
    client::DirectoryWriter directory(job->spec);
    directory.AddScript(job->script.text);
    directory.Close();
  }
  RETURN_IF_ERROR(submission.Send({.spec = job->spec,
                                   .common = *std::move(files),
                                   .name_of = NameInSbatch,
                                   .variables = job->caller_env},
                                  [&](client::BatchWriter& writer, cli::FileSender&) {
                                    return AddElements(writer, job->array);
                                  }));
  const uint32_t batch = submission.batch();
  if (client::AwaitKnown(cluster, batch).ok() && too_long.empty()) submission.PrintObstacle();
  // The reader of that stream must not have to wait for the job.
  detour.reset();
  RETURN_IF_ERROR(PrintJobId(job->options, IdsIn(cluster).IdOf(batch)));
  if (!job->options.Has("wait")) return 0;
  ASSIGN_OR_RETURN(const int code, AwaitJob(cluster, batch));
  detour.emplace(call.is_captured);
  if (code != 0) PrintHints(submission);
  return code;
}

}  // namespace fanmill::slurm
