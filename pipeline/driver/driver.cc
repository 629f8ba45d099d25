#include "pipeline/driver/driver.h"

#include <poll.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <thread>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "lib/core/halt.h"
#include "lib/os/await_events.h"
#include "lib/transfer/link_meter.h"
#include "pipeline/costs/forecast.h"
#include "pipeline/costs/summary.h"
#include "pipeline/driver/in_place.h"
#include "pipeline/graph/notices.h"

namespace fanmill::pipeline {
namespace {

constexpr Duration kTurnMax = Millis(20);
constexpr Duration kLookForCancelEvery = Millis(50);
constexpr Duration kSummaryPauseMin = Millis(100);
constexpr Duration kIdleSummaryPause = Seconds(1);
constexpr int kSummaryPausePerCost = 30;
constexpr int kUpdatePausePerCost = 100;
constexpr NodeId kSmallGraphNodes = 300;  // Such a graph gets new costs after each task.
constexpr int kSoftwarePausePerCost = 5;
constexpr size_t kPathsInSummaryMax = 100;
constexpr uint64_t kHugeFileBytes = 256 << 20;

template <typename Item>
std::vector<Item> AwaitItems(Mailbox<Item>& mailbox, Duration timeout) {
  std::vector<pollfd> event = {{mailbox.event_fd(), POLLIN, 0}};
  AwaitEvents(event, timeout);
  return mailbox.Take();
}

}  // namespace

bool AddNotices(Project& project, rows::Summary& summary) {
  Leftovers leftovers = FindLeftovers(project);
  for (const std::string& notice : NoticesOf(project, leftovers)) summary.add_notices(notice);
  Words& paths = leftovers.products;
  summary.set_leftover_count(paths.size());
  paths.resize(std::min(paths.size(), kPathsInSummaryMax));
  summary.mutable_leftovers()->Assign(paths.begin(), paths.end());
  return std::ranges::all_of(leftovers.others, [&project](const auto& other) {
    return project.record.folder().IsRemote(other.first) || !project.pipeline.is_strict;
  });
}

Driver::Driver(Project& project, Site& site, const RunFolder& folder, const rows::Order& order,
               rows::Summary head)
    : project_(project),
      site_(site),
      folder_(folder),
      head_(std::move(head)),
      sweeper_(project, order.keeps_temporary()) {
  DeleteDeadDrafts(project.record);
  project.reuse.VoidForced();
  context_.run = order.run();
  context_.halt = order.halt();
  if (site.IsCluster()) context_.fence = FenceOf(head_.file());
  context_.on_outcome = [this](const LiveBatch* batch, std::shared_ptr<Flight> flight) {
    steps_.Put([this, batch, flight = std::move(flight)] { OnOutcome(batch, flight); });
  };
  context_.on_end = [this](const LiveBatch* batch, bool is_over) {
    steps_.Put([=, this] { OnBatchEnd(batch, is_over); });
  };
  context_.on_error = std::bind_front(&Driver::Stop, this);
  project.versions.ReadLargeFilesWith([this](const std::string& path) {
    (Stamp::Of(PathIn(book_.folder(), path)).size < kHugeFileBytes ? large_files_ : huge_files_)
        .Put(path);
  });
  for (auto* paths : {&large_files_, &huge_files_})
    std::thread(&Driver::ReadFiles, this, std::ref(*paths)).detach();
}

// The failures that have halted the run are counted again later.
void Driver::Adopt(rows::BatchRow row) {
  if (row.is_halted() && row.spec().group() == context_.run) Halt({});
  if (is_surveying_ && graph_.has_temporary() && row.spec().group() == context_.run) {
    for (rows::Success last; const rows::Sent& sent : row.sent()) {
      if (!project_.record.successes().FindById(sent.id(), last) || last.run() == context_.run)
        continue;
      for (const rows::Hashed& product : last.products()) {
        if (!book_.files().Has(product.name())) being_remade_.push_back(product.name());
      }
    }
  }
  batches_.Adopt(std::move(row), adopted_);
}

rows::Summary Driver::Run() {
  Instant summary_at = Now() + kSummaryPauseMin;
  for (Duration wait{0};;) {
    if (std::optional<rows::Summary> last = Advance(wait)) return *std::move(last);
    const std::lock_guard lock(mutex_);
    wait = graph_.has_ready() && why_stopped_.ok() ? Micros(100) : kLookForCancelEvery;
    const Instant now = Now();
    if (now < summary_at + (has_news_ && has_sent_ ? Duration{0} : kIdleSummaryPause)) continue;
    has_news_ = false;
    folder_.WriteSummary(Summarise()).IgnoreError();  // The tasks do not depend on it.
    summary_at = now + std::max(kSummaryPauseMin, (Now() - now) * kSummaryPausePerCost);
  }
}

std::optional<rows::Summary> Driver::Advance(Duration wait) {
  const std::vector<Step> steps = AwaitItems(steps_, wait);
  const std::lock_guard lock(mutex_);
  for (const Step& step : steps) step();
  has_news_ = has_news_ || !steps.empty();
  if (Turn()) return std::nullopt;
  return Finish();
}

void Driver::Stop(const absl::Status& why) {
  steps_.Put([this, why] { OnError(why); });
}

// Returns false if the run is over.
bool Driver::Turn() {
  // After the deletion of its state, no command could show or cancel a submitted run.
  if (!is_cancelled_ && (folder_.Has("cancel") || (site_.IsCluster() && !folder_.Has("batches")))) {
    is_cancelled_ = true;
    site_.Cancel();
  }
  for (const Instant end = Now() + kTurnMax; CheckStores() && graph_.has_ready() && Now() < end;)
    Decide(*graph_.TakeReady());
  if (is_surveying_ && !graph_.has_ready() && awaiting_.empty()) EndSurvey();
  CheckHalt();
  if (costs_->has_begun() && (graph_.dag().size() <= kSmallGraphNodes || Now() >= update_costs_at_))
    UpdateCosts();
  backlog_.LookAtSlots(Now());
  while (MaySend()) {
    const std::optional<Backlog::Entry> next = backlog_.Take();
    if (!next) break;
    Send(*next);
    CheckHalt();
  }
  batches_.Flush();
  NoteFirstForecast();
  if (MaySend() && graph_.has_ranks()) estimates_.SendIfDue();
  CheckSoftware();
  const absl::Status recorded = project_.record.log().Flush();
  OnError(recorded);
  if (recorded.ok() && !is_surveying_) sweeper_.Sweep();
  if (!unchecked_.empty()) return true;
  // A leaving worker kills rclone, which the end of the run still needs.
  if (!MaySend() && !site_.IsCluster() && book_.files().has_remote() &&
      site_.phase < Site::Phase::kLastRead)
    return true;
  if (!why_stopped_.ok()) return !batches_.empty();
  if (graph_.has_ready() || backlog_.has_flights() || (!awaiting_.empty() && MaySend()))
    return true;
  for (const auto& [id, flight] : std::exchange(adopted_, {}))
    flight->fate = Flight::Fate::kUnwanted;
  batches_.RetireAll();
  return !batches_.empty() || BeginRound();
}

// Returns false if the run has stopped. A cancel goes on without the stores.
bool Driver::CheckStores() {
  const absl::Status fault = book_.files().fault();
  if (!fault.ok() && !folder_.Has("cancel")) OnError(fault);
  return why_stopped_.ok();
}

void Driver::Decide(NodeId id) {
  using enum Decision::Action;
  const Decision decision = project_.reuse.Decide(id);
  if (!book_.files().fault().ok()) return;
  if (decision.action != kReuse && !graph_.has_ranks()) UpdateCosts();
  if (decision.action != kReuse) costs_->OnReady(id);
  if (decision.action == kAwaitHash) return AwaitHash(id, decision.path);
  if (decision.action == kRun && !project_.temporaries.Require(id)) return backlog_.OnDeferred();
  if (is_surveying_) return surveyed_.push_back(id);
  TaskNode& task = graph_.task(id);
  auto adopted = adopted_.extract(task.id);
  if (decision.action != kRun) {
    if (adopted) adopted.mapped()->fate = Flight::Fate::kUnwanted;
    if (decision.action == kFail) graph_.Fail(id, std::string(decision.fault.message()));
    return;
  }
  if (task.ready == Duration{0}) task.ready = DriverTime();
  if (adopted && !adopted.mapped()->has_landed) return Resume(id, decision.key, *adopted.mapped());
  if (failed_.contains(task.id) && failed_[task.id]->ticket == TicketOf(project_, id, decision.key))
    return Conclude(id, failed_[task.id]);
  // Send has to know whether a task has written the old products.
  const std::string unread =
      task.products_in_place.empty() ? "" : project_.reuse.HashOldProducts(id);
  if (!unread.empty()) return AwaitHash(id, unread);
  backlog_.Add(id, decision.key);
}

void Driver::AwaitHash(NodeId id, const std::string& path) {
  awaiting_[path].push_back(id);
  backlog_.OnHashing(id, Now());
}

void Driver::UpdateCosts() {
  if (costs_->is_current()) return;
  const Instant began = Now();
  costs_->Update();
  backlog_.OnNewRanks();
  if (has_sent_) estimates_.OnNewCosts();
  update_costs_at_ = Now() + (Now() - began) * kUpdatePausePerCost;
}

// Like `plan`, the driver first has to know which of the ready tasks are reusable.
void Driver::NoteFirstForecast() {
  if (head_.has_first() || !has_sent_ || graph_.has_ready() || site_.slots == 0) return;
  UpdateCosts();
  *head_.mutable_first() = ForecastAsPlanned(graph_, *costs_, site_.workers(), site_.slots);
}

void Driver::EndSurvey() {
  is_surveying_ = false;
  const std::vector<NodeId> surveyed = std::move(surveyed_);
  if (BeginRound()) return;
  for (const NodeId id : surveyed) {
    if (graph_.dag()[id].is_open()) {
      graph_.PutBack(id);
    } else if (const auto adopted = adopted_.extract(graph_.task(id).id)) {
      adopted.mapped()->fate = Flight::Fate::kUnwanted;
    }
  }
}

// Returns false if the run needs no further round. REQUIRES: no task is sent.
bool Driver::BeginRound() {
  // The deferred readers have ended this round early, and the next ones would do the same.
  if (!backlog_.empty()) project_.temporaries.RequireForSiblings();
  if (!MaySend()) return false;
  bool is_needed = project_.NeedsRound();
  // An earlier driver may have seen a need that now lies behind an unfinished task.
  for (const std::string& path : std::exchange(being_remade_, {}))
    is_needed |= project_.remade.insert(path).second;
  if (!is_needed) return false;
  backlog_.OnNewRound();
  if (has_sent_) std::ranges::copy(project_.versions.FindChanged(), std::back_inserter(changed_));
  repeated_.clear();
  sweeper_.OnNewRound();
  OnError(project_.BeginRound());
  costs_ = std::make_unique<Costs>(project_);
  return true;
}

void Driver::CheckHalt() {
  if (is_surveying_ || (halted_ && !halted_->why().empty())) return;
  // A restarted driver knows the earlier successes at once, but the failures only from the sink.
  const uint64_t unknown = context_.halt.on_ok() && !halted_ ? adopted_.size() + resumed_ : 0;
  if (!fanmill::CheckHalt(context_.halt, graph_.ok_count(), graph_.failed_count() + unknown))
    return;
  const std::optional<pb::Halted> due =
      fanmill::CheckHalt(context_.halt, graph_.ok_count(), graph_.failed_count());
  if (due) Halt(*due);
}

void Driver::Halt(pb::Halted why) {
  halted_ = std::move(why);
  context_.is_halted = site_.IsCluster();
  context_.halt.now() ? site_.Cancel() : site_.Halt();
}

void Driver::Send(const Backlog::Entry& entry) {
  const NodeId id = entry.task;
  const auto flight = std::make_shared<Flight>();
  FillFlight(project_, id, *flight);
  absl::Status status = site_.Refusal(flight->task->settings);
  if (status.ok()) status = project_.software.Check(graph_.SettingsOf(id));
  if (status.ok()) status = ClearProductsInPlace(book_, *flight);
  if (!status.ok()) {
    const Outcome outcome = OutcomeOf({Outcome::Kind::kOk}, status, false);
    return outcome.stops_run() ? OnError(status) : graph_.Fail(id, outcome.cause);
  }
  NoteSent(*flight);
  flight->has_log = !flight->log.empty();
  flight->ticket = TicketOf(project_, id, entry.key);
  flight->lineage = LineageOf(project_, id, entry.key);
  flight->ready = graph_.task(id).ready;
  flight->rank = entry.rank;
  flight->sent = OwnFilesOf(project_, id);
  batches_.Add(flight, EditablesOf(id), [&] {
    if (site_.IsCluster()) flight->outside_files = project_.reuse.OutsideFilesOf(id);
    return CommonFilesOf(project_, id);
  });
}

// An outdated flight has to end first too, because its task may write to the folder.
void Driver::Resume(NodeId id, const Digest& key, Flight& adopted) {
  FillFlight(project_, id, adopted);
  NoteSent(adopted);
  ++resumed_;
  adopted.fate = adopted.ticket == TicketOf(project_, id, key) ? Flight::Fate::kWanted
                                                               : Flight::Fate::kUnwanted;
}

void Driver::NoteSent(const Flight& flight) {
  backlog_.OnSent(flight);
  estimates_.OnSent();
  has_sent_ = true;
  graph_.MarkSent(flight.node);
}

// A local task uses its software in place.
SentEditables Driver::EditablesOf(NodeId id) {
  if (!site_.IsCluster()) return {};
  const SentEditables& editables = project_.software.SentWith(graph_, id);
  if (editables_notice_.empty() && !editables.notice.empty()) {
    editables_notice_ = absl::StrCat(
        "stage ", project_.pipeline.stages[graph_.dag()[id].stage].name, ": ", editables.notice);
  }
  return editables;
}

void Driver::OnOutcome(const LiveBatch* batch, const std::shared_ptr<Flight>& flight) {
  flight->has_landed = true;
  const NodeId id = flight->node;
  if (id == kNoNode) return;
  if (flight->is_adopted) --resumed_;
  backlog_.OnLanded(*flight);
  graph_.task(id).start = {};
  // A task fails when it is lost for the second time. Only the losses of this driver count.
  if (flight->outcome.kind == Outcome::Kind::kRunAgain &&
      (flight->is_adopted || !MaySend() || repeated_.insert(id).second)) {
    batches_.Retire(batch);
    return graph_.PutBack(id);
  }
  flight->end = DriverTime();
  Conclude(id, flight);
}

void Driver::Conclude(NodeId id, const std::shared_ptr<Flight>& flight) {
  TaskNode& task = graph_.task(id);
  task.ready = flight->ready;
  task.end = flight->end;
  task.start = flight->start == Duration{0} ? task.end : flight->start;
  task.run = flight->run;
  costs_->SetPeakBytes(id, flight->peak_bytes);
  const pb::Spec& spec = graph_.SettingsOf(id).spec;
  if (flight->outcome.kind == Outcome::Kind::kOk)
    return !site_.IsCluster() && spec.software().has_files() ? unchecked_.push_back(flight)
                                                             : Succeed(*flight);
  if (const auto result = std::move(flight->failure))
    hints_.OnFailure(project_, id, *result, site_);
  if (graph_.has_temporary()) failed_[task.id] = flight;
  book_.NoteFailure(id, flight->outcome.cause);
  graph_.Fail(id, flight->outcome.cause, flight->has_written_log ? flight->log : "");
}

// Without the recorded success, the next driver would take a restored time for an edit.
void Driver::Succeed(const Flight& flight) {
  estimates_.OnSuccess(flight.node);
  DeleteRestOfFolders(project_, flight.node, flight.products);
  rows::Sample sample = costs_->SampleFor(flight.node);
  sample.set_cpu_us(flight.cpu.count());
  sample.set_peak_bytes(flight.peak_bytes);
  sample.set_was_retried(flight.was_retried);
  project_.reuse.Succeed(flight.node, flight.products, sample);
  if (!flight.old_products.empty() && project_.record.log().Flush().ok())
    RestoreTimes(book_, flight);
}

// A local task uses its software in place, so its success counts only if that is still the same.
// A check looks at each file, and therefore serves all tasks that have ended since the last one.
void Driver::CheckSoftware() {
  // A leaving worker kills all children of this process, and a check may start Python.
  if (!MaySend() && site_.phase != Site::Phase::kLastRead) return;
  const Instant began = Now();
  if (unchecked_.empty() || (began < check_software_at_ && backlog_.has_flights() && MaySend()))
    return;
  project_.software.FindChanged(true);
  check_software_at_ = Now() + (Now() - began) * kSoftwarePausePerCost;
  for (const auto& flight : std::exchange(unchecked_, {})) {
    const absl::Status same = project_.software.Check(graph_.SettingsOf(flight->node));
    same.ok() ? Succeed(*flight) : graph_.Fail(flight->node, std::string(same.message()));
  }
}

void Driver::OnBatchEnd(const LiveBatch* batch, bool is_over) {
  // The next driver reads all batches with failures at once. Beyond its room, it repeats the tasks.
  if (!is_over && why_stopped_.ok()) is_over = ++failed_batches_ > batches_.started_max();
  if (is_over && site_.IsCluster()) {
    absl::Status status = project_.record.log().Flush();
    if (status.ok()) status = project_.record.log().Sync();
    rows::BatchRow row;
    row.set_is_over(true);
    OnError(status.ok() ? site_.Log(batch->token(), row, false) : status);
  }
  batches_.OnEnd(batch);
}

void Driver::ReadFiles(Mailbox<std::string>& paths) {
  while (true) {
    for (const std::string& path : AwaitItems(paths, Seconds(3600))) {
      steps_.Put([this, path, version = ReadVersion(PathIn(book_.folder(), path))] {
        project_.versions.OnRead(path, version);
        for (const NodeId id : awaiting_[path]) {
          backlog_.OnHashed(id);
          graph_.PutBack(id);
        }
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
  *summary.mutable_workers() = site_.workers();
  if (costs_->has_begun() || graph_.ok_count() > 0) UpdateCosts();
  if (has_sent_ && summary.slots() > 0)
    GuessStarts(graph_, {project_.pipeline, summary.slots(), summary.workers()}, DriverTime());
  pipeline::Summarise(graph_, *costs_, DriverTime(), summary);
  if (site_.IsCluster()) batches_.Describe(summary);
  // A cluster reports this for its batches.
  if (!site_.IsCluster() && book_.files().has_remote()) {
    const std::string outage = cli::OwnRclone().LastingOutage();
    for (rows::StageSummary& stage : *summary.mutable_stages()) {
      if (stage.sent() > 0) stage.set_obstacle(outage);
    }
  }
  book_.Describe(summary);
  site_.silences.Describe(summary);
  if (head_.has_own_link()) {
    const auto [waited, bytes] = LinkMeter::OfProcess().Read();
    summary.mutable_own_link()->set_us(head_.own_link().us() + waited.count());
    summary.mutable_own_link()->set_bytes(head_.own_link().bytes() + bytes);
  }
  if (halted_) *summary.mutable_halted() = *halted_;
  return summary;
}

rows::Summary Driver::Finish() {
  const bool is_whole = why_stopped_.ok() && !is_cancelled_;
  if (is_whole) sweeper_.Finish();
  if (is_whole && has_sent_) {
    book_.FinishObjects();
    std::ranges::copy(project_.versions.FindChanged(), std::back_inserter(changed_));
    std::ranges::copy(project_.reuse.FindAddedObjects(), std::back_inserter(changed_));
    std::ranges::copy(project_.software.FindChanged(false), std::back_inserter(changed_));
  }
  if (is_whole && !halted_) graph_.FailBlockedGoal();
  project_.copies.Share();
  rows::Summary summary = Summarise();
  const bool has_all_inputs = AddNotices(project_, summary);
  if (is_whole) OnError(project_.record.Tidy());
  if (!is_whole) project_.record.log().Flush().IgnoreError();  // No success depends on these rows.
  if (!editables_notice_.empty()) summary.add_notices(editables_notice_);
  for (const std::string& line : hints_.Lines()) summary.add_notices(line);
  changed_.resize(std::min(changed_.size(), kPathsInSummaryMax));
  summary.mutable_changed()->Assign(changed_.begin(), changed_.end());
  summary.set_why_stopped(std::string(why_stopped_.message()));
  summary.set_state((graph_.failures().empty() || halted_) && changed_.empty() && has_all_inputs
                        ? rows::Summary::DONE
                        : rows::Summary::FAILED);
  if (is_cancelled_ || (halted_ && !context_.halt.on_ok()))
    summary.set_state(rows::Summary::CANCELLED);
  if (!why_stopped_.ok()) summary.set_state(rows::Summary::STOPPED);
  summary.clear_pid();
  return summary;
}

}  // namespace fanmill::pipeline
