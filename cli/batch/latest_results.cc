#include "cli/batch/latest_results.h"

#include <algorithm>
#include <memory>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/output/family_words.h"
#include "batch/output/worker_hosts.h"
#include "cli/batch/fetch.h"
#include "cli/batch/stored_payloads.h"
#include "lib/core/count_text.h"
#include "lib/core/handlers.h"
#include "lib/core/range_algebra.h"
#include "lib/core/status_macros.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

// Prints the latest result of each task of a family through one Output, in which each task has its
// place of the first batch. It reads the newest batch first. That shows which tasks a running retry
// leaves to the older ones, and -k has to hold back only the few outputs of retries. R190
class LatestResults {
 public:
  LatestResults(client::Cluster& cluster, client::Family family, LatestOptions wanted)
      : cluster_(cluster), family_(std::move(family)), wanted_(std::move(wanted)) {}

  // Returns the exit code.
  absl::StatusOr<int> Print(const NamedBatch& named) {
    ASSIGN_OR_RETURN(const RangeSet chosen, NumbersIn(family_, named.numbers));
    RETURN_IF_ERROR(Open(chosen));
    const bool is_running = !Intersect(chosen, family_.open).empty();
    if (!wanted_.failed) RETURN_IF_ERROR(WriteUnfinished(Intersect(chosen, family_.open), false));
    unread_ = chosen;
    for (const auto& [batch, each] : family_.batches | std::views::reverse)
      RETURN_IF_ERROR(PrintBatch(batch, each));
    RETURN_IF_ERROR(output_->Finish());
    if (is_running) {
      ASSIGN_OR_RETURN(family_, client::ReadFamily(cluster_, named.batch));
    }
    ASSIGN_OR_RETURN(const RangeSet all, NumbersIn(family_, std::nullopt));
    unread_ = Subtract(Intersect(unread_, all), Unite(family_.ok, family_.withdrawn));
    RETURN_IF_ERROR(WriteUnfinished(wanted_.failed ? failed_ : Unite(failed_, unread_), true));
    return files_.ExitCode(std::max(code_, ConcludeAll(Intersect(chosen, all))));
  }

 private:
  absl::Status Open(const RangeSet& chosen) {
    const std::string& folder = wanted_.output.return_to;
    pb::Spec spec;
    if (wanted_.reads_values || !folder.empty()) {
      ASSIGN_OR_RETURN(spec, SpecOfFamily(cluster_, family_));
    }
    spec.clear_numbers();
    TaskWords words = wanted_.reads_values ? WordsOf(spec) : TaskWords();
    const std::string& handler = family_.batches.rbegin()->second.status.progress.handler();
    words.is_tool = words.is_tool || (!handler.empty() && IsTool(handler));
    words.host = [this](const client::Result& result) { return hosts_.Of(result); };
    words.read_payload = [this](uint64_t task) -> absl::StatusOr<std::optional<std::string>> {
      RangeSet number;
      number.Add(task + 1);
      if (!read_payload_) return std::nullopt;
      return read_payload_(numbers_.PositionsOf(number).ranges().begin()->first);
    };
    wanted_.output.only_tasks =
        TaskNumbers().PositionsOf(wanted_.failed ? Subtract(chosen, family_.ok) : chosen);
    ASSIGN_OR_RETURN(output_, Output::Open(wanted_.output, std::move(words)));
    if (folder.empty()) return absl::OkStatus();
    RETURN_IF_ERROR(NoticeOtherOwner(cluster_, family_.first()));
    return files_.OpenTarget(folder, spec);
  }

  absl::Status PrintBatch(uint32_t batch, const client::Relative& each) {
    const RangeSet due =
        each.is_deleted ? each.tasks : Unite(Unite(each.ok, each.failed), each.open);
    const RangeSet own = Intersect(unread_, due);
    if (each.is_deleted && each.tasks.empty()) {
      Say(absl::StrCat("the retry in batch ", batch, " was deleted, so its results are missing"));
      code_ = kExitUnable;
    }
    if (each.status.is_cancelled() && !each.status.ended()) {
      files_.Begin(cluster_, batch);
      RETURN_IF_ERROR(files_.AwaitSnapshots(batch));
    }
    if (own.empty()) return absl::OkStatus();
    numbers_ = TaskNumbers(each.tasks.Pack());
    const RangeSet positions = numbers_.PositionsOf(own);
    StoredPayloads payloads(cluster_, batch, wanted_.output.tag);
    ASSIGN_OR_RETURN(const TaskWords words, wanted_.reads_values ? payloads.Words() : TaskWords());
    read_payload_ = words.read_payload;
    hosts_ = {};
    hosts_.Use(cluster_, batch);
    const auto on_result = [this](const client::Result& result) {
      if (!result.part && !result.ok()) failed_.Add(result.task + 1);
    };
    absl::StatusOr<Followed> followed = Follow(cluster_, batch, *output_,
                                               {.stop = [] { return SignalSeen() != 0; },
                                                .on_result = on_result,
                                                .only_failed = wanted_.failed,
                                                .only_tasks = positions,
                                                .in_family = &numbers_,
                                                .files = &files_});
    read_payload_ = nullptr;
    if (client::IsDeleted(followed.status())) {  // The older results of these tasks are outdated.
      Say(std::string(followed.status().message()));
      code_ = kExitUnable;
      unread_ = Subtract(std::move(unread_), own);
      return absl::OkStatus();
    }
    RETURN_IF_ERROR(followed.status());
    if (followed->reader_gone) return NobodyReads();
    if (!followed->ended) return absl::CancelledError("interrupted");
    RangeSet ended = own;
    if (followed->end.cancelled_tasks > 0) {
      const auto ends = client::ReadEnds(cluster_, batch, &positions);
      if (!ends.ok() && !client::IsDeleted(ends.status())) return ends.status();
      ended = ends.ok() ? numbers_.NumbersOf(Unite(ends->ok, ends->failed)) : RangeSet();
    }
    unread_ = Subtract(std::move(unread_), ended);
    if (followed->missing > 0) code_ = Conclude(batch, *followed);
    failures_.push_back(std::move(followed->failures));
    return absl::OkStatus();
  }

  absl::Status WriteUnfinished(const RangeSet& numbers, bool wants_stopped) {
    const auto written = WriteLatestUnfinished(cluster_, family_, numbers, wants_stopped, files_);
    if (written.ok()) files_.SayWritten(*written);
    return written.status();
  }

  int ConcludeAll(const RangeSet& chosen) {
    const RangeSet failed = Subtract(failed_, family_.withdrawn);
    if (!failed.empty()) {
      SayAbout(family_.first(),
               absl::StrCat(failed.size(), " of ", CountText(chosen.size(), "task"),
                            " failed in their latest run"));
      for (const Failures& each : failures_) SayFailures(each);
    }
    if (!unread_.empty())
      Say("a cancel has left no result of " + TasksText(family_.first(), unread_));
    const std::string command = RetryCommand(family_, family_.Unmended(Unite(failed, unread_)));
    if (!command.empty()) Advise("to run the rest: " + command);
    return !unread_.empty() ? kExitCancelled : failed.empty() ? kExitOk : kExitTaskFailed;
  }

  client::Cluster& cluster_;
  client::Family family_;
  LatestOptions wanted_;
  // These three belong to the batch that is being read.
  TaskNumbers numbers_;
  decltype(TaskWords::read_payload) read_payload_;
  WorkerHosts hosts_;
  std::unique_ptr<Output> output_;
  ReturnedFiles files_;
  RangeSet unread_;  // numbers
  RangeSet failed_;  // numbers
  std::vector<Failures> failures_;
  int code_ = kExitOk;
};

}  // namespace

absl::StatusOr<int> PrintLatest(client::Cluster& cluster, client::Family family,
                                const NamedBatch& named, LatestOptions wanted) {
  return LatestResults(cluster, std::move(family), std::move(wanted)).Print(named);
}

}  // namespace fanmill::cli
