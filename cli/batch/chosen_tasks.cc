#include "cli/batch/chosen_tasks.h"

#include <utility>

#include "batch/output/family_words.h"
#include "lib/client/await.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

// The controller learns the size of a batch a moment after `submit` has returned.
constexpr Duration kNewTasksDelayMax = Seconds(1);

}  // namespace

std::string ChosenTasks::Text() const { return TasksText(batch(), numbers.NumbersOf(positions)); }

absl::StatusOr<client::BatchStatus> StatusWithSize(client::Cluster& cluster, uint32_t batch,
                                                   uint64_t tasks) {
  const Instant deadline = Now() + kNewTasksDelayMax;
  for (client::EverLonger pause;; WaitFor(pause.Next())) {
    absl::StatusOr<client::BatchStatus> status = client::StatusOfNew(cluster, batch);
    const bool may_grow = status.ok() && !status->progress.sealed() && !status->ended();
    if (!may_grow || status->progress.tasks() >= tasks || Now() >= deadline) return status;
  }
}

absl::StatusOr<ChosenTasks> ChooseTasks(client::Cluster& cluster, const NamedBatch& named) {
  const RangeSet wanted = named.numbers.value_or(RangeSet());
  // A task's position is always below its number.
  const uint64_t highest = wanted.empty() ? 0 : wanted.ranges().rbegin()->second - 1;
  absl::StatusOr<client::BatchStatus> status = StatusWithSize(cluster, named.batch, highest);
  if (!status.ok()) return status.status();
  absl::StatusOr<TaskNumbers> numbers = ReadTaskNumbers(cluster, status->progress);
  if (!numbers.ok()) return numbers.status();
  absl::StatusOr<RangeSet> positions = PositionsOf(wanted, status->progress, *numbers);
  if (!positions.ok()) return positions.status();
  return ChosenTasks{*std::move(status), *std::move(numbers), *std::move(positions)};
}

}  // namespace fanmill::cli
