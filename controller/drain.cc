// Wishes for single workers: each leaves alone, and the cluster goes on. R131
#include <map>
#include <utility>

#include "controller/controller.h"
#include "lib/core/names.h"

namespace fanmill {
namespace {

// More tasks than run now, which their workers still finish.
bool HasWaitingTasks(const pb::BatchProgress& batch, uint64_t running) {
  return batch.tasks() > batch.ok() + batch.failed() + batch.cancelled_tasks() + running;
}

}  // namespace

bool Controller::DrainWorkers(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply,
                              Outbox& outbox) {
  std::map<uint32_t, pb::Wish> wanted;
  for (const pb::WorkerWish& wish : wire.envelope->command().workers()) {
    wanted[wish.number()] = wish.wish();
  }
  bool is_written = true;
  bool have_left = true;
  for (const auto& [incarnation, worker] : members_.workers()) {
    const auto named = wanted.find(worker.hello.number());
    if (named == wanted.end()) continue;
    if (!worker.left) {
      if (named->second > worker_wishes_.Asked(incarnation)) {
        WriteWorkerWish(worker, named->second, outbox);
      }
      is_written = is_written && named->second <= worker_wishes_.Of(incarnation);
    }
    have_left = have_left && !worker.live();
    *reply.add_members() = ToMember(worker, now);
  }
  if (!is_written) {
    WaitForBook(from, wire);
    return false;
  }
  ShowStranded(now, reply);
  reply.set_done(have_left);
  return true;
}

void Controller::WriteWorkerWish(const Member& worker, pb::Wish wish, Outbox& outbox) {
  pb::BookRecord record;
  record.mutable_worker()->set_number(worker.hello.number());
  record.mutable_worker()->set_wish(wish);
  record.mutable_worker()->set_generation(wishes_.NewGeneration());
  worker_wishes_.Ask(worker.incarnation, record.worker());
  book_.Write(std::move(record), 0, outbox);
  NoteRow(pb::WORKER, worker.incarnation, book_.last());
}

void Controller::ApplyWorkerWish(const pb::WorkerWish& wish, Outbox& outbox) {
  Member* worker = members_.Find(pb::WORKER, worker_wishes_.Apply(wish));
  if (worker == nullptr) return;
  Count("R131");
  members_.Drain(*worker);
  view_.Changed();
  Send({Signal::Topic::kWorker, worker->hello.number(),
        wish.wish() == pb::KILL ? Signal::Verb::kKill : Signal::Verb::kDrain, wish.generation()},
       outbox);
}

// The row names a number, which belonged to the worker that joined last with it.
void Controller::RecoverWorkerWish(uint64_t row, const pb::WorkerWish& wish, Outbox& outbox) {
  wishes_.SawGeneration(wish.generation());
  uint64_t newest_row = 0;
  uint64_t owner = 0;
  for (const auto& [incarnation, worker] : members_.workers()) {
    if (worker.left || worker.hello.number() != wish.number()) continue;
    const uint64_t joined = member_rows_.at({pb::WORKER, incarnation}).back();
    if (joined <= newest_row) continue;
    newest_row = joined;
    owner = incarnation;
  }
  if (owner == 0) return Count("bad_row");
  NoteRow(pb::WORKER, owner, row);
  worker_wishes_.Ask(owner, wish);
  ApplyWorkerWish(wish, outbox);
}

// The state must not list the wish when another worker has the number.
void Controller::EndWorkerWish(const Member& worker) {
  if (worker_wishes_.End(worker.incarnation)) view_.Changed();
}

// Lists the batches whose waiting tasks no other worker can run.
void Controller::ShowStranded(Instant now, pb::CommandReply& reply) const {
  if (members_.ventilator() == nullptr || !members_.ventilator()->live()) return;
  uint64_t running = 0;
  for (const auto& [incarnation, worker] : members_.workers()) running += worker.running;
  for (const auto& [id, batch] : batches_) {
    if (IsEnd(batch.phase) || batch.generation != 0 || Offering(batch) > 0) continue;
    if (HasWaitingTasks(batch.progress, running)) Show(now, batch, reply);
  }
}

}  // namespace fanmill
