// scancel cancels jobs or elements. It returns when that is durable, and waits for no process.
#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "lib/client/batch_writer.h"
#include "lib/client/connection.h"
#include "lib/core/printable.h"
#include "slurm/base/calling_job.h"
#include "slurm/query/cells.h"
#include "slurm/query/commands.h"
#include "slurm/query/selection.h"

namespace fanmill::slurm {
namespace {

absl::Status CancelWhole(client::Cluster& cluster, const Job& job) {
  absl::Status cancelled = cluster.Cancel(job.record.batch()).status();
  if (!absl::IsFailedPrecondition(cancelled)) return cancelled;
  const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(job.record.batch());
  return status.ok() && status->ended() ? absl::OkStatus() : cancelled;
}

absl::Status CancelElements(client::Cluster& cluster, const Job& job) {  // R154
  if (job.elements.empty()) return absl::OkStatus();
  RangeSet tasks;
  for (const Element& element : job.elements) tasks.Add(element.task);
  pb::Envelope envelope;
  pb::SteerBatch& steer = *envelope.mutable_steer();
  steer.set_batch(job.record.batch());
  steer.set_request(cluster.connection().NextRequest());
  steer.set_action(pb::SteerBatch::CANCEL_TASKS);
  *steer.mutable_tasks() = tasks.Pack();
  const absl::StatusOr<pb::Envelope> reply =
      cluster.connection().Ask(Channel::kIntake, envelope, &pb::Envelope::steered, steer.request());
  if (!reply.ok() || reply->steered().error().empty() || reply->steered().not_found())
    return reply.status();
  return absl::FailedPreconditionError(reply->steered().error());
}

// Sends the cancels without waiting, so that they share the commits of the book. CancelWhole
// repeats each of them, and reports any error.
void SendAhead(client::Cluster& cluster, std::span<const Job> jobs) {
  for (const Job& job : jobs) {
    if (!job.is_whole) continue;
    pb::Envelope envelope;
    pb::Command& command = *envelope.mutable_command();
    command.set_verb(pb::Command::CANCEL);
    command.set_batch(job.record.batch());
    command.set_request(cluster.connection().NextRequest());
    if (!cluster.connection().Send(Channel::kControl, envelope).ok()) return;
  }
}

// The newest jobs go first, so that the end of a job starts none of the others.
absl::Status CancelJobs(client::Cluster& cluster, std::vector<Job> jobs) {
  constexpr size_t kSentAhead = 64;
  std::ranges::reverse(jobs);
  absl::Status refusal;
  for (size_t at = 0; at < jobs.size(); ++at) {
    if (at % kSentAhead == 0)
      SendAhead(cluster, {&jobs[at], std::min(kSentAhead, jobs.size() - at)});
    const Job& job = jobs[at];
    const absl::Status cancelled =
        job.is_whole ? CancelWhole(cluster, job) : CancelElements(cluster, job);
    if (cancelled.ok()) continue;
    refusal = absl::Status(cancelled.code(),
                           absl::StrCat("cannot cancel job ", job.id, ": ", cancelled.message()));
    if (!absl::IsFailedPrecondition(cancelled)) break;
  }
  return refusal;
}

// REQUIRES: the state is in capitals.
void KeepState(const std::string& state, std::vector<Job>& jobs) {
  for (Job& job : jobs) {
    const size_t spared = std::erase_if(job.elements, [&](const Element& element) {
      const Row row{&job, &element};
      return row.State() != state && row.ShortState() != state;
    });
    job.is_whole = job.is_whole && spared == 0;
  }
  std::erase_if(jobs, [](const Job& job) { return job.elements.empty(); });
}

}  // namespace

absl::Status Scancel(const Call& call) {
  Options options = Options::FromVariables(*FindCommand("scancel"));
  options.Append(call.options);
  if (options.Has("signal")) return SignalCallingJob(options);
  if (options.Has("batch") || options.Has("full"))
    return Refusal("--batch and --full need --signal; omit them to cancel a job");
  for (const std::string& id : options.operands()) {
    if (id.find('.') == std::string::npos) continue;
    return Refusal(absl::StrCat("Fanmill cannot cancel the single step ",
                                Printable(id, kTypedBytesShown), "; kill its srun instead"));
  }
  const std::string state = absl::AsciiStrToUpper(options.Last("state").value_or(""));
  if (options.Has("state") &&
      std::ranges::count(SplitLists({"PENDING,PD,RUNNING,R,SUSPENDED,S"}), state) == 0) {
    return InvalidValue("state", state, "PENDING, RUNNING or SUSPENDED");
  }
  const absl::StatusOr<std::vector<JobName>> ids = ParseJobNames(options.operands());
  if (!ids.ok()) return ids.status();
  const std::optional<std::string> name = options.Last(options.LaterOf("name", "jobname"));
  const std::vector<std::string> users = SplitLists({options.Last("user").value_or("")});
  // An empty variable in a script must not widen the selection.
  const bool has_empty =
      (ids->empty() && !options.operands().empty()) || (users.empty() && options.Has("user"));
  const bool has_filter = name.has_value() || options.Has("me") || !state.empty();
  if (has_empty || (ids->empty() && users.empty() && !has_filter)) {
    return absl::InvalidArgumentError(
        "No job identification provided; pass a job id, --name NAME, --user USER or --me");
  }
  if (ids->empty() && !name.has_value() && NamesOnlyOthers(call, "clusters")) {
    return Refusal(
        "Fanmill has all jobs in one cluster, so --clusters would spare none of them; select jobs "
        "by their ids or names, or omit that option");
  }
  const auto cluster = cli::Connect(call.cluster);
  if (!cluster.ok()) return cluster.status();

  Selection selection;
  selection.ids = *ids;
  if (name.has_value()) selection.names = {*name};
  selection.users = OwnersFor(**cluster, users);
  if (options.Has("me") || (ids->empty() && users.empty()))
    selection.users = {client::OwnName(**cluster)};
  selection.ended_within = Duration{0};
  absl::StatusOr<std::vector<Job>> jobs = ReadJobs(**cluster, selection);
  if (!jobs.ok()) return jobs.status();
  if (!state.empty()) KeepState(state, *jobs);
  return CancelJobs(**cluster, *std::move(jobs));
}

}  // namespace fanmill::slurm
