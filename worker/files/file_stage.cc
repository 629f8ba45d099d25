#include "worker/files/file_stage.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/command/confined_hint.h"
#include "lib/core/check.h"
#include "lib/core/handlers.h"
#include "lib/core/notes.h"
#include "lib/files/content.h"
#include "lib/os/clock.h"
#include "worker/exec/handler.h"

namespace fanmill {
namespace {

constexpr Duration kUploadStall = Seconds(1);
constexpr size_t kFetchesAheadMax = 4;
constexpr uint64_t kSmallFetchesWeightMax = 8 << 20;  // of all together
constexpr size_t kHintsMax = 4096;

absl::Status NoThreadForFiles() {
  return absl::UnavailableError(
      "cannot create a thread for the task's files; raise the limit of processes (ulimit -u)");
}

bool RunsProcesses(const pb::Spec& spec) {
  return spec.handler() == "exec" || IsTool(spec.handler());
}

// The tools of the worker serve all owners, and are the administrator's own programs. R302
bool IsConfined(const pb::Spec& spec) { return spec.is_confined() && HasCommand(spec.handler()); }

// The libraries print no hints of their own. The task's last line stays its error.
void ExplainRefusalOfTool(const pb::Spec& spec, TaskOutcome& outcome) {
  if (!spec.is_confined() || spec.handler() != kToolHandler || outcome.status == pb::OK) return;
  const std::string errors = outcome.err_tail.empty() ? outcome.err : outcome.err_tail;
  if (!ShowsRefusedPath(errors)) return;
  AddNote("fanmill: " + ConfinedHint(spec.owner()), outcome);
  outcome.err_tail = errors;
}

// The files of the next attempt would replace these. R291
void KeepLinksTo(const Returned& returned) {
  for (int i = 0; i < returned.list.files_size(); ++i) {
    const std::string other = returned.root.NewName();
    if (link(returned.PathOf(i).c_str(), other.c_str()) != 0) continue;
    if (!returned.root.kept().Move(other, returned.kept_name, returned.list.files(i).path()))
      unlink(other.c_str());
  }
  returned.root.kept().Settle();
}

}  // namespace

FileStage::FileStage(Executor& executor, FileSupply& supply, WorkRoot& root, std::string host,
                     uint32_t slots, Confinement confinement)
    : executor_(executor),
      tools_{supply, root, std::move(host), executor,
             [this](const StopAttempt& stop) {
               Post([this, stop](auto&) { executor_.Deliver(stop); });
             }},
      confinement_(std::move(confinement)),
      slots_(slots) {}

FileStage::~FileStage() {
  outputs_.GiveUp();
  for (const auto& [handle, transfer] : transfers_) *transfer.is_stopped = true;
  for (const Slot& slot : slots_) {
    if (slot.run == nullptr) continue;
    slot.run->Stop();
    slot.run->OnRan(slot.run->Refusal(absl::CancelledError("")));
  }
}

bool FileStage::Deliver(Message message) {
  if (auto* work = std::get_if<RunTasks>(&message); work != nullptr && RunsProcesses(*work->spec)) {
    return OnRun(std::move(*work));
  }
  if (auto* ahead = std::get_if<FetchAhead>(&message)) {
    BatchOf(ahead->batch, ahead->spec);
    for (std::string& attachment : ahead->attachments) {
      if (hints_.size() < kHintsMax) hints_.push_back({ahead->batch, std::move(attachment)});
    }
    return true;  // Collect starts them, unless a slot takes the tasks first.
  }
  if (!is_in_use_) return executor_.Deliver(std::move(message));
  if (const auto* done = std::get_if<OutputDone>(&message); done != nullptr && ends_.Delays(*done))
    return false;
  const auto stop_slot = [this](uint32_t slot) {
    if (slots_[slot].run != nullptr) slots_[slot].run->Stop();
  };
  std::visit(Overloaded{
                 [this](const StopTasks& stop) { OnStop(stop.batch); },
                 [this](const DrainSlots&) { OnStop(0); },
                 [&](const StopAttempt& stop) { stop_slot(stop.slot); },
                 [&](const ClearSlot& clear) { stop_slot(clear.slot); },
                 [this](const OutputDone& done) {
                   const auto upload = transfers_.find(done.handle);
                   if (upload != transfers_.end()) *upload->second.is_stopped = true;
                 },
                 [](const auto&) {},
             },
             message);
  return executor_.Deliver(std::move(message));
}

bool FileStage::OnRun(RunTasks work) {
  is_in_use_ = true;
  outputs_.OnRun();
  Slot& slot = slots_[work.slot];
  slot = {work.batch, work.spec, work.tasks};
  if (!work.spec->has_files() && !work.spec->has_software() && !IsConfined(*work.spec))
    return executor_.Deliver(std::move(work));
  Batch& batch = BatchOf(work.batch, work.spec);
  const pb::Files& files = work.spec->files();
  const std::string_view attachment = work.tasks.front().attachment;
  const bool needs_work = files.scratch() || files.has_common() || files.has_blocks() ||
                          work.spec->has_software() || !attachment.empty() ||
                          batch.uploads.Room() == 0 || IsConfined(*work.spec);
  if (!needs_work) return executor_.Deliver(std::move(work));
  const auto hint = std::ranges::find(hints_, attachment, &Hint::attachment);
  if (hint != hints_.end()) hints_.erase(hint);
  std::shared_ptr<ScratchFolder>& folder = batch.folders[work.slot];
  if (folder == nullptr)
    folder = std::make_shared<ScratchFolder>(RootOf(*work.spec), IsTool(work.spec->handler()));
  const auto run = std::make_shared<StagedRun>(tools_, std::move(work), batch.files, folder);
  slot.run = run;
  if (!jobs_.Start([this, run] { Drive(run); })) {
    Post([this, run](auto& messages) { Finish({run->Refusal(NoThreadForFiles())}, messages); });
  }
  return false;
}

// The uploads go on, because the session decides whether it still wants their results.
void FileStage::OnStop(uint32_t batch) {
  const StopTasks stop{batch, false};
  std::erase_if(hints_, [&stop](const Hint& hint) { return Concerns(stop, hint.batch); });
  for (const auto& [handle, transfer] : transfers_) {
    if (transfer.is_ahead && Concerns(stop, transfer.batch)) *transfer.is_stopped = true;
  }
  for (const Slot& slot : slots_) {
    if (slot.run != nullptr && Concerns(stop, slot.batch)) slot.run->Stop();
  }
}

void FileStage::Drive(const std::shared_ptr<StagedRun>& run) {
  StagedRun::End end;
  if (absl::StatusOr<RunTasks> work = run->Prepare(); work.ok()) {
    Post([this, run, work = *std::move(work)](auto&) mutable { Forward(*run, std::move(work)); });
    end = run->Conclude([&](TasksRan ran) {
      run->AddWait(ran);
      Post([this, ran = std::move(ran)](auto& messages) mutable {
        PassOn(std::move(ran), messages);
      });
    });
  } else {
    end = {run->Refusal(work.status())};
  }
  Post([this, end = std::move(end)](auto& messages) mutable { Finish(std::move(end), messages); });
}

void FileStage::Forward(StagedRun& run, RunTasks work) {
  slots_[work.slot].is_prepared = true;
  if (run.is_stopped()) return run.OnRan(run.Refusal(absl::CancelledError("")));
  executor_.Deliver(std::move(work));
}

void FileStage::Post(Step step) {
  {
    const std::lock_guard lock(mutex_);
    steps_.push_back(std::move(step));
  }
  executor_.Wake();
}

void FileStage::Collect(std::vector<Message>& messages) {
  if (!is_in_use_) return executor_.Collect(messages);
  std::vector<Message> answers;
  executor_.Collect(answers);
  for (Message& answer : answers) {
    if (auto* ran = std::get_if<TasksRan>(&answer)) {
      StagedRun* const run = slots_[ran->slot].run.get();
      run != nullptr ? run->OnRan(std::move(*ran))
                     : SaveStoppedAndPassOn({std::move(*ran)}, messages);
    } else if (const auto* stopped = std::get_if<TasksStopped>(&answer)) {
      stopped_.push_back(*stopped);
    } else {
      messages.push_back(std::move(answer));
    }
  }
  std::unique_lock lock(mutex_);
  const std::vector<Step> steps = std::exchange(steps_, {});
  lock.unlock();
  for (const Step& step : steps) step(messages);
  SettleEnds();
  ReportStopped(messages);
  FetchSmallInputs();
  FetchAheadIfIdle();
}

void FileStage::Finish(StagedRun::End end, std::vector<Message>& messages) {
  Slot& slot = slots_[end.ran.slot];
  if (end.returned != nullptr && end.ran.outcomes.front().status != pb::CANCELLED)
    StartUpload(slot.batch, std::exchange(end.returned, nullptr), end.ran.outcomes.front());
  std::exchange(slot.run, nullptr)->AddWait(end.ran);
  SaveStoppedAndPassOn(std::move(end), messages);
}

// The slot stays taken meanwhile, so the next attempt and the receipt of a cancel come later.
void FileStage::SaveStoppedAndPassOn(StagedRun::End end, std::vector<Message>& messages) {
  const auto stopped = std::ranges::find_if(end.ran.outcomes, [&](const TaskOutcome& outcome) {
    return outcome.status == pb::CANCELLED && (end.returned != nullptr || HasOutput(outcome));
  });
  Slot& slot = slots_[end.ran.slot];
  slot.saves_stopped =
      end.ran.idle && stopped != end.ran.outcomes.end() && StartSavingStopped(end, *stopped);
  if (!slot.saves_stopped) PassOn(std::move(end.ran), messages);
}

// `cancel` waits for the files of --return-failed, so these have no deadline. R292
bool FileStage::StartSavingStopped(const StagedRun::End& end, const TaskOutcome& outcome) {
  const RunTasks work = slots_[end.ran.slot].WorkOf(outcome);
  const bool has_deadline = end.returned == nullptr && fates_.is_cancelled != nullptr &&
                            fates_.is_cancelled(work.batch, outcome.chunk, outcome.index);
  const Instant deadline = has_deadline ? Now() + kUploadAfterCancelMax : kNever;
  return jobs_.Start([this, end, outcome, work, deadline] {
    outputs_.SaveStopped(work, outcome, end.returned.get(), deadline).IgnoreError();
    Post([this, ran = end.ran](auto& later) {
      slots_[ran.slot].saves_stopped = false;
      PassOn(ran, later);
    });
  });
}

const TaskToRun& FileStage::Slot::TaskOf(const TaskOutcome& outcome) const {
  const auto task = std::ranges::find_if(tasks, [&outcome](const TaskToRun& each) {
    return each.chunk == outcome.chunk && each.index == outcome.index;
  });
  FANMILL_CHECK(task != tasks.end(), "an outcome must belong to a task of its slot");
  return *task;
}

RunTasks FileStage::Slot::WorkOf(const TaskOutcome& outcome) const {
  return {0, batch, spec, {TaskOf(outcome)}, nullptr};
}

// The uploads start only here, because the session drops an Uploaded that precedes its outcome.
void FileStage::PassOn(TasksRan ran, std::vector<Message>& messages) {
  for (TaskOutcome& outcome : ran.outcomes) {
    const Slot& slot = slots_[ran.slot];
    if (slot.spec != nullptr) ExplainRefusalOfTool(*slot.spec, outcome);
    // A run prints only the last attempt, and has no command for the others.
    if (outcome.status != pb::OK && outcome.status != pb::CANCELLED && !tools_.supply.HasStore() &&
        slot.spec != nullptr && slot.spec->retries() > 0 && HasOutput(outcome)) {
      outputs_.Keep(slot.WorkOf(outcome), outcome);
    }
    std::string value = std::exchange(outcome.value, {});
    if (value.size() > kTaskPayloadBytesMax) {
      auto returned = std::make_shared<Returned>(tools_.root);
      returned->task = slot.TaskOf(outcome).task;
      returned->value = std::exchange(value, {});
      StartUpload(slot.batch, std::move(returned), outcome);
    }
    // A tool gets several tasks at once only if they are quick.
    if (outcome.status != pb::CANCELLED && slot.spec != nullptr && slot.tasks.size() == 1 &&
        (outcome.upload != 0 || HasOutput(outcome))) {
      ends_.Add(slot.WorkOf(outcome), outcome);
    }
    outcome.value = std::move(value);
  }
  if (ran.idle) slots_[ran.slot].spec.reset();  // An idle tool ends with the last reference.
  messages.emplace_back(std::move(ran));
}

void FileStage::StartUpload(uint32_t batch, std::shared_ptr<Returned> returned,
                            TaskOutcome& outcome) {
  outcome.upload = ++last_handle_;
  auto report = [uploaded = Uploaded{outcome.upload, outcome.chunk}](
                    const absl::StatusOr<std::string>& attachment,
                    const pb::FileBytes& bytes) mutable -> Step {
    uploaded.attachment = attachment.value_or("");
    uploaded.bytes = bytes.returned();
    uploaded.link_us = bytes.link_us();
    uploaded.small_us = bytes.small_us();
    uploaded.remote_bytes = bytes.to_remote();
    uploaded.remote_us = bytes.remote_us();
    if (!attachment.ok()) uploaded.error = absl::StrCat("fanmill: ", attachment.status().message());
    return [uploaded](std::vector<Message>& messages) { messages.emplace_back(uploaded); };
  };
  const bool is_for_sink = !batches_.at(batch).spec->files().has_remote();
  const uint64_t size =
      BytesOf(returned->list) + (returned->value.has_value() ? returned->value->size() : 0);
  const auto upload = [this, report, returned = std::move(returned), chunk = outcome.chunk,
                       index = outcome.index](const Errand& errand) mutable -> Step {
    if (returned->has_failed && errand.spec.retries() > 0 && !returned->kept_name.empty())
      KeepLinksTo(*returned);
    const absl::StatusOr<std::string> attachment = tools_.supply.Return(errand, *returned);
    attachment.ok() ? returned->OnArrived(tools_.supply.HasStore()) : returned->Keep();
    return [=, this, step = report(attachment, errand.bytes)](std::vector<Message>& messages) {
      if (!returned->kept_name.empty()) ends_.OnUploaded(chunk, index, returned);
      step(messages);
    };
  };
  if (!StartTransfer(outcome.upload, {batch, false, is_for_sink ? size : 0, Now()}, upload))
    Post(report(NoThreadForFiles(), {}));
}

void FileStage::OnUploadEnded(const Transfer& upload) {
  Batch& batch = batches_.at(upload.batch);
  const Duration round_trip =
      batch.spec->files().has_remote() ? Duration{0} : tools_.supply.RoundTrip();
  batch.uploads.OnEnd(upload.bytes, Now() - upload.began, round_trip);
  batch.files->has_upload_room = batch.uploads.Room() > 0;
  batch.files->upload_ended.notify_all();
}

// From a far store, small inputs cost round trips rather than bytes, so their fetches overlap.
void FileStage::FetchSmallInputs() {
  if (hints_.empty() || !tools_.supply.IsFar()) return;
  uint64_t room = kSmallFetchesWeightMax;
  for (const auto& [handle, transfer] : transfers_) room -= transfer.weight;
  for (auto hint = hints_.begin();
       hint != hints_.end() && std::max(hint->weight, kFetchWeightMin) <= room;) {
    if (const uint64_t weight = hint->weight; weight != 0) {
      room -= weight;
      StartFetch(std::move(*hint), weight);
      hint = hints_.erase(hint);
      continue;
    }
    if (hint->weighing == 0) {
      room -= kFetchWeightMin;
      StartWeighing(*hint);
    }
    ++hint;
  }
}

// A task that waits for its files comes first, so no large fetch starts beside it.
void FileStage::FetchAheadIfIdle() {
  const auto prepares = [](const Slot& slot) { return slot.run != nullptr && !slot.is_prepared; };
  if (hints_.empty() || std::ranges::any_of(slots_, prepares)) return;
  auto fetches = static_cast<size_t>(
      std::ranges::count_if(transfers_, [](const auto& entry) { return entry.second.is_ahead; }));
  for (; !hints_.empty() && fetches < std::min(slots_.size(), kFetchesAheadMax); ++fetches) {
    StartFetch(std::move(hints_.front()), 0);
    hints_.pop_front();
  }
}

void FileStage::StartWeighing(Hint& hint) {
  hint.weighing = ++last_handle_;
  const auto weigh = [this, hint](const Errand& errand) -> Step {
    const uint64_t weight = tools_.supply.WeighInputs(errand, hint.attachment);
    return [this, weight, handle = hint.weighing](auto&) {
      const auto waiting = std::ranges::find(hints_, handle, &Hint::weighing);
      if (waiting != hints_.end()) waiting->weight = std::max(weight, kFetchWeightMin);
    };
  };
  StartTransfer(hint.weighing, {.batch = hint.batch, .is_ahead = true, .weight = kFetchWeightMin},
                weigh);
}

void FileStage::StartFetch(Hint hint, uint64_t weight) {
  const auto fetch = [this, attachment = std::move(hint.attachment)](const Errand& errand) -> Step {
    tools_.supply.FetchAhead(errand, attachment);
    return [](auto&) {};
  };
  StartTransfer(++last_handle_, {.batch = hint.batch, .is_ahead = true, .weight = weight}, fetch);
}

bool FileStage::StartTransfer(uint64_t handle, Transfer transfer,
                              const std::function<Step(const Errand&)>& work) {
  Batch& batch = batches_.at(transfer.batch);
  const bool has_started = jobs_.Start([=, this, spec = batch.spec, files = batch.files] {
    Instant refused = kNever;
    const TransferWatch watch = [&](const TransferNews& news) {
      if (!news.outage.empty()) files->outage.Note(Now(), news.outage);
      *transfer.sent += news.moved + news.skipped;
      if (transfer.bytes > 0) uploaded_bytes_ += news.moved;
      if (!news.no_room.empty()) {
        refused = std::min(refused, Now());
        if (Now() - refused >= kUploadStall) files->stalled_until = Now() + kUploadStall;
      }
      return *transfer.is_stopped ? absl::CancelledError("stopped") : absl::OkStatus();
    };
    pb::FileBytes bytes;
    Post([this, handle, files, step = work({transfer.batch, *spec, watch, bytes})](auto& messages) {
      const Transfer ended = std::move(transfers_.extract(handle).mapped());
      const auto owner = batches_.find(ended.batch);  // An upload may outlast its batch.
      if (!ended.is_ahead && owner != batches_.end() && owner->second.files == files)
        OnUploadEnded(ended);
      step(messages);
    });
  });
  if (!has_started) return false;
  if (!transfer.is_ahead) batch.uploads.OnStart(transfer.bytes);
  batch.files->has_upload_room = batch.uploads.Room() > 0;
  transfers_.emplace(handle, std::move(transfer));
  return true;
}

void FileStage::ReportStopped(std::vector<Message>& messages) {
  std::erase_if(stopped_, [&](const TasksStopped& stopped) {
    const bool waits =
        ends_.IsSaving(stopped.batch) || std::ranges::any_of(slots_, [&stopped](const Slot& slot) {
          return (slot.run != nullptr || slot.saves_stopped) &&
                 Concerns({stopped.batch, false}, slot.batch);
        });
    if (!waits) messages.emplace_back(stopped);
    return !waits;
  });
}

void FileStage::KeepOnly(absl::FunctionRef<bool(uint32_t)> is_live) {
  for (auto next = batches_.begin(); next != batches_.end();) {
    const auto entry = next++;
    if (is_live(entry->first)) continue;
    OnStop(entry->first);
    // A large folder takes long to delete, so a job has the last reference.
    entry->second.spec.reset();  // The batch's tools end with its spec.
    jobs_.Start([ended = std::move(entry->second)] {
      for (const auto& [slot, folder] : ended.folders) folder->AwaitTool();
    });
    batches_.erase(entry);
  }
}

std::map<uint32_t, std::string> FileStage::Stalls(Instant now) const {
  std::map<uint32_t, std::string> stalls;
  for (const auto& [number, batch] : batches_) {
    if (std::string why = batch.files->outage.Why(now); !why.empty())
      stalls[number] = std::move(why);
  }
  return stalls;
}

// Uploads that share a link end together, so a batch stays listed until its next ones are old
// enough.
SlowUploads FileStage::Uploads(Instant now) {
  SlowUploads slow{{}, uploaded_bytes_};
  if (transfers_.empty() && slow_until_.empty()) return slow;
  const Duration slow_after = kUploadStall + kUploadRoundTripsMax * tools_.supply.RoundTrip();
  for (const auto& [handle, transfer] : transfers_) {  // The oldest comes first.
    const uint64_t left = transfer.bytes - std::min(transfer.bytes, transfer.sent->load());
    if (left > 0 && now >= transfer.began + slow_after)
      slow_until_[transfer.batch] = now + slow_after + kUploadStall;
    if (slow_until_.contains(transfer.batch)) slow.batches[transfer.batch].bytes += left;
  }
  for (const auto& [number, until] : std::map(slow_until_)) {
    const auto batch = batches_.find(number);
    if (now > until || batch == batches_.end() || now < batch->second.files->stalled_until.load()) {
      slow_until_.erase(number);
      slow.batches.erase(number);
    } else {
      slow.batches[number].room = batch->second.uploads.Room();
    }
  }
  return slow;
}

WorkRoot& FileStage::RootOf(const pb::Spec& spec) {
  if (!IsConfined(spec)) return tools_.root;
  return confined_roots_.try_emplace(spec.owner(), tools_.root, confinement_).first->second;
}

FileStage::Batch& FileStage::BatchOf(uint32_t number, const std::shared_ptr<const pb::Spec>& spec) {
  is_in_use_ = true;
  const auto slots = static_cast<uint32_t>(slots_.size());
  Batch& batch = batches_.try_emplace(number, tools_.supply.UploadsPerSlot() * slots).first->second;
  batch.spec = spec;
  return batch;
}

}  // namespace fanmill
