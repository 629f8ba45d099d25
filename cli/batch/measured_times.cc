#include "cli/batch/measured_times.h"

#include <algorithm>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "lib/client/result_reader.h"
#include "lib/client/value_reader.h"
#include "lib/core/limits.h"

namespace fanmill::cli {

absl::StatusOr<std::vector<MeasuredTime>> ReadMeasuredTimes(client::Cluster& cluster,
                                                            uint32_t batch, const RangeSet& tasks) {
  client::ResultReader reader(cluster, batch);
  reader.OnlyTasks(tasks);
  std::vector<MeasuredTime> times;
  while (true) {
    const absl::StatusOr<std::optional<client::Result>> next = reader.Next(Duration{0});
    if (!next.ok()) return next.status();
    const std::optional<client::Result>& result = *next;
    if (!result.has_value()) break;
    if (!result->part) times.push_back({result->task, result->run, result->ok()});
  }
  std::ranges::sort(times, {}, &MeasuredTime::task);
  return times;
}

absl::StatusOr<RunTimes> ReadRunTimes(client::Cluster& cluster, const std::string& word) {
  const absl::StatusOr<NamedBatch> named = FindBatch(cluster, word);
  if (!named.ok()) return named.status();
  const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(named->batch);
  if (!status.ok()) return status.status();
  RunTimes times(absl::StrCat("batch ", named->batch));
  if (status->progress.ok() + status->progress.failed() > kRunTimesMax) return times.TooMany();
  RangeSet all;
  all.Add(0, kTasksPerBatchMax);
  const auto measured = ReadMeasuredTimes(cluster, named->batch, all);
  if (!measured.ok()) return measured.status();
  client::ValueReader values(cluster, named->batch);
  for (const MeasuredTime& time : *measured) {
    values.SkipTo(time.task);
    const absl::StatusOr<std::string> payload = values.Of(time.task);
    if (!payload.ok()) return payload.status();
    if (absl::Status added = times.Add(*payload, time.run, time.ok); !added.ok()) return added;
  }
  times.Finish();
  return times;
}

}  // namespace fanmill::cli
