// What earlier rounds of the run printed, once more (--all-output).
#include <string>
#include <utility>
#include <vector>

#include "cli/local/kept_values.h"
#include "cli/local/running.h"
#include "lib/client/value_reader.h"

namespace fanmill::cli {

// Before the ventilator opens the manifest, which has its values.
absl::Status Running::ReadFirstRound() {
  if (order_.facts.round == 1) return absl::OkStatus();
  const auto progress = ProgressFile::Open(order_.kept_run().ProgressOf(1), false);
  if (!progress.ok()) return progress.status();
  if (progress->last().over()) return absl::OkStatus();
  return ReadKeptValues(JournalIn(order_.kept_run().path(), kManifest), order_.facts.durability,
                        static_cast<uint32_t>(progress->last().batch), KeptInto(first_values_))
      .status();
}

absl::Status Running::PrintEarlierRounds(client::Cluster& cluster) {
  for (uint32_t round = 1; round < order_.facts.round; ++round) {
    if (absl::Status printed = PrintRound(round, cluster); !printed.ok()) return printed;
  }
  return absl::OkStatus();
}

// Its tasks have all ended, so that what is there is all.
absl::Status Running::PrintRound(uint32_t round, client::Cluster& cluster) {
  auto progress = ProgressFile::Open(order_.kept_run().ProgressOf(round), options_.output.synced);
  if (!progress.ok()) return progress.status();
  if (progress->last().over()) return absl::OkStatus();
  OutputOptions output_options = options_.output;
  output_options.round = round;
  output_options.turn = progress->last().turn;
  TaskValues failed_before;
  TaskWords words = WordsOf(RecipeOf(spec_), round == 1 ? &first_values_ : &failed_before);
  if (round > 1) {
    auto tasks = FailedTasksFile::Read(order_.kept_run().FailedOf(round - 1));
    if (!tasks.ok()) return tasks.status();
    std::vector<uint64_t> numbers;
    for (const FailedTask& task : *tasks) {
      failed_before.Add(numbers.size(), task.payload);
      numbers.push_back(task.number);
    }
    words.number = [numbers](uint64_t task) {
      return task < numbers.size() ? numbers[task] : task + 1;
    };
  }
  auto output = Output::Open(output_options, std::move(words));
  if (!output.ok()) return output.status();
  RunProgress shown = progress->last();
  Watch watch;
  watch.from = shown.place;
  watch.stop = [this] { return stopping_.signal() != 0; };
  watch.no_more = [] { return true; };
  watch.on_shown = [&](std::optional<client::ReadPlace> place) {
    shown.turn = (*output)->turn();
    shown.place = place.value_or(shown.place);
    RunProgress now = progress_->last();
    now.stdout_bytes = StdoutTarget::BytesHere();
    absl::Status written = progress_->Write(now);
    return written.ok() ? progress->Write(shown) : written;
  };
  const absl::StatusOr<Followed> followed =
      Follow(cluster, static_cast<uint32_t>(shown.batch), **output, watch);
  if (!followed.ok()) return followed.status();
  if (followed->reader_gone) return absl::AbortedError("the reader has exited");
  if (!followed->ended) return absl::CancelledError("interrupted");
  shown.ok = followed->end.ok;
  shown.failed = followed->end.failed;
  shown.done = shown.ended();
  shown.done_failed = shown.failed;
  return progress->Write(shown);
}

}  // namespace fanmill::cli
