#include "controller/joining/worker_receipts.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/suits.h"

namespace fanmill::control {
namespace {

// Returns true if no network lies between the two. Equal names alone do not prove that. R182
bool SharesMachine(const Member& worker, const Member* sink) {
  if (sink == nullptr || sink->hello.host() != worker.hello.host()) return false;
  const std::string& endpoint = sink->hello.endpoints().facts();
  return endpoint.starts_with("tcp://127.") || endpoint.starts_with("tcp://[::1]") ||
         endpoint.starts_with("ipc:");
}

// Returns the account as the report shows it.
pb::SlotAccount ShownAccount(pb::SlotAccount account, const Member& worker, const Member* sink) {
  if (account.has_file_bytes() && SharesMachine(worker, sink)) {
    account.mutable_file_bytes()->clear_link_us();
    account.mutable_file_bytes()->clear_small_us();
  }
  return account;
}

std::optional<uint32_t> PlacesFor(const pb::BatchProgress& batch, const Member& worker) {
  if (!batch.has_needs()) return std::nullopt;
  const Needs needs = NeedsOf(batch);
  Offer offer = OfferOf(worker.hello);
  offer.handlers = {needs.handler};  // The stored Hello lacks them.
  offer.revision = needs.revision;   // The worker may have run tasks before an upgrade.
  return Suits(offer, needs) ? Places(offer.amounts, needs.amounts) : 0;
}

}  // namespace

void WorkerReceipts::OnReceipts(Instant now, Member& worker, const pb::Heartbeat& heartbeat,
                                Outbox& outbox) {
  worker.running = worker.left ? 0 : heartbeat.running();
  worker.busy_slots = worker.left ? 0 : heartbeat.busy_slots();
  worker.ran = worker.ran || worker.running > 0;
  state_.members.SetStalls(worker, heartbeat);
  if (heartbeat.draining() && !worker.draining) state_.members.Drain(worker);
  for (const pb::SlotAccount& account : heartbeat.accounts()) {
    if (!state_.IsOfOtherBatch(account)) OnAccount(worker, account, heartbeat.leaving());
  }
  for (const pb::SlotAccount& account : heartbeat.so_far()) OnAccountSoFar(worker, account);
  for (const pb::Receipt& receipt : heartbeat.receipts()) {
    OnReceipt(now, worker, receipt, heartbeat.leaving(), outbox);
  }
  for (const pb::SlotAccount& account : heartbeat.accounts()) {
    const auto batch = state_.batches.find(account.batch());
    if (batch != state_.batches.end()) ends_.TryReport(now, batch->second, outbox);
  }
}

// R92, R101
void WorkerReceipts::OnReceipt(Instant now, Member& worker, const pb::Receipt& receipt,
                               bool leaving, Outbox& outbox) {
  // A worker may leave for a wish that a restored book lacks.
  if (!leaving && receipt.generation() > state_.wishes.last_generation()) {
    return state_.Count("stray_receipt");
  }
  if (receipt.batch() != 0) {
    if (state_.IsOfOtherBatch(receipt)) return state_.Count("stray_receipt");
    const auto found = state_.batches.find(receipt.batch());
    if (found == state_.batches.end()) return OnLateReceipt(worker, receipt, outbox);
    if (found->second.generation == 0 || found->second.generation != receipt.generation()) {
      return state_.Count("stray_receipt");
    }
    if (!found->second.receipts.insert(worker.incarnation).second) return;
    state_.Count("receipt");
    return ends_.TryEnd(now, found->second, outbox);
  }
  // Of its own accord (generation 0) it counts with its leaving only.
  const bool names_a_wish = receipt.generation() != 0 && state_.wishes.wish() != pb::RUN;
  if ((!names_a_wish && !leaving) || worker.confirmed) return;
  state_.Count("receipt");
  Confirm(worker);
  pb::BookRecord record;
  record.mutable_receipt()->set_incarnation(worker.incarnation);
  record.mutable_receipt()->set_generation(receipt.generation());
  state_.book.Write(std::move(record), 0, outbox);
  compaction_.NoteRow(pb::WORKER, worker.incarnation, state_.book.last());
}

// R92: the batch ended without it, and named it.
void WorkerReceipts::OnLateReceipt(const Member& worker, const pb::Receipt& receipt,
                                   Outbox& outbox) {
  if (!state_.reports.Confirm(worker.incarnation, receipt.batch(), receipt.generation())) {
    return state_.Count("stray_receipt");
  }
  state_.Count("late_receipt");
  state_.Notice(absl::StrCat(MemberName(worker), " is back and confirms that no process of batch ",
                             receipt.batch(), " is left there"));
  state_.view.Changed();
  pb::BookRecord record;
  record.mutable_receipt()->set_incarnation(worker.incarnation);
  record.mutable_receipt()->set_batch(receipt.batch());
  record.mutable_receipt()->set_generation(receipt.generation());
  state_.book.Write(std::move(record), receipt.batch(), outbox);
}

void WorkerReceipts::RecoverReceipt(uint64_t row, const pb::ReceiptFact& fact) {
  if (fact.batch() != 0) {
    state_.reports.Confirm(fact.incarnation(), fact.batch(), fact.generation());
    return;
  }
  compaction_.NoteRow(pb::WORKER, fact.incarnation(), row);
  if (Member* worker = state_.members.Find(pb::WORKER, fact.incarnation())) Confirm(*worker);
}

// It is also remembered where the worker may be forgotten before the batch ends.
void WorkerReceipts::Confirm(Member& worker) {
  worker.confirmed = true;
  for (auto& [id, batch] : state_.batches) batch.receipts.insert(worker.incarnation);
}

// R95: an account counts when it is given after the end, or by one who leaves before it.
void WorkerReceipts::OnAccount(Member& worker, const pb::SlotAccount& account, bool leaving) {
  const auto found = state_.batches.find(account.batch());
  if (found == state_.batches.end()) return state_.Count("stray_account");
  const auto served = found->second.served.find(worker.incarnation);
  if (served == found->second.served.end()) return state_.Count("stray_account");
  served->second.account = ShownAccount(account, worker, state_.members.sink());
  served->second.places = PlacesFor(found->second.progress, worker);
  served->second.final = served->second.final || found->second.closed || leaving;
}

// R270
void WorkerReceipts::OnAccountSoFar(const Member& worker, const pb::SlotAccount& account) {
  const auto found = state_.batches.find(account.batch());
  if (found == state_.batches.end() || found->second.closed || state_.IsOfOtherBatch(account))
    return;
  const auto served = found->second.served.find(worker.incarnation);
  if (served == found->second.served.end()) return;
  served->second.so_far = ShownAccount(account, worker, state_.members.sink());
  served->second.places = PlacesFor(found->second.progress, worker);
}

}  // namespace fanmill::control
