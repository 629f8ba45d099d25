// What earlier rounds of the run printed, once more (--all-output).
#include <string>
#include <utility>
#include <vector>

#include "cli/local/kept_values.h"
#include "cli/local/running.h"
#include "lib/client/value_reader.h"

namespace fanmill::cli {

// The first round has no `repeated` tasks.
TaskWords Running::WordsOfRound(const std::vector<FailedTask>& repeated, TaskValues& values) const {
  pb::Spec spec = spec_;
  *spec.mutable_numbers() = PackNumbers(repeated);
  TaskWords words = WordsOf(spec, &values);
  if (!order_.KeepsNumbers()) words.command = WordsOf(RecipeOf(spec)).command;
  return words;
}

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
  TaskWords words = WordsOfRound({}, first_values_);
  if (round > 1) {
    auto tasks = FailedTasksFile::Read(order_.kept_run().FailedOf(round - 1));
    if (!tasks.ok()) return tasks.status();
    for (size_t task = 0; task < tasks->size(); ++task)
      failed_before.Add(task, (*tasks)[task].payload);
    words = WordsOfRound(*tasks, failed_before);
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
