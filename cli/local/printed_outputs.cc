#include "cli/local/printed_outputs.h"

#include <filesystem>
#include <ranges>
#include <system_error>
#include <vector>

#include "cli/local/embedded_cluster.h"
#include "cli/local/kept_run.h"
#include "cli/local/reopened_batch.h"
#include "cli/local/run_facts.h"
#include "cli/local/run_progress.h"
#include "lib/journal/state_directory.h"

namespace fanmill::cli {
namespace {

// A smaller ledger stays: to delete its results would free next to nothing.
constexpr uint64_t kTrimmedBytesMin = uint64_t{4} << 20;

// Returns the bytes of the run's results, printed or not.
uint64_t ResultBytes(const std::string& run) {
  const std::string ledger = std::filesystem::path(JournalIn(run, kLedger)).filename();
  uint64_t bytes = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(run, error), end; !error && entry != end;
       entry.increment(error)) {
    if (entry->path().filename().string().starts_with(ledger)) {
      bytes += KeptRun::BytesOf(entry->path());
    }
  }
  return bytes;
}

// Returns whether the run has no printed outputs any more.
bool DropPrintedOutputs(const std::string& state, uint64_t number) {
  if (StateDirectory::IsHeld(KeptRun::PathOf(state, number))) return false;
  const absl::StatusOr<KeptRun> run = KeptRun::TakeUp(state, number);
  if (!run.ok()) return false;
  const absl::StatusOr<RunFacts> facts = RunFacts::Read(run->path());
  if (!facts.ok() || facts->round > 1) return false;  // these tasks could not run again
  const absl::StatusOr<ProgressFile> progress = ProgressFile::Open(run->ProgressOf(1), false);
  if (!progress.ok() || !progress->last().over()) return false;
  const absl::StatusOr<ReopenedBatch> batch = ReopenedBatch::Read(
      run->path(), facts->durability, static_cast<uint32_t>(progress->last().batch));
  return batch.ok() && batch->has_tasks() && batch->is_complete() && batch->DropResults().ok();
}

}  // namespace

void TrimPrintedOutputs(const std::string& state, uint64_t bytes_max) {
  const std::vector<uint64_t> numbers = KeptRun::Numbers(state);
  uint64_t stored = 0;
  for (const uint64_t number : numbers | std::views::reverse) {
    const uint64_t bytes = ResultBytes(KeptRun::PathOf(state, number));
    const bool fits = number == numbers.back() || stored + bytes <= bytes_max;
    if (fits || bytes < kTrimmedBytesMin || !DropPrintedOutputs(state, number)) stored += bytes;
  }
}

}  // namespace fanmill::cli
