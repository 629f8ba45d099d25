#include "lib/client/cluster.h"

#include <algorithm>
#include <utility>

#include "lib/client/connection.h"
#include "lib/client/why_joining.h"
#include "lib/core/names.h"
#include "lib/report/timing_report.h"

namespace fanmill::client {
namespace {

MemberStatus ToMember(const v1::Member& member) {
  return MemberStatus{std::string(RoleName(member.role())),
                      member.number(),
                      member.name(),
                      member.host(),
                      member.pid(),
                      member.slots(),
                      member.running(),
                      member.ready(),
                      member.gone(),
                      member.confirmed(),
                      Micros(static_cast<int64_t>(member.silent_us())),
                      "",
                      member.draining(),
                      member.via(),
                      member.death()};
}

// The run times of the newest tasks count most, and a declared time only until one has ended.
Duration CostOf(const v1::BatchProgress& progress) {
  const uint64_t declared = progress.tasks() == 0 ? 0 : progress.expected_us() / progress.tasks();
  const uint64_t cost = progress.cost_us() > 0 ? progress.cost_us() : declared;
  return Micros(static_cast<int64_t>(std::min<uint64_t>(cost, INT64_MAX)));
}

BatchStatus ToBatch(const v1::BatchProgress& progress) {
  BatchStatus batch;
  batch.batch = progress.batch();
  batch.name = progress.name();
  batch.handler = progress.handler();
  batch.sealed = progress.sealed();
  batch.tasks = progress.tasks();
  batch.ok = progress.ok();
  batch.failed = progress.failed();
  batch.lost = progress.lost();
  batch.cancelled = progress.cancelled_tasks();
  batch.outstanding = progress.outstanding();
  batch.ended_through = progress.ended_through();
  batch.retried = progress.retried();
  batch.age = Micros(static_cast<int64_t>(progress.age_us()));
  batch.cost = CostOf(progress);
  batch.held = progress.hold() && !progress.started();
  batch.min_workers = progress.min_workers();
  batch.waiting = progress.waiting();
  batch.passing = progress.passing();
  batch.results_dropped = progress.results_dropped();
  batch.set_aside.assign(progress.set_aside().begin(), progress.set_aside().end());
  return batch;
}

std::vector<MemberStatus> ToMembers(const v1::CommandReply& reply) {
  std::vector<MemberStatus> members;
  for (const v1::Member& member : reply.members()) members.push_back(ToMember(member));
  return members;
}

std::vector<BatchStatus> ToBatches(const v1::CommandReply& reply) {
  std::vector<BatchStatus> batches;
  for (const v1::BatchProgress& progress : reply.batches()) {
    BatchStatus& shown = batches.emplace_back(ToBatch(progress));
    for (const v1::BatchState& state : reply.states()) {
      if (state.batch() != progress.batch()) continue;
      shown.phase = PhaseName(state.phase());
      shown.ended = IsEnd(state.phase());
    }
  }
  return batches;
}

std::string FirstWaiting(const v1::CommandReply& reply) {
  return reply.batches().empty() ? std::string() : reply.batches(0).waiting();
}

}  // namespace

Cluster::Cluster(std::unique_ptr<Connection> connection) : connection_(std::move(connection)) {}
Cluster::~Cluster() = default;

absl::StatusOr<std::unique_ptr<Cluster>> Cluster::Connect(const Options& options) {
  absl::StatusOr<std::unique_ptr<Connection>> connection = Connection::Open(options);
  if (!connection.ok()) return connection.status();
  return std::unique_ptr<Cluster>(new Cluster(*std::move(connection)));
}

absl::Status Cluster::Listen() { return connection_->Listen(); }
bool Cluster::ShutdownHeard() { return connection_->ShutdownHeard(); }
void Cluster::SetPatience(Duration patience) { connection_->SetPatience(patience); }

absl::StatusOr<ClusterStatus> Cluster::Status(uint32_t batch) {
  absl::StatusOr<v1::CommandReply> reply = connection_->Command(v1::Command::STATUS, batch);
  if (!reply.ok()) return reply.status();
  ClusterStatus status;
  status.durability = DurabilityName(reply->durability());
  status.members = ToMembers(*reply);
  for (int i = 0; i < reply->members_size(); ++i) {
    status.members[static_cast<size_t>(i)].waiting = WhyJoining(*reply, reply->members(i));
  }
  status.batches = ToBatches(*reply);
  return status;
}

absl::Status Cluster::Start(uint32_t batch) {
  return connection_->Command(v1::Command::START, batch).status();
}

absl::StatusOr<bool> Cluster::Cancel(uint32_t batch, std::vector<MemberStatus>* workers,
                                     std::string* waiting) {
  absl::StatusOr<v1::CommandReply> reply = connection_->Command(v1::Command::CANCEL, batch);
  if (!reply.ok()) return reply.status();
  *workers = ToMembers(*reply);
  if (waiting != nullptr) *waiting = FirstWaiting(*reply);
  return reply->done();
}

absl::StatusOr<bool> Cluster::Shutdown(bool now, std::vector<MemberStatus>* members,
                                       std::string* waiting, std::vector<BatchStatus>* unfinished) {
  absl::StatusOr<v1::CommandReply> reply =
      connection_->Command(now ? v1::Command::SHUTDOWN_NOW : v1::Command::SHUTDOWN, 0);
  if (!reply.ok()) return reply.status();
  *members = ToMembers(*reply);
  if (waiting != nullptr) *waiting = FirstWaiting(*reply);
  if (unfinished != nullptr) *unfinished = ToBatches(*reply);
  return reply->done();
}

absl::StatusOr<bool> Cluster::Drain(const std::vector<uint32_t>& numbers, bool now,
                                    std::vector<MemberStatus>* workers,
                                    std::vector<BatchStatus>* stranded) {
  v1::Command command;  // R131
  for (const uint32_t number : numbers) {
    v1::WorkerWish& wish = *command.add_workers();
    wish.set_number(number);
    wish.set_wish(now ? v1::KILL : v1::DRAIN);
  }
  absl::StatusOr<v1::CommandReply> reply = connection_->Command(std::move(command));
  if (!reply.ok()) return reply.status();
  *workers = ToMembers(*reply);
  if (stranded != nullptr) *stranded = ToBatches(*reply);
  return reply->done();
}

absl::StatusOr<uint64_t> Cluster::Prune(uint32_t batch) {
  v1::Envelope envelope;
  const uint64_t request = connection_->NextRequest();
  envelope.mutable_prune_request()->set_batch(batch);
  envelope.mutable_prune_request()->set_request(request);
  absl::StatusOr<v1::Envelope> answer =
      connection_->Ask(Channel::kFacts, envelope, [request](const v1::Envelope& reply) {
        return reply.has_prune_reply() && reply.prune_reply().request() == request;
      });
  if (!answer.ok()) return answer.status();
  const v1::PruneReply& reply = answer->prune_reply();
  if (reply.error().empty()) return reply.bytes();
  return reply.no_such_batch() ? absl::NotFoundError(reply.error())
                               : absl::FailedPreconditionError(reply.error());
}

absl::StatusOr<Report> Cluster::ReportOf(uint32_t batch) {
  absl::StatusOr<v1::CommandReply> reply = connection_->Command(v1::Command::REPORT, batch);
  if (!reply.ok()) return reply.status();
  const v1::BatchReport& report = reply->report();
  const TimingReport timing = MakeTimingReport(report);
  std::map<uint32_t, std::string> hosts;
  for (const v1::WorkerReport& worker : report.workers()) hosts[worker.number()] = worker.host();
  return Report{report.complete(), report.final(), IsEnd(report.phase()), ToText(timing),
                ToRunText(timing), ToJson(timing), std::move(hosts)};
}

}  // namespace fanmill::client
