// Reads the batch that `retry` repeats. It waits for batches whose tasks are being stopped.
#ifndef FANMILL_CLI_BATCH_EARLIER_BATCH_H_
#define FANMILL_CLI_BATCH_EARLIER_BATCH_H_

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "lib/client/family.h"
#include "lib/client/result_reader.h"
#include "lib/client/value_reader.h"
#include "lib/core/task_numbers.h"

namespace fanmill::cli {

struct EarlierBatch {
  uint32_t batch = 0;
  client::BatchStatus status;
  client::TaskEnds ends;
  pb::Spec spec;
  TaskNumbers numbers;
};

// Waits for the end of a batch, and prints the reasons of a long wait.
absl::StatusOr<client::BatchStatus> AwaitStop(client::Cluster& cluster, uint32_t batch);
absl::StatusOr<client::Family> ReadSettledFamily(client::Cluster& cluster, uint32_t batch);
absl::StatusOr<EarlierBatch> ReadEarlierBatch(client::Cluster& cluster, uint32_t batch);

// Returns the positions of all parts of a gang, which `named` must cover. Returns none if the gang
// has succeeded, unless the user `insists`.
absl::StatusOr<RangeSet> ChooseParts(const EarlierBatch& earlier, const RangeSet& named,
                                     bool insists);

// Calls `take` with the position and the payload of each task, and stops at its first error.
absl::Status ForEachPayload(const RangeSet& tasks, client::ValueReader& values,
                            absl::FunctionRef<absl::Status(uint64_t, const std::string&)> take);

// A retry often follows an edit, so the hosts must have the files as they are now. R289
void DescribeDirectoryAgain(client::Cluster& cluster, const EarlierBatch& earlier,
                            const RangeSet& chosen, pb::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_EARLIER_BATCH_H_
