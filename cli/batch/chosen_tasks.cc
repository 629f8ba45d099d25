#include "cli/batch/chosen_tasks.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/client/await.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

// The controller learns the size of a batch a moment after `submit` has returned.
constexpr Duration kNewTasksDelayMax = Seconds(1);

}  // namespace

std::string ChosenTasks::Text() const {
  return absl::StrCat(positions.size() == 1 ? "task " : "tasks ", batch(), ".",
                      NumbersText(numbers.NumbersOf(positions)));
}

absl::StatusOr<ChosenTasks> ChooseTasks(client::Cluster& cluster, const NamedBatch& named) {
  absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(named.batch);
  if (!status.ok()) return status.status();
  absl::StatusOr<TaskNumbers> numbers = ReadTaskNumbers(cluster, status->progress);
  if (!numbers.ok()) return numbers.status();
  const Instant deadline = Now() + kNewTasksDelayMax;
  for (client::EverLonger pause; status.ok(); status = cluster.StatusOf(named.batch)) {
    absl::StatusOr<RangeSet> positions = PositionsOf(*named.numbers, status->progress, *numbers);
    if (positions.ok()) {
      return ChosenTasks{*std::move(status), *std::move(numbers), *std::move(positions)};
    }
    const bool may_grow = !status->progress.sealed() && !status->ended();
    if (!may_grow || Now() >= deadline) return positions.status();
    WaitFor(pause.Next());
  }
  return status.status();
}

}  // namespace fanmill::cli
