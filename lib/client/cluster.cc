#include "lib/client/cluster.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/client/connection.h"

namespace fanmill::client {

Cluster::Cluster(std::unique_ptr<Connection> connection) : connection_(std::move(connection)) {}
Cluster::~Cluster() = default;

absl::StatusOr<std::unique_ptr<Cluster>> Cluster::Connect(const Options& options) {
  absl::StatusOr<std::unique_ptr<Connection>> connection = Connection::Open(options);
  if (!connection.ok()) return connection.status();
  return std::unique_ptr<Cluster>(new Cluster(*std::move(connection)));
}

absl::Status Cluster::ConnectServers() { return connection_->ConnectServers(); }
absl::Status Cluster::Listen() { return connection_->Listen(); }
bool Cluster::ShutdownHeard() { return connection_->ShutdownHeard(); }
void Cluster::SetPatience(Duration patience) { connection_->SetPatience(patience); }

absl::StatusOr<v1::CommandReply> Cluster::Status(uint32_t batch, uint32_t ended) {
  if (batch != 0) return connection_->Command(v1::Command::STATUS, batch);
  v1::Command command;
  command.set_verb(v1::Command::STATUS);
  if (ended != kAllEnded) command.set_ended_max(ended);
  absl::StatusOr<v1::CommandReply> all = connection_->Command(command);
  while (all.ok() && all->batches_next() != 0) {  // R174
    command.set_batches_from(all->batches_next());
    const absl::StatusOr<v1::CommandReply> page = connection_->Command(command);
    if (!page.ok()) return page.status();
    all->mutable_batches()->MergeFrom(page->batches());
    all->mutable_states()->MergeFrom(page->states());
    all->set_knows_all_batches(all->knows_all_batches() && page->knows_all_batches());
    all->set_batches_next(page->batches_next() > all->batches_next() ? page->batches_next() : 0);
  }
  return all;
}

absl::StatusOr<v1::CommandReply> Cluster::BriefStatus(uint32_t ended) {
  v1::Command command;
  command.set_verb(v1::Command::STATUS);
  command.set_brief(true);
  command.set_ended_max(ended);
  return connection_->Command(command);
}

absl::StatusOr<v1::CommandReply> Cluster::LastStatus(const std::string& owner) {
  v1::Command command;
  command.set_verb(v1::Command::STATUS);
  command.set_last_of(owner);
  return connection_->Command(command);
}

absl::StatusOr<BatchStatus> Cluster::StatusOf(uint32_t batch) {
  const absl::StatusOr<v1::CommandReply> reply = Status(batch);
  if (!reply.ok()) return reply.status();
  if (reply->batches().empty()) {
    return absl::NotFoundError(absl::StrCat("the controller has no status of batch ", batch));
  }
  const v1::BatchProgress& progress = reply->batches(0);
  // A cancelled batch may appear as sealed although tasks are missing.
  if (progress.sealed() && !progress.cancelled() && !progress.only_phase()) {
    connection_->known().LearnSeal(batch, {progress.tasks()});
  }
  if (absl::Status sealed = RepeatSeal(batch, progress.wait_kind()); !sealed.ok()) return sealed;
  return BatchesOf(*reply).front();
}

// An older manifest may lack a seal that this client has seen. The batch would never end. R215
absl::Status Cluster::RepeatSeal(uint32_t batch, v1::WaitKind wait) {
  const std::optional<KnownBatches::Seal> seal = connection_->known().SealOf(batch);
  if (!seal.has_value() || !LacksSeal(wait, Now() - seal->known_since)) return absl::OkStatus();
  v1::Envelope request;
  request.mutable_seal()->set_batch(batch);
  request.mutable_seal()->set_tasks(seal->tasks);
  // A reply from before the seal may still wait in the socket.
  while (connection_->Receive(Channel::kIntake, Duration{0}).value_or(std::nullopt).has_value()) {
  }
  const absl::StatusOr<v1::Envelope> reply = connection_->Ask(
      Channel::kIntake, request,
      [batch](const v1::Envelope& each) { return each.appended().batch() == batch; });
  if (!reply.ok() || !reply->appended().error().empty()) return absl::OkStatus();
  if (reply->appended().sealed() || reply->appended().tasks() >= seal->tasks)
    return absl::OkStatus();
  // A reader's cancel would hide the cause from the submitter and from other readers.
  if (seal->is_own) Cancel(batch).IgnoreError();
  connection_->known().MarkLost(batch);
  return BatchIsLost(batch);
}

absl::Status Cluster::Start(uint32_t batch) {
  return connection_->Command(v1::Command::START, batch).status();
}

absl::StatusOr<v1::CommandReply> Cluster::Cancel(uint32_t batch) {
  return connection_->Command(v1::Command::CANCEL, batch);
}

absl::StatusOr<v1::CommandReply> Cluster::Shutdown(bool now) {
  return connection_->Command(now ? v1::Command::SHUTDOWN_NOW : v1::Command::SHUTDOWN, 0);
}

absl::StatusOr<v1::CommandReply> Cluster::Drain(const Members& workers, bool now) {
  v1::Command command;  // R131
  for (const v1::Member& worker : workers) {
    v1::WorkerWish& wish = *command.add_workers();
    wish.set_number(worker.number());
    wish.set_incarnation(worker.incarnation());
    wish.set_wish(now ? v1::KILL : v1::DRAIN);
  }
  return connection_->Command(command);
}

absl::StatusOr<uint64_t> Cluster::Prune(uint32_t batch) {
  v1::Envelope envelope;
  const uint64_t request = connection_->NextRequest();
  envelope.mutable_prune_request()->set_batch(batch);
  envelope.mutable_prune_request()->set_request(request);
  absl::StatusOr<v1::Envelope> answer =
      connection_->Ask(Channel::kFacts, envelope, &v1::Envelope::prune_reply, request);
  if (!answer.ok()) return answer.status();
  const v1::PruneReply& reply = answer->prune_reply();
  if (reply.error().empty()) return reply.bytes();
  return reply.no_such_batch() ? absl::NotFoundError(reply.error())
                               : absl::FailedPreconditionError(reply.error());
}

absl::StatusOr<v1::BatchReport> Cluster::ReportOf(uint32_t batch, v1::Command command) {
  command.set_verb(v1::Command::REPORT);
  command.set_batch(batch);
  absl::StatusOr<v1::CommandReply> reply = connection_->Command(command);
  if (!reply.ok()) return reply.status();
  return std::move(*reply->mutable_report());
}

}  // namespace fanmill::client
