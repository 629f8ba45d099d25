// A batch keeps its token and its values after its report. A checkpoint lists both, so
// that a restart does not read the values.
#include <utility>

#include "ventilator/intake/intake.h"

namespace fanmill::ventilator {

void Intake::SettleBatch(Batch& batch, Outbox& outbox) {
  if (batch.life.settled()) return;
  mill_.Count("settled");
  batch.life.Settle();
  if (!forgotten_.contains(batch.id)) {  // else a restart came between this and the next
    Write(TokenRecord(batch.id), 0, {}, outbox);
    forgotten_[batch.id] = sequence_;
  }
  if (!mill_.options.keeps_rows) {
    Record record;
    record.set_batch(batch.id);
    record.set_settled(true);
    Write(std::move(record), 0, {}, outbox);
    stored_.Settle(batch.id);
  }
  while (forgotten_.size() > mill_.options.closed_kept_max) {
    const auto [oldest, row] = *forgotten_.begin();
    ForgetToken(oldest);
    forgotten_.erase(oldest);
    outbox.Send(PeerId{Channel::kJournal}, JournalForget{0, {row}});
  }
}

void Intake::RecoverSettled(uint32_t batch) {
  stored_.Settle(batch);
  mill_.Erase(batch);
  if (!forgotten_.contains(batch)) ForgetToken(batch);
}

void Intake::SaveIfDue(Outbox& outbox) {  // R135
  pb::ManifestCheckpoint checkpoint;
  const uint64_t through = stored_.SaveIfDue(durable_, checkpoint);
  if (through == 0) return;
  for (const auto& [batch, row] : forgotten_) {
    pb::KeptToken& token = *checkpoint.add_tokens();
    token.set_row(row);
    *token.mutable_record() = TokenRecord(batch);
  }
  outbox.Send(PeerId{Channel::kJournal},
              JournalCheckpoint{through, 0, 1, Frame::Own(checkpoint.SerializeAsString())});
}

bool Intake::OnCheckpoint(Instant now, const JournalCheckpoint& piece) {
  pb::ManifestCheckpoint checkpoint;
  const std::string_view bytes = piece.bytes.bytes;
  if (!checkpoint.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return false;
  for (const pb::KeptToken& token : checkpoint.tokens()) {
    if (token.record().has_forgotten()) Recover(now, token.row(), token.record());
  }
  stored_.Load(piece.through, checkpoint);
  return true;
}

Intake::Record Intake::TokenRecord(uint32_t batch) const {
  Record record;
  record.set_batch(batch);
  pb::OpenBatch& open = *record.mutable_forgotten();
  if (const auto token = token_of_.find(batch); token != token_of_.end()) {
    open.set_token_high(token->second.first);
    open.set_token_low(token->second.second);
  }
  return record;
}

uint64_t Intake::StampOf(uint32_t batch) const {
  const auto token = token_of_.find(batch);
  return token == token_of_.end() ? 0 : StampOfToken(token->second.first, token->second.second);
}

uint32_t Intake::BatchOfToken(const pb::OpenBatch& open) const {
  const auto seen = tokens_.find({open.token_high(), open.token_low()});
  return seen == tokens_.end() ? 0 : seen->second;
}

void Intake::ForgetToken(uint32_t batch) {
  const auto token = token_of_.find(batch);
  if (token == token_of_.end()) return;
  tokens_.erase(token->second);
  token_of_.erase(token);
}

}  // namespace fanmill::ventilator
