#include "cli/batch/saved_attempts.h"

#include <array>
#include <optional>
#include <set>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "batch/output/failures.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "lib/core/status_macros.h"
#include "lib/core/task_set.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

AttemptKey KeyOfSnapshot(const pb::Snapshot& snapshot) {
  return {ChunkEpoch(snapshot.chunk()), snapshot.attempt()};
}

uint64_t SkippedBytes(const pb::Snapshot& snapshot) {
  return snapshot.out().skipped() + snapshot.err().skipped();
}

std::string EndOfAttempt(client::Result result) {
  result.attempt = 1;  // The heading has the number.
  return result.ok() ? "ok" : FailureText(result);
}

}  // namespace

std::string AttemptHeading(const ChosenTasks& task, uint32_t attempt, const std::string& host,
                           const std::string& state) {
  return absl::StrCat(task.Text(), ", attempt ", attempt, host.empty() ? "" : " on ",
                      Printable(host, kTypedBytesShown), ": ", state);
}

absl::Status SavedAttempts::Print(Filter wants) {
  const pb::BatchProgress& batch = task_.status.progress;
  // The sink does not know a batch before its start.
  if (!batch.started() && !task_.status.ended() && task_.status.phase != pb::RUNNING)
    return absl::OkStatus();
  RETURN_IF_ERROR(ListSnapshots());
  RETURN_IF_ERROR(PrintResults(wants));
  return PrintSnapshotsBefore({UINT64_MAX, 0}, wants);
}

absl::Status SavedAttempts::ListSnapshots() {
  RETURN_IF_ERROR(store_.Connect());
  ASSIGN_OR_RETURN(const auto snapshots, store_.Snapshots(&task_.positions, /*fetches=*/true));
  snapshots_.clear();
  for (const pb::Snapshot& snapshot : snapshots) {
    if (snapshot.kind() == pb::Snapshot::OUTPUT) snapshots_.push_back(snapshot);
  }
  return absl::OkStatus();
}

absl::Status SavedAttempts::PrintResults(Filter wants) {
  client::ResultReader reader(cluster_, task_.batch());
  reader.AllAttempts(task_.positions);
  std::set<AttemptKey> seen;            // A worker may have sent a failure twice.
  std::optional<client::Result> shown;  // Its own bytes follow those of its parts.
  while (true) {
    ASSIGN_OR_RETURN(std::optional<client::Result> next, reader.Next(Duration{0}));
    if (next.has_value() && next->part) {
      if (!shown.has_value()) continue;
      if (next->status == pb::LOST) Say("the sink no longer has a part of this output");
      if (next->status != pb::LOST) RETURN_IF_ERROR(Take(*next));
      continue;
    }
    if (shown.has_value()) RETURN_IF_ERROR(Take(*shown));
    shown.reset();
    if (!next.has_value()) return absl::OkStatus();
    const AttemptKey key{next->epoch, next->attempt};
    if (!seen.insert(key).second) continue;
    std::erase_if(snapshots_, [&](const auto& each) { return KeyOfSnapshot(each) == key; });
    RETURN_IF_ERROR(PrintSnapshotsBefore(key, wants));
    if (wants({key, AttemptHeading(task_, next->attempt, next->host, EndOfAttempt(*next))}))
      shown = std::move(next);
  }
}

absl::Status SavedAttempts::PrintSnapshotsBefore(AttemptKey key, Filter wants) {
  for (; !snapshots_.empty() && KeyOfSnapshot(snapshots_.front()) < key; snapshots_.pop_front()) {
    const pb::Snapshot& snapshot = snapshots_.front();
    const char* const state = snapshot.is_stopped() ? "stopped" : "no result";
    if (wants({KeyOfSnapshot(snapshot),
               AttemptHeading(task_, snapshot.attempt(), snapshot.host(), state),
               snapshot.is_stopped() && SkippedBytes(snapshot) == 0})) {
      RETURN_IF_ERROR(PrintSnapshot(snapshot));
    }
  }
  return absl::OkStatus();
}

absl::Status SavedAttempts::PrintSnapshot(const pb::Snapshot& snapshot) {
  if (SkippedBytes(snapshot) > 0) {
    Say("only the end of this output was saved; it lacks the first " +
        SizeText(SkippedBytes(snapshot)));
  }
  client::Result piece;
  piece.part = true;
  const auto print = [&](size_t, std::string_view bytes) {
    piece.text = bytes;
    return Take(piece);
  };
  for (const bool is_stderr : {false, true}) {
    piece.is_stderr = is_stderr;
    for (const pb::Content& part : (is_stderr ? snapshot.err() : snapshot.out()).parts()) {
      pb::FileEntry file;
      file.set_path("the output of " + task_.Text());
      *file.mutable_content() = part;
      const std::array<const pb::FileEntry*, 1> files = {&file};
      RETURN_IF_ERROR(store_.downloader().Files(files, print));
    }
  }
  if (!snapshot.is_stopped()) Say("the attempt may have printed more after this output was saved");
  return absl::OkStatus();
}

// The printer rejects a result once if it does not continue the live output.
absl::Status SavedAttempts::Take(const client::Result& result) {
  ASSIGN_OR_RETURN(const bool is_printed, printer_.PrintStored(result));
  return is_printed ? absl::OkStatus() : printer_.PrintStored(result).status();
}

}  // namespace fanmill::cli
