#include "sink/begun_batches.h"

namespace fanmill {

void BegunBatches::Add(Batch& batch) {
  batch.begun = true;
  batch.begun_at = member_.newest();
  begun_.insert(batch.fold.batch());
}

void BegunBatches::OnState() {
  RangeSet::Unpack(member_.state().may_run(), uint64_t{1} << 32, &may_run_);
  for (const pb::BatchState& known : member_.state().batches()) may_run_.Add(known.batch());
}

// A state proves nothing about a batch that began after the controller had made it.
bool BegunBatches::IsGone(const Batch& batch) const {
  const uint32_t number = batch.fold.batch();
  return member_.answered() > batch.begun_at && number <= member_.state().batches_through() &&
         !may_run_.Contains(number);
}

std::vector<Batch*> BegunBatches::FindGone() {
  std::vector<Batch*> gone;
  for (auto number = begun_.begin(); number != begun_.end();) {
    Batch* const batch = batches_.Find(*number);
    if (batch == nullptr || batch->fold.closed()) {
      number = begun_.erase(number);
      continue;
    }
    if (batch->begun && !batch->closing && IsGone(*batch)) gone.push_back(batch);
    ++number;
  }
  return gone;
}

}  // namespace fanmill
