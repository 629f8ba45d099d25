// KeptValues: the tasks that a run had taken in, as its manifest has them. To be read before its
// ventilator opens it.
#ifndef FANMILL_CLI_LOCAL_KEPT_VALUES_H_
#define FANMILL_CLI_LOCAL_KEPT_VALUES_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "batch/input/array_range.h"
#include "batch/input/task_values.h"
#include "cli/local/run_progress.h"
#include "lib/client/batch_writer.h"
#include "lib/journal/row_store.h"

namespace fanmill::cli {

struct KeptBatch {
  uint32_t number = 0;  // 0: the manifest knows no such batch
  uint64_t tasks = 0;
  bool sealed = false;
  bool over = false;  // it has ended, and of its tasks nothing is there
  bool torn = false;  // tasks of it are lost, or its seal may be
};

struct KeptValues {
  // Of each task, in their order; an error ends the reading.
  std::function<absl::Status(uint64_t task, std::string_view payload)> on_task = nullptr;
  // Or of so many at once, from `task` on: the numbers first, first + step, ...
  std::function<void(uint64_t task, const ArrayRange& range)> on_range = nullptr;
};

// Of the batch that was opened with the token.
absl::StatusOr<KeptBatch> ReadKeptValues(const std::string& manifest, Durability durability,
                                         client::BatchToken token, const KeptValues& values);

// Reads the batch with this number.
absl::StatusOr<KeptBatch> ReadKeptValues(const std::string& manifest, Durability durability,
                                         uint32_t batch, const KeptValues& values);
// All of them go into `values`.
KeptValues KeptInto(TaskValues& values);

// Whether the disk has lost tasks of it. `shown`: how far its run had come.
bool LacksTasks(const KeptBatch& kept, const RunProgress& shown);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_KEPT_VALUES_H_
