// BatchLoads adds up the executor's figures of load for each batch that has an account. R271
#ifndef FANMILL_WORKER_BATCH_LOADS_H_
#define FANMILL_WORKER_BATCH_LOADS_H_

#include <cstdint>
#include <map>

#include "lib/core/local.h"
#include "worker/slot_account.h"

namespace fanmill::worker {

class BatchLoads {
 public:
  explicit BatchLoads(const SlotAccounts& accounts) : accounts_(accounts) {}

  void Add(const LoadMeasured& measured);
  // Sets the account's load, if it is known. `spec` may be null.
  void Fill(const pb::Spec* spec, pb::SlotAccount& account) const;
  // Forgets the batches whose accounts are gone.
  void ForgetBatches();

 private:
  const SlotAccounts& accounts_;
  std::map<uint32_t, pb::HostLoad> loads_;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_BATCH_LOADS_H_
