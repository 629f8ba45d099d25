#include "cli/local/run_choice.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/time.h"
#include "cli/local/kept_run.h"
#include "cli/local/run_options.h"
#include "cli/local/run_progress.h"
#include "cli/local/run_state.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"
#include "lib/journal/state_directory.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr size_t kCommandShownBytesMax = 60;
constexpr size_t kDirectoryShownBytesMax = 300;

std::string RowOf(const std::string& state, uint64_t number) {
  const std::string path = KeptRun::PathOf(state, number);
  const absl::StatusOr<RunFacts> facts = RunFacts::Read(path);
  if (!facts.ok()) return "";
  RunProgress shown;
  const std::string file = absl::StrCat(path, "/", KeptRun::ProgressName(facts->round));
  if (auto progress = ProgressFile::Open(file, false); progress.ok()) shown = progress->last();
  const std::string how = StateDirectory::IsHeld(path) ? "running" : WhyStopped(LeftWith(path));
  return absl::StrFormat("%6d  %-16s  %-22s %10d %10s %8d  %s\n", number,
                         absl::FormatTime("%Y-%m-%d %H:%M", absl::FromUnixSeconds(facts->began_s),
                                          absl::LocalTimeZone()),
                         how, shown.done, absl::StrCat(shown.tasks, shown.sealed ? "" : "+"),
                         shown.done_failed,
                         Printable(ShellQuote(facts->words), kCommandShownBytesMax));
}

// Whether another run came and went since this one stopped: each has a folder there for a while.
bool IsOutlived(const std::string& state, uint64_t number) {
  const std::filesystem::path run = KeptRun::PathOf(state, number);
  std::error_code error;
  const auto changed = std::filesystem::last_write_time(run.parent_path(), error);
  for (const auto& file : std::filesystem::directory_iterator(run, error)) {
    if (std::filesystem::last_write_time(file.path(), error) >= changed) return false;
  }
  return !error;
}

// Returns the run that `last` means. If a newer run has ended since, it is an error: repeating an
// old run in another directory may do harm.
absl::StatusOr<uint64_t> LastOf(const std::string& state, uint64_t number) {
  if (!IsOutlived(state, number)) return number;
  const absl::StatusOr<RunFacts> facts = RunFacts::Read(KeptRun::PathOf(state, number));
  if (!facts.ok()) return facts.status();
  return absl::NotFoundError(
      absl::StrCat("the last run finished; nothing to resume. The one before it (",
                   DescribeRun(number, *facts), ") can be resumed: fanmill continue ", number));
}

}  // namespace

int ListRuns(const std::vector<std::string>& states) {
  std::string table = absl::StrFormat("%6s  %-16s  %-22s %10s %10s %8s  %s\n", "RUN", "BEGAN",
                                      "ENDED", "DONE", "READ", "FAILED", "COMMAND");
  for (const std::string& state : states) {
    for (const uint64_t number : KeptRun::Numbers(state)) {
      absl::StrAppend(&table, RowOf(state, number));
    }
  }
  return PrintOut(table);
}

std::string StateWithRun(const std::string& run, const std::vector<std::string>& states) {
  uint64_t number = 0;
  (void)absl::SimpleAtoi(run, &number);
  const auto found = std::ranges::find_if(states, [number](const std::string& state) {
    const std::vector<uint64_t> numbers = KeptRun::Numbers(state);
    return number == 0 ? !numbers.empty() : std::ranges::count(numbers, number) > 0;
  });
  return found == states.end() ? states.front() : *found;
}

std::string DescribeRun(uint64_t number, const RunFacts& facts) {
  return absl::StrCat(
      "run ", number, ", started ",
      absl::FormatTime("%Y-%m-%d %H:%M", absl::FromUnixSeconds(facts.began_s),
                       absl::LocalTimeZone()),
      facts.directory.empty() ? "" : " in " + Printable(facts.directory, kDirectoryShownBytesMax),
      ": ", Printable(ShellQuote(facts.words), kCommandShownBytesMax));
}

absl::StatusOr<uint64_t> NumberOf(const std::string& text, const std::string& state) {
  uint64_t number = 0;
  if (absl::SimpleAtoi(text, &number)) return number;
  std::vector<uint64_t> numbers = KeptRun::Numbers(state);
  std::erase_if(numbers, [&state](uint64_t each) {
    std::error_code error;
    return !std::filesystem::exists(KeptRun::PathOf(state, each) + "/" + kRunFactsFile, error);
  });
  if (!numbers.empty()) return LastOf(state, numbers.back());
  return absl::NotFoundError(
      absl::StrCat("no unfinished run in ", state,
                   "/run; runs that succeed are deleted. To run only the values that were added to "
                   "a list of 1000 since: tail -n +1001 LIST | fanmill run ..."));
}

uint64_t RunWithResults(const std::string& state, const std::string& directory) {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::path wanted = fs::weakly_canonical(directory, error);
  for (const uint64_t number : KeptRun::Numbers(state)) {
    const absl::StatusOr<RunFacts> facts = RunFacts::Read(KeptRun::PathOf(state, number));
    if (!facts.ok()) continue;
    const absl::StatusOr<RunOptions> options = RunOptions::FromWords(facts->words);
    if (!options.ok() || options->output.results.empty()) continue;
    const fs::path results = fs::path(facts->directory) / options->output.results;
    if (fs::weakly_canonical(results, error) == wanted) return number;
  }
  return 0;
}

}  // namespace fanmill::cli
