#include "ventilator/intake/refill.h"

#include "proto/records.pb.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kPageBytes = 1 << 20;

}  // namespace

void Refill::Ask(Outbox& outbox) {
  if (!mill_.lacks_bytes || asked_) return;
  // The search continues at the last batch, or its time would grow with the square of their number.
  auto next = mill_.batches.lower_bound(batch_);
  for (size_t left = mill_.batches.size(); left > 0; --left, ++next) {
    if (next == mill_.batches.end()) next = mill_.batches.begin();
    const auto& [id, batch] = *next;
    const uint64_t row = batch->blocks.FirstAbsent();
    if (row == 0) continue;
    asked_ = true;
    batch_ = id;
    row_ = row;
    token_ = ++mill_.last_read_token;
    outbox.Send(PeerId{Channel::kJournal}, JournalRead{token_, id, row, kPageBytes});
    return;
  }
  mill_.lacks_bytes = false;
  mill_.feed_all = true;
}

bool Refill::OnRows(const JournalRows& rows) {
  if (!asked_ || rows.token != token_) return true;
  asked_ = false;
  Batch* batch = mill_.Find(batch_);
  if (batch == nullptr) return true;
  mill_.Activate(*batch);
  for (const JournalRow& row : rows.rows) {
    pb::ManifestRecord record;
    const std::string_view bytes = row.bytes.bytes;
    if (record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      batch->blocks.Refill(row.sequence, record.appended());
    }
  }
  return batch->blocks.FirstAbsent() != row_;
}

}  // namespace fanmill::ventilator
