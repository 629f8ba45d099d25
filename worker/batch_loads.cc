#include "worker/batch_loads.h"

#include <algorithm>

#include "lib/core/handlers.h"

namespace fanmill::worker {

void BatchLoads::Add(const LoadMeasured& measured) {
  if (!accounts_.Knows(measured.batch)) return;
  const pb::HostLoad& more = measured.load;
  pb::HostLoad& sum = loads_[measured.batch];
  if (more.has_cpu_wait_us()) sum.set_cpu_wait_us(sum.cpu_wait_us() + more.cpu_wait_us());
  sum.set_disk_wait_us(sum.disk_wait_us() + more.disk_wait_us());
  sum.set_swap_wait_us(sum.swap_wait_us() + more.swap_wait_us());
  sum.set_cpus(more.cpus());
  sum.set_window_us(sum.window_us() + more.window_us());
  sum.set_busy_us(sum.busy_us() + more.busy_us());
  sum.set_own_us(sum.own_us() + more.own_us());
  sum.set_steal_us(sum.steal_us() + more.steal_us());
  sum.set_throttled_us(sum.throttled_us() + more.throttled_us());
}

void BatchLoads::Fill(const pb::Spec* spec, pb::SlotAccount& account) const {
  if (spec != nullptr && !HasCommand(spec->handler()) && !IsTool(spec->handler()))
    return account.mutable_load()->set_cpu_wait_us(0);
  const auto known = loads_.find(account.batch());
  if (known == loads_.end()) return;
  pb::HostLoad& load = *account.mutable_load() = known->second;
  // These counters grow in jumps, so the limits apply only to their sums.
  load.set_own_us(std::min(load.own_us(), load.busy_us()));
  load.set_throttled_us(std::min(load.throttled_us(), load.window_us()));
}

void BatchLoads::ForgetBatches() {
  std::erase_if(loads_, [this](const auto& each) { return !accounts_.Knows(each.first); });
}

}  // namespace fanmill::worker
