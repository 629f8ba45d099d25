#include "cli/pipeline/driver/driver.h"

#include <poll.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <thread>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "cli/output/failures.h"
#include "cli/pipeline/graph/timing.h"
#include "lib/core/limits.h"
#include "lib/os/await_events.h"

namespace fanmill::pipeline {
namespace {

constexpr Duration kTurnMax = Millis(20);
constexpr Duration kLookForCancelEvery = Millis(50);
constexpr Duration kSummaryPauseMin = Millis(100);
constexpr Duration kIdleSummaryPause = Seconds(1);
constexpr int kSummaryPausePerCost = 30;
constexpr int kSoftwarePausePerCost = 5;
constexpr size_t kPathsInSummaryMax = 100;

template <typename Item>
std::vector<Item> AwaitItems(Mailbox<Item>& mailbox, Duration timeout) {
  std::vector<pollfd> event = {{mailbox.event_fd(), POLLIN, 0}};
  AwaitEvents(event, timeout);
  return mailbox.Take();
}

}  // namespace

Driver::Driver(Project& project, Site& site, const RunFolder& folder, uint64_t run,
               rows::Summary head)
    : project_(project), site_(site), folder_(folder), head_(std::move(head)) {
  project.reuse.VoidForced();
  context_.run = run;
  if (!head_.is_local()) context_.fence = FenceOf(head_.file());
  context_.admit = [this](const Flight& flight) {
    const std::lock_guard lock(mutex_);
    return Admit(flight);
  };
  context_.on_outcome = [this](const StageBatch* batch, std::shared_ptr<Flight> flight) {
    steps_.Put([this, batch, flight = std::move(flight)] { OnOutcome(batch, *flight); });
  };
  context_.on_end = [this](const StageBatch* batch, bool is_over) {
    steps_.Put([=, this] { OnBatchEnd(batch, is_over); });
  };
  context_.on_error = std::bind_front(&Driver::Stop, this);
  project.versions.ReadLargeFilesWith([this](const std::string& path) { large_files_.Put(path); });
  std::thread(&Driver::ReadLargeFiles, this).detach();
}

rows::Summary Driver::Run() {
  Instant summary_at = Now() + kSummaryPauseMin;
  bool has_news = true;
  for (Duration wait{0};;) {
    const std::vector<Step> steps = AwaitItems(steps_, wait);
    const std::lock_guard lock(mutex_);
    for (const Step& step : steps) step();
    if (!Turn()) return Finish();
    wait = graph_.has_ready() && why_stopped_.ok() ? Micros(100) : kLookForCancelEvery;
    has_news = has_news || !steps.empty();
    const Instant now = Now();
    if (now < summary_at + (has_news && has_sent_ ? Duration{0} : kIdleSummaryPause)) continue;
    has_news = false;
    folder_.WriteSummary(Summarise()).IgnoreError();  // The tasks do not depend on it.
    summary_at = now + std::max(kSummaryPauseMin, (Now() - now) * kSummaryPausePerCost);
  }
}

void Driver::Stop(const absl::Status& why) {
  steps_.Put([this, why] { OnError(why); });
}

// Returns false if the run is over.
bool Driver::Turn() {
  // After the deletion of its state, no command could show or cancel a submitted run.
  if (!is_cancelled_ &&
      (folder_.Has("cancel") || (site_.log() != nullptr && !folder_.Has("batches")))) {
    is_cancelled_ = true;
    site_.Cancel();
  }
  for (const Instant end = Now() + kTurnMax;
       why_stopped_.ok() && graph_.has_ready() && Now() < end;)
    Decide(*graph_.TakeReady());
  backlog_.LookAtSlots(Now());
  while (why_stopped_.ok() && !is_cancelled_) {
    const std::optional<Backlog::Entry> next = backlog_.Take();
    if (!next) break;
    Send(next->task, next->key, nullptr);
  }
  OnError(project_.record.log().Flush());
  batches_.Flush();
  CheckSoftware();
  if (!why_stopped_.ok()) return !batches_.empty();
  if (graph_.has_ready() || backlog_.has_flights() || (!awaiting_.empty() && !is_cancelled_))
    return true;
  for (const auto& [id, flight] : std::exchange(adopted_, {}))
    flight->fate = Flight::Fate::kUnwanted;
  return !batches_.empty();
}

void Driver::Decide(NodeId id) {
  Digest key;
  const absl::StatusOr<std::optional<Reason>> reason = project_.reuse.Decide(id, key);
  const std::string error(reason.status().message());
  if (absl::IsUnavailable(reason.status())) return awaiting_[error].push_back(id);
  auto entry = adopted_.extract(graph_.task(id).id);
  if (reason.ok() && reason->has_value()) {
    if (graph_.task(id).ready == Duration{0}) graph_.task(id).ready = DriverTime();
    return entry && !entry.mapped()->has_landed ? Send(id, key, entry.mapped())
                                                : backlog_.Add(id, key);
  }
  if (entry) entry.mapped()->fate = Flight::Fate::kUnwanted;
  if (!reason.ok()) graph_.Fail(id, error);
}

// An outdated flight has to end first, because its task may write to the folder.
void Driver::Send(NodeId id, const Digest& key, std::shared_ptr<Flight> adopted) {
  const bool is_new = adopted == nullptr;
  const std::shared_ptr<Flight> flight = is_new ? std::make_shared<Flight>() : std::move(adopted);
  Fill(id, *flight);
  absl::Status status = site_.Refusal(flight->task->settings);
  if (status.ok()) status = project_.software.Check(graph_.SettingsOf(id));
  if (status.ok() && !flight->products.empty()) status = Admit(*flight);
  if (status.ok() && is_new) status = DeleteOldProducts(project_.pipeline.folder, *flight);
  if (!status.ok() && is_new)
    return absl::IsInvalidArgument(status) ? graph_.Fail(id, std::string(status.message()))
                                           : OnError(status);
  backlog_.OnSent(id);
  has_sent_ = true;
  graph_.MarkSent(id);
  if (!is_new) {
    flight->fate =
        flight->ticket == TicketOf(id, key) ? Flight::Fate::kWanted : Flight::Fate::kUnwanted;
    return;
  }
  flight->ticket = TicketOf(id, key);
  flight->ready = graph_.task(id).ready;
  flight->rank = std::min(graph_.dag()[id].rank, Micros(kDurationMax));
  flight->sent = FilesOf(id, Input::Use::kSend, false);
  batches_.Add(flight, EditablesOf(id), [&] { return FilesOf(id, Input::Use::kSend, true); });
}

// A local task uses its software in place.
SentEditables Driver::EditablesOf(NodeId id) {
  if (head_.is_local()) return {};
  const SentEditables& editables = project_.software.SentWith(graph_, id);
  if (editables_notice_.empty() && !editables.notice.empty()) {
    editables_notice_ = absl::StrCat(
        "stage ", project_.pipeline.stages[graph_.dag()[id].stage].name, ": ", editables.notice);
  }
  return editables;
}

void Driver::Fill(NodeId id, Flight& flight) {
  flight.node = id;
  flight.task = &graph_.task(id);
  flight.watched = FilesOf(id, Input::Use::kWatch, false);
  for (const std::string& path : flight.task->products_in_place) flight.products.push_back({path});
}

// Sent files are common if all tasks of the batch have them.
FileSets Driver::FilesOf(NodeId id, Input::Use use, bool wants_common) {
  FileSets sets;
  const size_t tasks = std::max(graph_.TasksWith(graph_.task(id).settings), 2U);
  for (const NodeId parent : graph_.dag()[id].parents) {
    const Vertex& node = graph_.dag()[parent];
    if (node.type != Vertex::Type::kFiles || graph_.inputs()[parent].use != use) continue;
    const bool is_common = use == Input::Use::kSend && node.children.size() >= tasks;
    if (is_common == wants_common) sets.push_back(project_.reuse.FilesOf(parent));
  }
  return sets;
}

// The ticket also covers the times of watched files, which may change while no driver lives.
Digest Driver::TicketOf(NodeId id, const Digest& key) {
  uint64_t sum = project_.reuse.RunsAnyway(id) ? context_.run : 0;
  for (const auto& files : FilesOf(id, Input::Use::kWatch, false)) {
    for (const FileAt& file : *files) sum += file.version.stamp.modified_ns;
  }
  return Digest::Of({key.view(), graph_.SettingsOf(id).digest.view(), absl::StrCat(sum)});
}

absl::Status Driver::Admit(const Flight& flight) {
  absl::Status status = CheckFolders(project_.pipeline.folder, project_.record, flight);
  if (status.ok()) status = graph_.Admit(flight.node, flight.products);
  return status.ok() ? project_.record.log().Flush() : status;
}

void Driver::OnOutcome(const StageBatch* batch, Flight& flight) {
  flight.has_landed = true;
  if (flight.node == kNoNode) return;
  TaskNode& task = graph_.task(flight.node);
  backlog_.OnLanded(flight.node, flight.run);
  task.start = {};
  if (flight.outcome == Flight::Outcome::kLost) {
    const bool is_free = flight.rank == Duration{0} || is_cancelled_ ||
                         !why_stopped_.ok();  // Only its own flights count.
    if (is_free || repeated_.insert(flight.node).second) {
      batches_.Retire(batch);
      return graph_.PutBack(flight.node);
    }
  }
  task.ready = flight.ready;
  task.end = DriverTime();
  task.start = flight.start == Duration{0} ? task.end : flight.start;
  task.run = flight.run;
  const pb::Spec& spec = graph_.SettingsOf(flight.node).spec;
  lacked_module_ |= !spec.has_software() && cli::NamesMissingModule(flight.cause);
  if (flight.outcome != Flight::Outcome::kOk) return graph_.Fail(flight.node, flight.cause);
  if (head_.is_local() && spec.software().has_files()) {
    unchecked_[flight.node] = flight.products;
    return;
  }
  project_.reuse.Succeed(flight.node, flight.products,
                         site_.log() != nullptr && graph_.SettingsOf(flight.node).has_scratch());
}

// A local task uses its software in place, so its success counts only if that is still the same.
// A check looks at each file, and therefore serves all tasks that have ended since the last one.
void Driver::CheckSoftware() {
  const Instant began = Now();
  if (unchecked_.empty() ||
      (began < check_software_at_ && backlog_.has_flights() && why_stopped_.ok()))
    return;
  project_.software.FindChanged(true);
  check_software_at_ = Now() + (Now() - began) * kSoftwarePausePerCost;
  for (const auto& [id, products] : std::exchange(unchecked_, {})) {
    const absl::Status same = project_.software.Check(graph_.SettingsOf(id));
    same.ok() ? project_.reuse.Succeed(id, products, false)
              : graph_.Fail(id, std::string(same.message()));
  }
  OnError(project_.record.log().Flush());
}

void Driver::OnBatchEnd(const StageBatch* batch, bool is_over) {
  // The next driver reads all batches with failures at once. Beyond its room, it repeats the tasks.
  if (!is_over && why_stopped_.ok()) is_over = ++failed_batches_ > batches_.started_max();
  if (is_over && site_.log() != nullptr) {
    absl::Status status = project_.record.log().Flush();
    if (status.ok()) status = project_.record.log().Sync();
    rows::BatchRow row;
    row.set_is_over(true);
    OnError(status.ok() ? site_.log()->Add(batch->token(), row) : status);
  }
  batches_.OnEnd(batch);
}

void Driver::ReadLargeFiles() {
  while (true) {
    for (const std::string& path : AwaitItems(large_files_, Seconds(3600))) {
      steps_.Put([this, path, version = ReadVersion(PathIn(project_.pipeline.folder, path))] {
        project_.versions.OnRead(path, version);
        for (const NodeId id : awaiting_[path]) graph_.PutBack(id);
        awaiting_.erase(path);
      });
    }
  }
}

void Driver::OnError(const absl::Status& why) {
  if (why.ok() || !why_stopped_.ok()) return;
  why_stopped_ = why;
  site_.Stop();
}

rows::Summary Driver::Summarise() {
  rows::Summary summary = head_;
  summary.set_slots(site_.slots);
  GuessStarts(graph_, site_.slots, DriverTime());
  pipeline::Summarise(graph_, DriverTime(), summary);
  if (site_.log() != nullptr) batches_.Describe(summary);
  return summary;
}

rows::Summary Driver::Finish() {
  const bool is_whole = why_stopped_.ok() && !is_cancelled_;
  Words changed = is_whole && has_sent_ ? project_.versions.FindChanged() : Words();
  if (is_whole && has_sent_)
    std::ranges::copy(project_.software.FindChanged(false), std::back_inserter(changed));
  Words leftovers = graph_.Leftovers();
  rows::Summary summary = Summarise();
  if (is_whole) OnError(project_.record.Tidy());
  for (const std::string& notice : graph_.Notices()) summary.add_notices(notice);
  if (!editables_notice_.empty()) summary.add_notices(editables_notice_);
  if (lacked_module_ && !head_.is_local()) {
    summary.add_notices(
        "a host lacks a Python module; to send your conda environment or venv, as --software does, "
        "add software = \"DIR\" to the stage");
  }
  summary.set_leftover_count(leftovers.size());
  for (Words* paths : {&changed, &leftovers})
    paths->resize(std::min(paths->size(), kPathsInSummaryMax));
  summary.mutable_changed()->Assign(changed.begin(), changed.end());
  summary.mutable_leftovers()->Assign(leftovers.begin(), leftovers.end());
  summary.set_why_stopped(std::string(why_stopped_.message()));
  summary.set_state(graph_.failures().empty() && changed.empty() ? rows::Summary::DONE
                                                                 : rows::Summary::FAILED);
  if (is_cancelled_) summary.set_state(rows::Summary::CANCELLED);
  if (!why_stopped_.ok()) summary.set_state(rows::Summary::STOPPED);
  summary.clear_pid();
  return summary;
}

}  // namespace fanmill::pipeline
