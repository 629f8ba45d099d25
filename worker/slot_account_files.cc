// The part of the accounts that concerns files. R182
#include <algorithm>

#include "worker/slot_account.h"

namespace fanmill::worker {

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
  bytes.set_from_remote(bytes.from_remote() + ran.remote_bytes);
  bytes.set_remote_us(bytes.remote_us() + ran.remote_us);
}

void SlotAccounts::AddReturned(uint32_t batch, const Uploaded& uploaded) {
  const auto known = batches_.find(batch);
  if (known == batches_.end()) return;
  pb::FileBytes& bytes = known->second.file_bytes;
  bytes.set_returned(bytes.returned() + uploaded.bytes);
  bytes.set_link_us(bytes.link_us() + uploaded.link_us);
  bytes.set_to_remote(bytes.to_remote() + uploaded.remote_bytes);
  bytes.set_remote_us(bytes.remote_us() + uploaded.remote_us);
}

}  // namespace fanmill::worker
