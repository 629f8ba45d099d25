#include "worker/files/checkpointer.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/hash/hash.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "lib/core/checkpoints.h"
#include "lib/core/handlers.h"
#include "lib/core/status_macros.h"
#include "lib/os/clock.h"
#include "lib/transfer/pieces.h"
#include "worker/exec/handler.h"
#include "worker/files/snapshot_watch.h"

namespace fanmill {
namespace {

constexpr Duration kLookAtFilesMin = Millis(5);
constexpr Duration kLookAtFilesMax = Seconds(1);
constexpr int kWorkPerLook = 20;  // Looks and copies each take about one part in so many.
constexpr Duration kFinalSaveSilenceMax = Seconds(30);
// SIGTERM ends a process within this time, unless it has a handler.
constexpr Duration kDiesWithin = Millis(100);
constexpr Duration kFileClockStep = Millis(10);
constexpr uint64_t kOneWriteBytes = 4096;  // A smaller file is whole or empty.
constexpr int64_t kFollowsWithinNs = kRestMax.count() * 1000;

Instant ChangeOf(const Stamp& stamp, Duration unix_offset) {
  return Instant(Seconds(stamp.changed_s) + Micros(stamp.changed_ns / 1000) - unix_offset);
}

// The times of a folder change with the files that the patterns leave out too.
bool AreSameFiles(const CheckpointFolder::Stamps& one, const CheckpointFolder::Stamps& other) {
  return std::ranges::equal(one, other, [](const auto& left, const auto& right) {
    return left.first == right.first && (S_ISDIR(left.second.mode) || left.second == right.second);
  });
}

// Compares the files at a task's end with those of its last set.
std::string WhyCutShort(const CheckpointFolder::Stamps& before,
                        const CheckpointFolder::Stamps& now) {
  int64_t rewritten_ns = INT64_MIN;  // the latest time that a changed file had in that set
  std::string empty;
  bool has_bytes = false;
  for (const auto& [path, stamp] : now) {
    const auto old = before.find(path);
    if (old != before.end() && old->second == stamp) continue;
    has_bytes = has_bytes || stamp.size > 0;
    if (stamp.size == 0) empty = path;
    if (old == before.end()) continue;
    const uint64_t had = old->second.size;
    if (had > kOneWriteBytes ? stamp.size < had - had / 100 : had > 0 && stamp.size == 0)
      return PathText(path) + " has shrunk";
    rewritten_ns = std::max(rewritten_ns, old->second.modified_ns);
  }
  // An empty file beside others marks their end.
  if (!has_bytes && !empty.empty()) return PathText(empty) + " is empty";
  for (const auto& [path, stamp] : now) {
    const auto old = before.find(path);
    if (old != before.end() && old->second == stamp && rewritten_ns != INT64_MIN &&
        stamp.modified_ns > rewritten_ns && stamp.modified_ns - rewritten_ns < kFollowsWithinNs)
      return PathText(path) + " has not followed the other files";
  }
  return "";
}

// An exception closes a half-written file, and ends with an ordinary exit code.
bool ShowsFailedWrite(const std::string& err) {
  const auto has = [](absl::string_view text, std::initializer_list<const char*> phrases) {
    return std::ranges::any_of(phrases,
                               [text](auto each) { return absl::StrContains(text, each); });
  };
  const size_t trace = err.rfind("Traceback (most recent call last)");
  return has(err, {"No space left on device", "Disk quota exceeded", "File too large"}) ||
         (trace != std::string::npos &&
          has(absl::string_view(err).substr(trace), {"dump(", "save", "write("}));
}

std::string LineageOf(const RunTasks& work) {
  const TaskToRun& task = work.tasks.front();
  const std::string own = ParseAttachment(task.attachment).value_or(pb::Attachment()).lineage();
  const uint64_t number = work.place != nullptr ? 1 : task.number;  // A gang has one for all parts.
  const std::string& owner = work.spec->owner();
  return Sha256(absl::StrCat(owner.size(), " ", owner, work.spec->files().checkpoints().lineage(),
                             own.empty() ? absl::StrCat("#", number) : " " + own));
}

}  // namespace

Checkpointer::Checkpointer(FileSupply& supply, WorkRoot& root, const RunTasks& work,
                           Attempt attempt)
    : supply_(supply),
      root_(root),
      work_(work),
      attempt_(std::move(attempt)),
      every_(CheckpointInterval(*work.spec)),
      snapshot_(SnapshotOf(work.tasks.front(), pb::Snapshot::CHECKPOINT)) {
  snapshot_.set_lineage(LineageOf(work));
}

absl::Status Checkpointer::Begin(const Errand& errand, const std::string& folder) {
  const TaskToRun& task = work_.tasks.front();
  ReturnPatterns patterns;
  for (const std::string& text :
       ExpandPaths(errand.spec.files().checkpoints().paths(), RecipeOf(errand.spec), task.payload,
                   task.number, ValuesAre::kLiteralInPatterns)) {
    absl::StatusOr<PathPattern> pattern = PathPattern::Parse(text);
    if (!pattern.ok())
      return absl::InvalidArgumentError(absl::StrCat("--checkpoint: ", pattern.status().message()));
    patterns.after_success.push_back(*std::move(pattern));
  }
  const bool saves = work_.place == nullptr || task.task == 0;  // R283
  auto earlier = supply_.LoadCheckpoint(errand, snapshot_, saves);
  if (absl::IsDataLoss(earlier.status())) {
    notice_ =
        absl::StrCat("the task has begun without its checkpoint: ", earlier.status().message());
    earlier = nullptr;
  }
  RETURN_IF_ERROR(earlier.status());
  if (!folder_.has_value()) folder_.emplace(root_, folder, std::move(patterns));
  RETURN_IF_ERROR(root_.Guard([&] { return folder_->Restore(earlier->get(), errand.watch); },
                              FoldersOfSources({earlier->get()})));
  if (!saves) return absl::OkStatus();
  captured_ = restored_ = folder_->List();
  began_ = looked_ = Now();
  settling_.emplace(began_, every_);
  if (thread_.emplace().Start([this] { Watch(); })) return absl::OkStatus();
  return absl::UnavailableError(
      "cannot create a thread for the task's checkpoints; raise the limit of processes (ulimit "
      "-u)");
}

void Checkpointer::Watch() {
  while (!has_ended_) {
    Instant next = Look();
    if (!is_saved_ && Now() >= save_from_) Save();
    if (!is_saved_) next = std::min(next, save_from_);
    std::unique_lock lock(mutex_);
    ended_.wait_for(lock, next - Now(), [this] { return has_ended_.load(); });
  }
}

Instant Checkpointer::Look() {
  const Instant began = Now();
  const CheckpointFolder::Stamps listed = folder_->List();
  const Duration unix_offset = UnixOffset();
  std::vector<Settling::Sight> sights;
  for (const auto& [path, stamp] : listed) {
    const auto restored = restored_.find(path);
    if (S_ISDIR(stamp.mode) || (restored != restored_.end() && restored->second == stamp)) continue;
    // A file server's clock may differ from ours, so a change lies between the last two looks.
    sights.push_back({path,
                      absl::HashOf(stamp.inode, stamp.size, stamp.changed_s, stamp.changed_ns),
                      std::clamp(ChangeOf(stamp, unix_offset), looked_, began),
                      S_ISREG(stamp.mode) && folder_->IsOpenForWriting(path)});
  }
  looked_ = began;
  const Instant settles = settling_->Look(began, sights);
  const Duration pause_min = std::max(kLookAtFilesMin, (Now() - began) * kWorkPerLook);
  const Duration pause = std::min({(began - began_) / kWorkPerLook, every_ / 4, kLookAtFilesMax});
  settled_.clear();
  open_since_ = settles == kNever ? std::min(open_since_, began) : kNever;
  if (settles == kNever && began - open_since_ >= std::max(every_, kRestMax)) NoteOpenFile(sights);
  if (settles > began) return std::max(std::min(settles, began + pause), Now() + pause_min);
  if (!AreSameFiles(listed, captured_) && attempt_.is_whole()) {
    settled_ = listed;
    const TransferWatch until_end = [this](const TransferNews&) {
      return has_ended_ ? absl::AbortedError("") : absl::OkStatus();
    };
    if (began >= capture_from_) {
      const absl::Status captured = Capture(listed, until_end);
      if (!absl::IsAborted(captured)) OnTrouble(captured);
      // The next try copies only what has changed, so a large set can catch up with its task.
      if (absl::IsAborted(captured)) return Now() + pause_min;
      capture_from_ =
          began + (captured.ok() ? std::min((Now() - began) * kWorkPerLook, every_) : every_);
    }
  }
  return Now() + std::max(pause, pause_min);
}

void Checkpointer::NoteOpenFile(const std::vector<Settling::Sight>& sights) {
  const auto open = std::ranges::find_if(
      sights, [this](const auto& sight) { return sight.is_open && !settling_->IsLog(sight.path); });
  OnTrouble(absl::UnavailableError(absl::StrCat(
      "the task keeps ", PathText(open->path),
      " open for writing; if that is a log, name it *.log, or leave it out of --checkpoint")));
}

// The set is consistent if the task has changed nothing but its logs from the look until now.
absl::Status Checkpointer::Capture(const CheckpointFolder::Stamps& listed,
                                   const TransferWatch& watch) {
  const auto is_log = [this](const std::string& path) { return settling_->IsLog(path); };
  FileSet set;
  RETURN_IF_ERROR(root_.Guard([&] {
    ASSIGN_OR_RETURN(set, folder_->Copy(listed, copies_, is_log, watch));
    return absl::OkStatus();
  }));
  const CheckpointFolder::Stamps state = StateIn(listed);
  if (!AreSameFiles(state, StateIn(folder_->List()))) return absl::AbortedError("");
  const bool had_state = !StateIn(captured_).empty();
  const bool has_files =
      std::ranges::any_of(set, [](auto& file) { return !file.second->path.empty(); });
  // A task may delete its checkpoint before it writes the next one.
  if (state.empty() && (had_state || !has_files)) return absl::OkStatus();
  if (!state.empty() && !had_state)
    save_from_ = Instant{};  // Logs alone do not use the interval up.
  captured_ = listed;
  newest_ = std::move(set);
  snapshot_.set_taken_unix_us(UnixNowUs());
  is_saved_ = false;
  return absl::OkStatus();
}

CheckpointFolder::Stamps Checkpointer::StateIn(CheckpointFolder::Stamps stamps) const {
  std::erase_if(stamps, [this](const auto& file) {
    return S_ISDIR(file.second.mode) || settling_->IsLog(file.first);
  });
  return stamps;
}

void Checkpointer::Save() {
  save_from_ = Now() + every_;
  snapshot_.set_sequence(snapshot_.sequence() + 1);
  const TransferWatch patient = SnapshotWatch([this] {
    if (gives_up_) return Duration{-1};
    return attempt_.is_stopped() || is_cancelled_ ? kFinalSaveSilenceMax : Duration::max();
  });
  pb::FileBytes bytes;
  const absl::Status saved =
      supply_.SaveCheckpoint({work_.batch, *work_.spec, patient, bytes}, snapshot_, newest_);
  is_saved_ = saved.ok() || absl::IsAlreadyExists(saved);
  // A later attempt has saved its own, so no further work of this one could be saved.
  if (absl::IsAlreadyExists(saved)) return attempt_.stop();
  if (!gives_up_) OnTrouble(saved);
}

void Checkpointer::OnTrouble(const absl::Status& why) {
  if (why.ok()) return trouble_.clear();
  const std::string text = absl::StrCat("cannot save the checkpoint: ", why.message());
  if (std::exchange(trouble_, text) == text) return;
  supply_.on_notice(absl::StrCat("task ", snapshot_.number(), ": ", text));
  snapshot_.set_sequence(snapshot_.sequence() + 1);
  pb::Snapshot report = SnapshotOf(work_.tasks.front(), pb::Snapshot::TROUBLE);
  report.set_sequence(snapshot_.sequence());
  report.set_trouble(text.substr(0, kErrorLineBytesMax));
  supply_.SaveReport(work_.batch, report, {}, SnapshotWatch([] { return Seconds(5); }))
      .IgnoreError();
}

std::string Checkpointer::End(const TaskOutcome* outcome) {
  const bool is_ok = outcome == nullptr || outcome->status == pb::OK;
  const bool has_run = is_ok || (outcome->begun && outcome->status != pb::NOT_STARTED);
  is_cancelled_ = !is_ok && outcome->status == pb::CANCELLED;
  EndThread(is_ok || !has_run);
  if (!has_run) return "";
  if (!settling_.has_value()) return notice_;
  if (is_ok) {
    supply_.OnCheckpointsEnd(*work_.spec, snapshot_.lineage(), nullptr);
    return notice_;
  }
  const CheckpointFolder::Stamps listed = folder_->List();
  const bool has_changed = !AreSameFiles(listed, captured_);
  if (const std::string why = has_changed ? WhyUnfinished(listed, *outcome) : ""; !why.empty()) {
    // Stops often meet a write, and cost only one step.
    if (outcome->status == pb::FAILED || StateIn(captured_).empty())
      notice_ = "the checkpoint lacks the last changes of its files, because " + why;
  } else if (has_changed) {
    const absl::Status captured = Capture(listed, [](auto&) { return absl::OkStatus(); });
    if (!absl::IsAborted(captured)) OnTrouble(captured);
  }
  if (!is_saved_) Save();
  supply_.OnCheckpointsEnd(*work_.spec, snapshot_.lineage(), &newest_);
  return trouble_.empty() || (!notice_.empty() && is_saved_) ? notice_ : trouble_;
}

// The kernel closes the files of a process that dies, so they do not show a cut write.
std::string Checkpointer::WhyUnfinished(const CheckpointFolder::Stamps& listed,
                                        const TaskOutcome& outcome) const {
  const CheckpointFolder::Stamps state = StateIn(listed);
  if (!settled_.empty() && AreSameFiles(state, StateIn(settled_))) return "";
  const Duration unix_offset = UnixOffset();
  Instant changed{};
  for (const auto& [path, stamp] : state) {
    const auto before = captured_.find(path);
    if (before != captured_.end() && before->second == stamp) continue;
    if (folder_->IsOpenForWriting(path)) return PathText(path) + " is still open";
    changed = std::max(changed, ChangeOf(stamp, unix_offset));
  }
  if (std::string why = WhyCutShort(StateIn(captured_), state); !why.empty()) return why;
  if (outcome.status == pb::FAILED && ShowsFailedWrite(outcome.err_tail + outcome.err))
    return "the task has failed while it wrote";
  // The outcome of a tool does not show its signals.
  bool has_ended_itself =
      IsTool(work_.spec->handler()) ? outcome.status == pb::FAILED : !outcome.was_killed;
  if (outcome.stopped != kNever) {
    has_ended_itself =
        outcome.began + outcome.run < outcome.stopped + GraceOf(*work_.spec) &&
        changed >= outcome.stopped + (outcome.was_killed ? kDiesWithin : -kFileClockStep);
  }
  return has_ended_itself ? "" : "a signal may have cut them short";
}

std::vector<PathPattern> Checkpointer::ToReturn() const {
  return work_.spec->files().checkpoints().stays_behind() ? std::vector<PathPattern>()
                                                          : folder_->Present();
}

void Checkpointer::EndThread(bool gives_up) {
  gives_up_ = gives_up;
  {
    const std::lock_guard lock(mutex_);
    has_ended_ = true;
  }
  ended_.notify_one();
  thread_.reset();
}

}  // namespace fanmill
