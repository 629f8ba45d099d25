#include "cli/local/earlier_outputs.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/output/result_directory.h"
#include "cli/local/reopened_batch.h"
#include "cli/local/resume_hint.h"
#include "cli/local/run_progress.h"
#include "cli/local/run_state.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr size_t kRangesNamedMax = 10;
constexpr size_t kEmptiedShownBytes = 300;

struct Round {
  ProgressFile progress;
  ReopenedBatch batch;
};

absl::StatusOr<std::vector<Round>> RoundsOf(const RunOrder& order) {
  std::vector<Round> rounds;
  const bool synced = order.facts.durability == Durability::kFull;
  for (uint32_t round = 1; round <= order.facts.round; ++round) {
    auto progress = ProgressFile::Open(order.kept_run().ProgressOf(round), synced);
    if (!progress.ok()) return progress.status();
    auto batch = ReopenedBatch::Read(order.kept_run().path(), order.facts.durability,
                                     static_cast<uint32_t>(progress->last().batch));
    if (!batch.ok()) return batch.status();
    rounds.push_back({*std::move(progress), *std::move(batch)});
  }
  return rounds;
}

uint64_t GoneIn(const std::vector<Round>& rounds) {
  uint64_t gone = 0;
  for (const Round& round : rounds) gone += round.batch.gone().size();
  return gone;
}

// Whether the tasks whose results were deleted can run again. Those of an earlier round would run
// beside their own repetition.
bool CanRunGone(const RunOrder& order, const std::vector<Round>& rounds) {
  return order.facts.round == 1 && rounds.front().batch.has_tasks();
}

// "3, 7-900", by the numbers that people use.
std::string NumbersOf(const RangeSet& tasks) {
  std::string text;
  size_t named = 0;
  for (const auto& [begin, end] : tasks.ranges()) {
    if (named++ == kRangesNamedMax) return text + ", ...";
    absl::StrAppend(&text, text.empty() ? "" : ", ", begin + 1);
    if (end > begin + 1) absl::StrAppend(&text, "-", end);
  }
  return text;
}

std::string IndexOfResults(const RunOrder& order) {
  const std::string& results = order.options.output.results;
  return results.empty() ? "" : results + kResultIndex;
}

// The file or directory that had what the run wrote, and has it no longer. Empty: there is none.
std::string EmptiedBy(const RunOrder& order) {
  std::error_code error;
  const std::string index = IndexOfResults(order);
  if (!index.empty() && !std::filesystem::exists(index, error)) {
    return Printable(order.options.output.results, kEmptiedShownBytes);
  }
  // A user who edits a file and then appends to it does not want a second copy.
  if (!order.options.PrintsToStdout() || order.stdout_target.is_continued) return "";
  for (const StdoutTarget& target : order.facts.printed_to) {
    if (!order.stdout_target.IsSameFile(target) || target.HasAll()) continue;
    return order.stdout_target.name.empty() ? "stdout" : order.stdout_target.name;
  }
  return "";
}

// The next call continues with the rest.
absl::Status Refuse(RunOrder& order, const std::string& why) {
  std::erase_if(order.facts.printed_to,
                [&order](const StdoutTarget& to) { return order.stdout_target.IsSameFile(to); });
  if (const std::string index = IndexOfResults(order); !index.empty()) {
    std::error_code error;
    std::filesystem::create_directories(order.options.output.results, error);
    std::ofstream(index, std::ios::app).close();
  }
  if (absl::Status written = order.facts.Write(order.kept_run().path()); !written.ok())
    return written;
  return absl::InvalidArgumentError(why);
}

// `emptied`: what lacks the outputs; empty: --all-output asks for them.
absl::Status CheckStored(RunOrder& order, const std::vector<Round>& rounds,
                         const std::string& emptied) {
  const uint64_t gone = GoneIn(rounds);
  const bool direct = order.options.direct();
  const bool can_run = !direct && CanRunGone(order, rounds);
  if (!direct && (gone == 0 || (can_run && emptied.empty()))) return absl::OkStatus();
  const std::string not_stored =
      direct
          ? std::string(order.options.ungrouped ? "-u" : "--line-buffer") + " does not store them"
          : absl::StrCat("those of ", CountText(gone, "task"), " are no longer stored");
  if (emptied.empty()) {
    return absl::InvalidArgumentError(absl::StrCat("--all-output cannot print the outputs of run ",
                                                   order.kept_run().number(), ": ", not_stored,
                                                   ". To print all of them, start a new run"));
  }
  return Refuse(
      order,
      absl::StrCat(emptied, " no longer has the outputs that run ", order.kept_run().number(),
                   " wrote there, and ", not_stored, ". To get all outputs, ",
                   can_run ? "run these tasks again: " + HowToContinue(order, kAllOutput)
                           : "start a new run",
                   ". To get only the rest: ", HowToContinue(order)));
}

absl::Status PrintAllAgain(RunOrder& order, const std::string& emptied) {
  absl::StatusOr<std::vector<Round>> rounds = RoundsOf(order);
  if (!rounds.ok()) return rounds.status();
  std::erase_if(*rounds, [](const Round& round) { return round.progress.last().is_new(); });
  if (rounds->empty()) return absl::OkStatus();
  if (absl::Status stored = CheckStored(order, *rounds, emptied); !stored.ok()) return stored;
  if (!emptied.empty()) {
    Say(absl::StrCat(emptied,
                     " no longer has the outputs that this run wrote there; writing all "
                     "of them again"));
  }
  for (Round& round : *rounds) {
    const RangeSet& gone = round.batch.gone();
    if (!gone.empty()) {
      Say(absl::StrCat("running again, because the output is no longer stored: task",
                       gone.size() == 1 ? " " : "s ", NumbersOf(gone)));
      if (absl::Status again = round.batch.RunGoneAgain(); !again.ok()) return again;
    }
    const RunProgress last = round.progress.last();
    absl::Status written =
        round.progress.Write({.batch = last.batch, .tasks = last.tasks, .sealed = last.sealed});
    if (!written.ok()) return written;
    std::error_code error;  // they may succeed this time
    if (!gone.empty()) std::filesystem::remove(order.kept_run().FailedOf(1), error);
  }
  order.facts.printed_to.clear();
  return absl::OkStatus();
}

// Another program may have appended to the file too, so its end is not cut off.
void WarnOfRepeatedOutputs(const RunOrder& order) {
  if (order.facts.printed_to.empty() || !order.options.PrintsToStdout() ||
      !WasKilled(order.kept_run()))
    return;
  const StdoutTarget& last = order.facts.printed_to.back();
  const StdoutTarget& next = order.stdout_target;
  const bool has_grown = next.IsSameFile(last) && next.bytes > last.bytes;
  if (has_grown && !order.options.direct()) {
    Say(absl::StrCat("the run was killed while it printed, so bytes ", last.bytes + 1, " to ",
                     next.bytes, " of ", next.name.empty() ? "stdout" : next.name,
                     " hold outputs that it prints again; delete them afterwards, except for what "
                     "other programs have appended"));
  } else if (has_grown || (last.kind == StdoutTarget::Kind::kPassed && last.HasSome())) {
    Say("the run was killed, so its last outputs may be printed again");
  }
}

}  // namespace

absl::Status NotePrinted(const KeptRun& kept, RunFacts& facts) {
  if (facts.printed_to.empty()) return absl::OkStatus();
  const auto progress = ProgressFile::Open(kept.ProgressOf(facts.round), false);
  if (!progress.ok()) return progress.status();
  uint64_t& bytes = facts.printed_to.back().bytes;
  bytes = std::max(bytes, progress->last().stdout_bytes);
  return absl::OkStatus();
}

absl::Status ResumeOutputs(RunOrder& order, bool all) {
  std::vector<StdoutTarget>& printed_to = order.facts.printed_to;
  const std::string emptied = all ? "" : EmptiedBy(order);
  if (all || !emptied.empty()) {
    if (absl::Status again = PrintAllAgain(order, emptied); !again.ok()) return again;
  } else {
    WarnOfRepeatedOutputs(order);
  }
  if (printed_to.empty() || !order.stdout_target.Follows(printed_to.back())) {
    printed_to.push_back(order.stdout_target);
  }
  auto progress = ProgressFile::Open(order.kept_run().ProgressOf(order.facts.round), false);
  if (!progress.ok()) return progress.status();
  RunProgress shown = progress->last();
  shown.stdout_bytes = order.stdout_target.bytes;  // this part has not printed yet
  if (absl::Status written = progress->Write(shown); !written.ok()) return written;
  return order.facts.Write(order.kept_run().path());
}

bool HasOutputsToPrint(RunOrder& order) {
  const bool stores = order.options.PrintsToStdout() && !order.options.direct() &&
                      !order.stdout_target.IsDiscarded();
  if (!order.goes_on || !stores || !NotePrinted(order.kept_run(), order.facts).ok()) return false;
  const std::vector<StdoutTarget>& printed_to = order.facts.printed_to;
  const auto is_whole = [](const StdoutTarget& to) { return !to.HasSome() || to.HasAll(); };
  const bool all_here =
      std::ranges::count_if(printed_to, &StdoutTarget::HasSome) == 1 && printed_to.back().HasSome();
  if (all_here || std::ranges::all_of(printed_to, is_whole)) return false;
  const absl::StatusOr<std::vector<Round>> rounds = RoundsOf(order);
  if (!rounds.ok()) return false;
  const std::string not_repeated = "outputs that this run printed elsewhere are not repeated";
  if (const uint64_t gone = GoneIn(*rounds); gone > 0 && !CanRunGone(order, *rounds)) {
    Say(absl::StrCat(not_repeated, "; those of ", CountText(gone, "task"),
                     " are no longer stored"));
    return false;
  }
  const bool to_file = order.stdout_target.kind == StdoutTarget::Kind::kFile;
  Say(absl::StrCat(not_repeated,
                   "; to print all of them: ", ContinueCommand(order, order.kept_run().number()),
                   kAllOutput, to_file ? " > FILE" : ""));
  return true;
}

}  // namespace fanmill::cli
