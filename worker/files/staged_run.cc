#include "worker/files/staged_run.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/handlers.h"
#include "lib/core/notes.h"
#include "lib/core/status_macros.h"
#include "lib/files/remote.h"
#include "lib/os/clock.h"
#include "lib/os/landlock.h"
#include "lib/os/process.h"
#include "lib/transfer/file_fault.h"
#include "worker/exec/tally.h"
#include "worker/exec/tool_workplace.h"
#include "worker/files/batch_software.h"
#include "worker/software/container.h"

namespace fanmill {
namespace {

constexpr Duration kStagedWait = Millis(5);
constexpr Duration kOutageWait = Millis(200);
constexpr int kGatherTriesMax = 3;
constexpr int kFilesFailedCode = 1;

// Returns the outcome of a command, whose RunTasks has one task.
TaskOutcome& OnlyOutcome(const TaskToRun& task, TasksRan& ran) {
  if (std::exchange(ran.ok_count, 0) > 0) {
    TaskOutcome& outcome =
        ran.outcomes.emplace_back(EndedAs(task, pb::OK, 0, std::exchange(ran.ok_run, Duration{0})));
    outcome.began = ran.ok_began;
    outcome.cpu = ran.ok_cpu;
    outcome.peak_kib = ran.ok_peak_kib;
  }
  return ran.outcomes.front();
}

// Turns the results of a group into stopped attempts, so that its tasks run again one at a time.
// Only the group's first task has certainly seen the sent files. R184
void DiscardResults(const TaskToRun& first, TasksRan& ran) {
  TaskToRun task = first;
  for (; ran.ok_count > 0; --ran.ok_count) {
    task.index = ran.ok_first + ran.ok_count - 1;
    if (task.index == first.index) break;
    ran.outcomes.push_back(EndedAs(task, pb::OK, 0, ran.ok_run / ran.ok_count));
    ran.ok_run -= ran.outcomes.back().run;
  }
  for (TaskOutcome& outcome : ran.outcomes) {
    if (outcome.index == first.index || !outcome.begun) continue;
    task.index = outcome.index;
    outcome = EndedAs(task, pb::CANCELLED, kTakesOneCode, outcome.run);
  }
}

}  // namespace

absl::StatusOr<RunTasks> StagedRun::Prepare() {
  if (ClearsFolder() && work_.tasks.size() > 1) return absl::OutOfRangeError("");
  const Instant began = Now();
  const Errand errand{work_.batch, *work_.spec, watch_, bytes_};
  absl::Status gathered = AwaitUploads();
  if (gathered.ok()) gathered = ExpandPatterns();
  for (int tries = 1; gathered.ok(); ++tries) {
    gathered = Gather(errand);
    if (gathered.ok() || tries == kGatherTriesMax) break;
    // The cache may have been deleted meanwhile, or its disk may have room after an eviction.
    if (absl::IsResourceExhausted(gathered)) tools_.supply.MakeRoom();
    if (absl::IsResourceExhausted(gathered) || absl::IsAborted(gathered) ||
        absl::IsUnavailable(gathered) || FaultOf(gathered) == FileFault::kOutage) {
      gathered = absl::OkStatus();
    }
  }
  if (gathered.ok()) gathered = Confine();
  if (gathered.ok()) gathered = OpenFeed();
  waited_ += Now() - began;
  if (gathered.ok()) return WorkInPlace();
  files_ = {};
  if (checkpointer_.has_value()) {  // The next task must not find a restored file.
    checkpointer_.reset();
    Returned none(folder_->root());
    folder_->Clear(*work_.spec, {}, false, none).IgnoreError();
  }
  return gathered;
}

absl::Status StagedRun::OnNews(const TransferNews& news) {
  if (!news.outage.empty()) batch_->outage.Note(Now(), news.outage);
  return is_stopped_ ? absl::CancelledError("stopped") : absl::OkStatus();
}

absl::Status StagedRun::AwaitUploads() {
  const Instant began = Now();
  std::unique_lock lock(mutex_);
  while (!batch_->has_upload_room && !is_stopped_) {
    batch_->upload_ended.wait_for(lock, kStagedWait);
    // The tasks go back, because other batches may need the slot.
    if (Now() < batch_->stalled_until.load()) return absl::CancelledError("the sink is full");
    // The ventilator knows no outage, and may send the same tasks again at once. R224
    if (Now() >= began + kOutageWait && !batch_->outage.Why(Now()).empty())
      return absl::CancelledError("an object store does not answer");
  }
  return watch_({});
}

absl::Status StagedRun::ExpandPatterns() {
  const pb::Files& files = work_.spec->files();
  const TaskToRun& task = work_.tasks.front();
  const auto expand = [&](const auto& words) {
    return words.empty() ? std::vector<std::string>()
                         : ExpandPaths(words, RecipeOf(*work_.spec), task.payload, task.number,
                                       ValuesAre::kLiteralInPatterns);
  };
  for (const bool is_ok : {true, false}) {
    for (const std::string& text : expand(is_ok ? files.returned() : files.returned_failed())) {
      absl::StatusOr<PathPattern> pattern = PathPattern::Parse(text);
      if (!pattern.ok()) {
        return absl::InvalidArgumentError(
            absl::StrCat(is_ok ? "--return: " : "--return-failed: ", pattern.status().message()));
      }
      (is_ok ? patterns_.after_success : patterns_.after_failure).push_back(*std::move(pattern));
    }
  }
  for (const std::string& glob : expand(files.return_excluded())) {
    patterns_.excluded.push_back(PathPattern::OfExclude(glob));
  }
  return absl::OkStatus();
}

std::unique_lock<std::timed_mutex> StagedRun::LockBatch() {
  std::unique_lock lock(batch_->mutex, std::defer_lock);
  // ThreadSanitizer knows timed locks only with the system's clock.
  while (!lock.try_lock_until(std::chrono::system_clock::now() + kStagedWait) && !is_stopped_)
    continue;
  return lock;
}

absl::Status StagedRun::AwaitSoftware(const Errand& errand) {
  if (!errand.spec.has_software()) return absl::OkStatus();
  const Instant began = Now();
  const auto lock = LockBatch();
  if (!lock) return watch_({});
  if (batch_->software == nullptr)
    batch_->software = std::make_shared<BatchSoftware>(tools_.supply, folder_->root());
  const auto software = batch_->software->Get(errand);
  software_ = software.value_or(nullptr);
  trees_ = batch_->software->trees();
  software_notice_ += batch_->software->TakeNotice();
  software_wait_ += Now() - began;
  return software.status();
}

absl::Status StagedRun::Gather(const Errand& errand) {
  files_ = {};
  absl::StatusOr<TaskFiles> files = tools_.supply.FilesOf(errand, work_.tasks.front());
  if (!files.ok()) return files.status();
  files_ = *std::move(files);
  if (absl::Status prepared = AwaitSoftware(errand); !prepared.ok()) return prepared;
  if (HasFolder() && !IsWorkersTool(errand.spec.handler())) return Furnish(errand);
  if (software_ != nullptr) folder_->Begin(KeepingOfWork());
  if (!HasFolder() && files_.own == nullptr && patterns_.after_success.empty())
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the task has files but no folder for them; a tool of the worker cannot have one");
}

absl::Status StagedRun::Furnish(const Errand& errand) {
  auto common = CommonFiles(errand);
  if (!common.ok()) return common.status();
  absl::Status furnished = folder_->Furnish(**common, files_.own.get(), patterns_, watch_);
  if (furnished.ok()) files_.own.reset();  // The folder has copies.
  if (absl::IsAborted(furnished)) {
    const std::lock_guard lock(batch_->mutex);
    if (batch_->common == *common) batch_->common.reset();
  }
  // The folder is repaired only between two RunTasks, so such a tool gets its tasks one by one.
  if (folder_->is_changed_by_tool() && work_.tasks.size() > 1) return absl::OutOfRangeError("");
  if (!furnished.ok()) return furnished;
  folder_->Begin(KeepingOfWork());
  if (!errand.spec.files().has_kept()) return BeginCheckpoints(errand);
  const KeptFiles& kept = tools_.root.kept();
  return folder_->root().Guard([&] { return kept.LinkInto(folder_->path(), errand.spec); },
                               {kept.FolderFor(errand.spec)});
}

ScratchFolder::Keeping StagedRun::KeepingOfWork() const {  // R291
  const pb::Files& files = work_.spec->files();
  const TaskToRun& task = work_.tasks.front();
  ScratchFolder::Keeping keeping;
  if (files.has_checkpoints()) {
    for (const std::string& text :
         ExpandPaths(files.checkpoints().paths(), RecipeOf(*work_.spec), task.payload, task.number,
                     ValuesAre::kLiteralInPatterns)) {
      if (auto pattern = PathPattern::Parse(text); pattern.ok())
        keeping.checkpoints.push_back(*std::move(pattern));
    }
  }
  if (files.discards()) return keeping;
  keeping.name = tools_.root.kept().NameOf(work_);
  keeping.tool_name = KeptFiles::NameOfTool(keeping.name, task.number);
  // Without a pattern of the user, the exclusion of a remote folder only prevents an upload.
  for (const PathPattern& glob : patterns_.excluded) {
    if (!files.returns_all() || RemoteFolderOf(files.remote(), glob.Literal()) == nullptr)
      keeping.deleted.push_back(glob);
  }
  if (software_ != nullptr) keeping.home = ContainerHome(*software_, work_.slot + 1);
  return keeping;
}

absl::Status StagedRun::BeginCheckpoints(const Errand& errand) {  // R294
  if (!errand.spec.files().has_checkpoints()) return absl::OkStatus();
  const TaskToRun& task = work_.tasks.front();
  const auto is_whole = [this, &task] {
    const std::vector<RunningAttempt> seen = tools_.executor.Inspect({work_.slot});
    return !seen.empty() && seen[0].is_whole && seen[0].task.chunk == task.chunk &&
           seen[0].task.index == task.index;
  };
  if (!checkpointer_.has_value()) {
    checkpointer_.emplace(tools_.supply, folder_->root(), work_,
                          Checkpointer::Attempt{is_whole, [this] { return is_stopped(); },
                                                [this, &task] {
                                                  tools_.stop({work_.slot, task.chunk, task.index});
                                                }});
  }
  return checkpointer_->Begin(errand, folder_->path());
}

// It has to precede the clearing of the folder.
void StagedRun::EndCheckpoints(TasksRan& ran) {
  if (!checkpointer_.has_value()) return;
  const std::string note = checkpointer_->End(ran.ok_count > 0 ? nullptr : &ran.outcomes.front());
  if (!note.empty()) AddNote("fanmill: " + note, OnlyOutcome(work_.tasks.front(), ran));
  const bool is_fetchable =
      tools_.supply.HasStore() || !work_.spec->files().checkpoints().stays_behind();
  if (is_fetchable && ran.ok_count == 0 && ran.outcomes.front().status != pb::OK)
    folder_->NoteSaved(checkpointer_->Saved());
  for (PathPattern& pattern : checkpointer_->ToReturn()) {
    patterns_.after_success.push_back(std::move(pattern));
  }
  checkpointer_.reset();
}

absl::StatusOr<std::shared_ptr<const Furnishing>> StagedRun::CommonFiles(const Errand& errand) {
  const auto lock = LockBatch();
  if (!lock) return watch_({});
  if (batch_->common != nullptr) return batch_->common;
  auto common = tools_.supply.CommonFiles(errand);
  if (common.ok()) batch_->common = *common;
  return common;
}

absl::Status StagedRun::Confine() {  // R302
  if (folder_->root().confinement() == nullptr) return absl::OkStatus();
  if (!HasFolder()) RETURN_IF_ERROR(folder_->MakeRoot());
  ruleset_ = folder_->RulesetFor(work_.spec->owner(), trees_);
  return ruleset_->status();
}

absl::Status StagedRun::OpenFeed() {
  const pb::Files& files = work_.spec->files();
  if (files_.block == nullptr && files.part_file().empty()) return absl::OkStatus();
  RETURN_IF_ERROR(RunWithin(ruleset_.get(), [&] {
    ASSIGN_OR_RETURN(feed_, files_.block != nullptr
                                ? Feed::OfWhole(std::move(files_.block))
                                : Feed::OfPart(files, work_.tasks.front().payload));
    return absl::OkStatus();
  }));
  const std::lock_guard lock(mutex_);
  stdin_ = feed_->TakeReadEnd();
  return absl::OkStatus();
}

RunTasks StagedRun::WorkInPlace() {
  auto place = std::make_shared<ToolWorkplace>();
  place->on_ready = [weak = std::weak_ptr(folder_), clears = ClearsFolder()](bool is_clean) {
    const std::shared_ptr<ScratchFolder> folder = weak.lock();
    return folder == nullptr ? nullptr : folder->OnToolReady(clears && is_clean);
  };
  place->software = software_;
  if (HasFolder()) place->env.push_back("FANMILL_FILES=" + folder_->path());
  if (work_.spec->files().scratch()) {
    place->cwd = folder_->path();
    place->env.push_back("PWD=" + folder_->path());
  }
  place->ruleset = ruleset_;
  if (work_.spec->files().scratch() || ruleset_ != nullptr)
    place->env.push_back("TMPDIR=" + folder_->root().ShortPath(folder_->temporary()));
  RunTasks work = work_;
  if (files_.value.has_value()) {
    auto value = std::make_shared<const std::string>(*std::exchange(files_.value, std::nullopt));
    work.tasks.front().payload = *value;
    work.owner = std::move(value);  // `work_` keeps the chunk.
  }
  const std::lock_guard lock(mutex_);
  place->stdin_fd = stdin_.get();
  work.workplace = std::move(place);
  return work;
}

void StagedRun::AddWait(TasksRan& ran) {
  ran.files_wait = std::exchange(waited_, Duration{0});
  ran.software_wait = std::exchange(software_wait_, Duration{0});
  ran.fetched_bytes = bytes_.fetched();
  ran.cached_bytes = bytes_.cached();
  ran.in_place_bytes = bytes_.in_place();
  ran.peer_bytes = bytes_.from_peers();
  ran.link_us = bytes_.link_us();
  ran.small_us = bytes_.small_us();
  ran.remote_bytes = bytes_.from_remote();
  ran.remote_us = bytes_.remote_us();
  bytes_.Clear();
}

void StagedRun::OnRan(TasksRan ran) {
  const std::lock_guard lock(mutex_);
  if (ran.idle) {
    stdin_ = FileDescriptor();
    has_ended_ = true;
  }
  reports_.push_back(std::move(ran));
  reported_.notify_one();
}

TasksRan StagedRun::AwaitEnd(absl::FunctionRef<void(TasksRan)> pass_on) {
  while (true) {
    std::unique_lock lock(mutex_);
    reported_.wait(lock, [this] { return !reports_.empty(); });
    std::vector<TasksRan> reports = std::exchange(reports_, {});
    lock.unlock();
    const bool are_valid = work_.tasks.size() == 1 || folder_->CheckCommonCopies();
    for (TasksRan& ran : reports) {
      if (!are_valid) DiscardResults(work_.tasks.front(), ran);
      if (ran.idle) return std::move(ran);
      pass_on(std::move(ran));
    }
  }
}

StagedRun::End StagedRun::Conclude(absl::FunctionRef<void(TasksRan)> pass_on) {
  absl::Status fault = feed_.has_value() ? feed_->Run(has_ended_) : absl::OkStatus();
  End end{AwaitEnd(pass_on)};
  const absl::Status same = feed_.has_value() ? feed_->CheckUnchanged() : absl::OkStatus();
  if (!same.ok()) fault = same;  // R197
  feed_.reset();
  EndCheckpoints(end.ran);
  if (!ClearsFolder()) {
    NoteKept(end.ran);
    return end;
  }
  const TaskToRun& task = work_.tasks.front();
  const pb::Status status = end.ran.ok_count > 0 ? pb::OK : end.ran.outcomes.front().status;
  const bool has_run =
      status == pb::OK || (status != pb::NOT_STARTED && end.ran.outcomes.front().begun);
  if (HasFolder()) {
    if (!has_run || !MayReturn()) patterns_.after_success = patterns_.after_failure = {};
    auto returned = std::make_shared<Returned>(folder_->root());
    returned->task = task.task;
    returned->number = task.number;
    fault.Update(folder_->Clear(*work_.spec, patterns_, status == pb::OK && fault.ok(), *returned));
    returned->has_failed = status != pb::OK || !fault.ok();
    if (returned->list.ByteSizeLong() > 0) end.returned = std::move(returned);
  } else if (ruleset_ != nullptr) {
    folder_->ClearTemporary();
  }
  if (!IsTool(work_.spec->handler())) folder_->KeepHome();
  NoteKept(end.ran);
  if (status == pb::OK && !software_notice_.empty())
    AddNote("fanmill: " + software_notice_, OnlyOutcome(task, end.ran));
  if (fault.ok() && end.returned == nullptr) {
    if (status == pb::OK) tools_.supply.OnSuccess(task);
    return end;
  }
  TaskOutcome& outcome = OnlyOutcome(task, end.ran);
  if (fault.ok() || !has_run) return end;
  if (outcome.status == pb::OK) {
    outcome.status = pb::FAILED;
    outcome.code = kFilesFailedCode;
  }
  const std::string advice = end.ran.has_kept_files ? AdviceToFetch() : "";
  AddNote(absl::StrCat("fanmill: ", fault.message(), advice), outcome);
  return end;
}

void StagedRun::NoteKept(TasksRan& ran) {
  ran.has_kept_files = folder_->TakeHasKept();
  if (tools_.root.kept().Settle()) tools_.supply.TrimCache();
}

// It names no task, so that the errors of many tasks have one cause. A run names its folder itself.
std::string StagedRun::AdviceToFetch() const {
  if (tools_.host.empty()) return "";
  const std::string folder = tools_.root.kept().PathOf(tools_.root.kept().NameOf(work_));
  if (access(folder.c_str(), F_OK) != 0)
    return ". The task's files were too large to keep; raise the worker's --cache-size";
  return absl::StrCat(". To get the task's files, run fanmill fetch --kept ", work_.batch,
                      ", or look in ", tools_.host, ":", std::string(FolderOf(folder)));
}

TasksRan StagedRun::Refusal(const absl::Status& why) const {
  TasksRan ran{.slot = work_.slot, .idle = true, .outcomes = {}, .began = Now(), .ended = Now()};
  ran.unix_offset = UnixOffset();
  const bool is_hosts =
      !tools_.host.empty() && !absl::IsInvalidArgument(why) && !absl::IsDataLoss(why);
  const std::string text = absl::StrCat(is_hosts ? tools_.host + ": " : "", why.message());
  const int error = !is_hosts ? 0 : absl::IsResourceExhausted(why) ? ENOSPC : ENOENT;  // R114
  const bool takes_one = absl::IsOutOfRange(why) && work_.tasks.size() > 1;
  for (const TaskToRun& task : work_.tasks) {
    ran.outcomes.push_back(absl::IsCancelled(why) || takes_one ? NeverBegun(task)
                                                               : NotStarted(task, text, error));
    ran.outcomes.back().began = ran.ended;
    if (takes_one) ran.outcomes.back().code = kTakesOneCode;
  }
  return ran;
}

}  // namespace fanmill
