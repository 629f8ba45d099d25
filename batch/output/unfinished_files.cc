// The part of ReturnedFiles that writes the files of snapshots. R293
#include <functional>
#include <map>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "batch/output/follow.h"
#include "batch/output/returned_files.h"
#include "lib/client/await.h"
#include "lib/core/count_text.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

// A task replaces its checkpoint at any time, and the sink may then delete the old one.
constexpr int kSnapshotTriesMax = 5;

}  // namespace

absl::StatusOr<ReturnedFiles::Snapshots> ReturnedFiles::WriteUnfinished(const RangeSet* tasks,
                                                                        bool wants_stopped) {
  wants_stopped = wants_stopped && returns_failed_;
  if (!target_ || !(has_checkpoints_ || wants_stopped)) return Snapshots();
  RETURN_IF_ERROR(Connect(true));
  target_->SetMark(Mark::kUnfinished);
  const absl::Cleanup restore = [this] {
    target_->SetMark(Mark::kResult);
    Begin(*cluster_, batch_);
  };
  Snapshots written;
  RangeSet again;
  for (int tries = 1; tries == 1 || !again.empty(); ++tries) {
    ASSIGN_OR_RETURN(const Snapshots chosen,
                     ChooseSnapshots(tries == 1 ? tasks : &again, wants_stopped));
    again.Clear();
    ahead_.emplace(store_->downloader(), [this](const pb::FileEntry& file) { return !Has(file); });
    for (const pb::Snapshot& snapshot : chosen) {
      pb::Attachment attachment;
      *attachment.mutable_files() = snapshot.files();
      ahead_->Add(attachment);
      arrivals_.push_back({.number = snapshot.number(),
                           .attachment = std::move(attachment),
                           .is_snapshot = true,
                           .may_vanish = tries < kSnapshotTriesMax});
    }
    for (const pb::Snapshot& snapshot : chosen) {
      if (fetched_ == 0) RETURN_IF_ERROR(FetchSome());
      client::Result unused;
      RETURN_IF_ERROR(Conclude(arrivals_.front(), unused));
      if (arrivals_.front().has_vanished) again.Add(snapshot.task());
      if (arrivals_.front().is_readable && !arrivals_.front().is_unwritten)
        written.push_back(snapshot);
      arrivals_.pop_front();
      --fetched_;
    }
    std::erase_if(written, [&](const pb::Snapshot& each) { return again.Contains(each.task()); });
  }
  Report();
  return written;
}

absl::Status ReturnedFiles::AwaitSnapshots(uint32_t batch) {
  if (!target_ || !(has_checkpoints_ || returns_failed_)) return absl::OkStatus();
  client::WaitingReasons reasons;
  const auto on_still = [&](const pb::BatchProgress& progress) {
    if (reasons.IsNew(progress)) SayWaiting(batch, progress.waiting());
  };
  const auto status =
      client::AwaitEnd(*cluster_, batch, {on_still, std::bind_front(SayOutage, batch)},
                       [] { return SignalSeen() != 0; });
  return status.ok() && !status->ended() ? absl::CancelledError("interrupted") : status.status();
}

// The checkpoint of a task comes last, because only its files are consistent.
absl::StatusOr<ReturnedFiles::Snapshots> ReturnedFiles::ChooseSnapshots(const RangeSet* tasks,
                                                                        bool wants_stopped) {
  ASSIGN_OR_RETURN(const Snapshots all, store_->Snapshots(tasks, true));
  std::map<uint64_t, pb::Snapshot> stopped;
  Snapshots checkpoints;
  for (const pb::Snapshot& each : all) {
    if (each.kind() == pb::Snapshot::CHECKPOINT) checkpoints.push_back(each);
    if (wants_stopped && each.is_stopped() && each.kind() == pb::Snapshot::OUTPUT &&
        each.files().size() > 0)
      stopped[each.task()] = each;
  }
  // After a drain, a later attempt may have ended the task.
  RangeSet candidates;
  for (const auto& [task, snapshot] : stopped) candidates.Add(task);
  client::ResultReader results(*cluster_, batch_);
  results.OnlyTasks(candidates);
  while (!stopped.empty()) {
    ASSIGN_OR_RETURN(const std::optional<client::Result> result, results.Next(Duration{0}));
    if (!result) break;
    if (!result->part && result->status != pb::CANCELLED) stopped.erase(result->task);
  }
  Snapshots chosen;
  for (auto& [task, snapshot] : stopped) chosen.push_back(std::move(snapshot));
  chosen.insert(chosen.end(), checkpoints.begin(), checkpoints.end());
  return chosen;
}

bool ReturnedFiles::Has(const pb::FileEntry& file) const {
  return !file.is_link() && HasContent(JoinPath(folder_, file.path()), file.content());
}

void ReturnedFiles::SayWritten(const Snapshots& written) const {
  RangeSet numbers;
  for (const pb::Snapshot& each : written) numbers.Add(each.number());
  if (numbers.empty()) return;
  Say(absl::StrCat("wrote the files of ", CountText(numbers.size(), "unfinished task"), " to ",
                   PathText(folder_)));
}

}  // namespace fanmill::cli
