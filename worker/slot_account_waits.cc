// The part of the accounts that concerns files, links and pauses. R182, R270
#include <algorithm>

#include "worker/slot_account.h"

namespace fanmill::worker {
namespace {

void AddSmallTransfers(uint64_t wait_us, pb::FileBytes& bytes) {
  constexpr uint64_t kWaitUsMin = 10'000;  // A shorter wait is usual on any link.
  if (wait_us >= kWaitUsMin) bytes.set_small_us(bytes.small_us() + wait_us);
}

}  // namespace

void SlotAccounts::AddFiles(const TasksRan& ran) {
  const Slot& slot = slots_[ran.slot];
  const auto known = batches_.find(slot.batch);
  if (known == batches_.end()) return;
  const Duration wait = std::min(ran.files_wait, ran.began - slot.since);
  known->second.files_us += std::max<int64_t>(0, wait.count()) * slot.cpus;
  known->second.software_us +=
      std::max<int64_t>(0, std::min(wait, ran.software_wait).count()) * slot.cpus;  // R209
  pb::FileBytes& bytes = known->second.file_bytes;
  bytes.set_fetched(bytes.fetched() + ran.fetched_bytes);
  bytes.set_cached(bytes.cached() + ran.cached_bytes);
  bytes.set_in_place(bytes.in_place() + ran.in_place_bytes);
  bytes.set_from_peers(bytes.from_peers() + ran.peer_bytes);
  bytes.set_link_us(bytes.link_us() + ran.link_us);
  AddSmallTransfers(ran.small_us, bytes);
  bytes.set_from_remote(bytes.from_remote() + ran.remote_bytes);
  bytes.set_remote_us(bytes.remote_us() + ran.remote_us);
}

void SlotAccounts::AddReturned(uint32_t batch, const Uploaded& uploaded) {
  const auto known = batches_.find(batch);
  if (known == batches_.end()) return;
  pb::FileBytes& bytes = known->second.file_bytes;
  bytes.set_returned(bytes.returned() + uploaded.bytes);
  bytes.set_link_us(bytes.link_us() + uploaded.link_us);
  AddSmallTransfers(uploaded.small_us, bytes);
  bytes.set_to_remote(bytes.to_remote() + uploaded.remote_bytes);
  bytes.set_remote_us(bytes.remote_us() + uploaded.remote_us);
}

void SlotAccounts::AddLinkWait(uint32_t batch, Duration wait, uint64_t bytes) {
  const auto known = batches_.find(batch);
  if (known == batches_.end()) return;
  known->second.link_wait += wait;
  known->second.link_bytes += bytes;
}

void SlotAccounts::AddPause(Instant now, Instant seen, Instant due) {
  for (auto& [number, batch] : batches_) {
    if (batch.mine.slots() == 0) continue;
    // The pause has begun before the next deadline, and before the next end of a task.
    Duration unknown = due - seen;
    if (!batch.pieces.empty())
      unknown = std::min(unknown, batch.pieces.back().to - batch.pieces.back().from);
    const Pause& pause = batch.last_pause = {seen + unknown / 2, now, batch.mine.slots()};
    batch.frozen_us += (pause.to - pause.from).count() * pause.slots;
  }
}

void SlotAccounts::AddWaits(Instant end, const Batch& batch, pb::SlotAccount& account) {
  const auto in_window = [&account](Duration time) {
    return std::min<uint64_t>(std::max<int64_t>(time.count(), 0), account.window_us());
  };
  account.set_after_us(batch.mine.slots() > 0 ? 0 : in_window(end - batch.last_ran));
  account.set_results_link_us(in_window(batch.link_wait));
  account.set_results_bytes(batch.link_bytes);
  // Other workers may have finished the batch during the pause.
  const Pause& pause = batch.last_pause;
  const Duration beyond = pause.to - std::clamp(end, pause.from, pause.to);
  account.set_frozen_us(
      std::min<uint64_t>(batch.frozen_us - beyond.count() * pause.slots,
                         account.run_us() + account.retrying_us() + account.stopped_us()));
}

}  // namespace fanmill::worker
