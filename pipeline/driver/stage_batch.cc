#include "pipeline/driver/stage_batch.h"

#include <functional>
#include <future>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/submit/steering.h"
#include "fleet/jobs/jobs_view.h"
#include "lib/client/await.h"
#include "lib/client/batch_terms.h"
#include "lib/client/connection.h"
#include "lib/client/directory_writer.h"
#include "lib/client/own_folders.h"
#include "lib/core/size_text.h"
#include "lib/core/status_macros.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "pipeline/driver/landings.h"
#include "pipeline/file/keys.h"

namespace fanmill::pipeline {
namespace {

using Phase = Site::Phase;
using Fate = Flight::Fate;

constexpr Duration kBatchWait = Millis(100);
constexpr Duration kAdoptionWait = Millis(10);
constexpr Duration kAskStatusEvery = Seconds(1);
constexpr int kLostAfterAnswers = 6;
constexpr size_t kTasksAtOnceMax = 1000;

}  // namespace

// Reads and prints the results of the batch, and steers it until its end.
class StageBatch::Reader {
 public:
  Reader(StageBatch& batch, client::Cluster& cluster) : batch_(batch), cluster_(cluster) {
    for (const uint64_t position : batch.row_.printed()) printed_.Add(position, position + 1);
  }

  absl::Status Run() {
    if (batch_.is_adopted_) {
      const absl::StatusOr<uint64_t> tasks = SealAsItIs(cluster_, number_);
      if (!tasks.ok()) return tasks.status();
      DropFrom(*tasks, {Outcome::Kind::kRunAgain});  // They have never run. R208
      facts_.is_cancel_ours =
          *tasks == UINT64_MAX || batch_.row_.is_halted() || facts_.is_of_other_run;
    }
    if (absl::Status read = ReadAll(); !read.ok()) return read;
    if (printing_.owns_lock()) printing_.unlock();
    RETURN_IF_ERROR(landings_.Continue(facts_));
    const bool is_cancelled = results_.end() && results_.end()->cancelled &&
                              (facts_.is_cancel_ours || !IsCancelledForLoss());
    const bool is_by_user = is_cancelled && !facts_.is_cancel_ours && !HasHalted();
    DropFrom(0, {is_by_user ? Outcome::Kind::kTaskFailed : Outcome::Kind::kRunAgain,
                 absl::StrCat("batch ", number_,
                              is_cancelled ? " was cancelled"
                                           : " was lost by a server; submit the pipeline again")});
    while (!landings_.empty() && site_.phase != Phase::kAborted) {
      WaitFor(kAdoptionWait);
      if (absl::Status landed = landings_.Continue(facts_); !landed.ok()) return landed;
    }
    if (!landings_.empty()) return absl::CancelledError("");
    if (client::MayRunInOwnFolders(spec_)) RETURN_IF_ERROR(PrintOwnFolders());
    if (results_.end()) batch_.delivery_.objects().Finish(number_);
    return batch_.carrier_->Release(true);
  }

  bool has_failures() const { return landings_.has_failures(); }

 private:
  absl::Status ReadAll() {
    while (!results_.end() && lost_answers_ < kLostAfterAnswers) {
      const Phase phase = site_.phase;
      if (absl::Status done = results_.buffered() ? absl::OkStatus() : BeforeRead(phase);
          !done.ok())
        return done;
      auto next = results_.Next(phase == Phase::kLastRead ? Duration{0}
                                : landings_.empty()       ? kBatchWait
                                                          : kAdoptionWait);
      if (!next.ok() && cluster_.connection().known().IsLost(number_)) break;
      if (absl::IsDataLoss(next.status())) return absl::UnavailableError(next.status().message());
      if (!next.ok() && !absl::IsNotFound(next.status())) return next.status();
      // A new cluster at the same address may have another batch with this number.
      if (site_.IsCluster() && cluster_.connection().self().cluster != batch_.row_.cluster())
        return absl::UnavailableError("the cluster was replaced");
      const bool has_result = next.ok() && next->has_value();
      if (!has_result && (phase == Phase::kLastRead || results_.end())) break;
      if (!next.ok()) WaitFor(kAdoptionWait);
      absl::Status done = has_result ? OnResult(**std::move(next)) : OnIdle();
      if (!done.ok()) return done;
    }
    return absl::OkStatus();
  }

  // A stage's batch follows no other batch, so the cluster has no other reason to cancel it. R96
  bool IsCancelledForLoss() {
    const absl::StatusOr<client::BatchStatus> status = cluster_.StatusOf(number_);
    return status.ok() ? !status->progress.cancel_reason().empty()
                       : cluster_.connection().known().IsLost(number_);
  }

  bool HasHalted() {
    const absl::StatusOr<client::BatchStatus> status = cluster_.StatusOf(number_);
    return status.ok() && status->progress.has_halted();
  }

  // The log comes first, so that no later driver waits for the paused tasks, or takes the cancel
  // for the user's. R155
  absl::Status Halt() {
    if (!std::exchange(is_paused_, true)) {
      rows::BatchRow row;
      row.set_is_halted(true);
      if (absl::Status logged = batch_.Log(row, true); !logged.ok()) return logged;
      cli::Steering(cluster_, number_, pb::SteerBatch::PAUSE)
          .Request()
          .IgnoreError();  // It may have ended.
    }
    const absl::StatusOr<client::BatchStatus> status = cluster_.StatusOf(number_);
    if (status.ok() && (status->progress.paused() || status->progress.has_halted()) &&
        status->progress.outstanding() == 0)
      CancelBatch();
    return absl::OkStatus();
  }

  absl::Status BeforeRead(Phase phase) {
    if (batch_.context_.is_halted || batch_.row_.is_halted()) {
      if (absl::Status halted = Halt(); !halted.ok()) return halted;
    }
    if (phase == Phase::kCancelling) CancelBatch();
    const absl::Status landed = landings_.Continue(facts_);
    results_.SetUsed(landings_.empty());
    return landed.ok() ? batch_.carrier_->Release(false) : landed;
  }

  absl::Status OnResult(client::Result result) {
    lost_answers_ = 0;
    std::unique_lock lock(batch_.mutex_);
    batch_.obstacle_.clear();
    const auto entry = batch_.open_.find(result.task);
    if (entry == batch_.open_.end()) return absl::OkStatus();
    std::shared_ptr<Flight> flight = entry->second;
    if (!result.part) batch_.open_.erase(entry);
    lock.unlock();
    if (absl::Status printed = flight->has_log ? landings_.AddToLog(result) : Print(result);
        !printed.ok() || result.part)
      return printed;
    return landings_.Add(std::move(result), std::move(flight), facts_);
  }

  absl::Status Print(const client::Result& result) {
    const bool has_text =
        HasRun(result) && !(result.text.empty() && result.out.empty() && result.err.empty());
    if (printed_.Contains(result.task) || !(has_text || printing_.owns_lock()))
      return absl::OkStatus();
    if (!printing_.owns_lock()) printing_.lock();
    if (result.part) return site_.Print(result.is_stderr, result.text);
    absl::Status printed = site_.Print(false, result.out);
    if (printed.ok()) printed = site_.Print(true, result.err);
    if (result.dropped > 0)
      cli::Say(absl::StrCat(batch_.name(), ": the last ", SizeText(result.dropped),
                            " of an output are missing; write it to a file, and return that"));
    printing_.unlock();
    rows::BatchRow row;
    row.add_printed(result.task);
    return printed.ok() ? batch_.Log(row) : printed;
  }

  absl::Status PrintOwnFolders() {
    const std::string text = client::OwnFoldersText(cluster_, number_);
    if (text.empty()) return absl::OkStatus();
    const std::lock_guard lock(batch_.context_.printing);
    return site_.Print(true, absl::StrCat("fanmill: ", batch_.name(), ": ", text, "\n"));
  }

  absl::Status OnIdle() {
    if (!site_.IsCluster() || Now() < ask_at_) return absl::OkStatus();
    ask_at_ = Now() + kAskStatusEvery;
    const absl::StatusOr<client::BatchStatus> status = cluster_.StatusOf(number_);
    const bool is_gone = status.ok()
                             ? status->ended() || (batch_.is_refused_ && !status->is_cancelled())
                             : absl::IsNotFound(status.status());
    lost_answers_ = is_gone ? lost_answers_ + 1 : 0;
    if (!status.ok()) return absl::OkStatus();
    const pb::BatchProgress& progress = status->progress;
    if (progress.results_dropped()) lost_answers_ = kLostAfterAnswers;
    const pb::WaitKind kind = client::WaitKindOf(progress);
    const bool is_usual = progress.passing() || is_paused_ || kind == pb::WAIT_TURN ||
                          kind == pb::WAIT_SUBMITTER || kind == pb::WAIT_SUBMITTER_GONE;
    const std::string why =
        is_usual ? "" : cli::WaitingInFleet(cluster_.connection().options().controller, progress);
    if (reasons_.IsNew(why)) cli::SayWaiting(number_, why);
    if (batch_.is_adopted_) CancelUnwanted(progress.started());
    std::unique_lock lock(batch_.mutex_);
    batch_.obstacle_ = why;
    lock.unlock();
    return kind == pb::WAIT_REMOTE ? batch_.delivery_.objects().AwaitStores() : absl::OkStatus();
  }

  // The cancelled tasks of a batch that has not started would get no results. R154
  void CancelUnwanted(bool has_started) {
    RangeSet unwanted;
    std::unique_lock lock(batch_.mutex_);
    for (const auto& [position, flight] : batch_.open_) {
      if (flight->fate == Fate::kUnwanted && unwanted.ranges().size() < kTasksAtOnceMax)
        unwanted.Add(position, position + 1);
    }
    const bool are_all = unwanted.size() == batch_.open_.size();
    lock.unlock();
    if (unwanted.empty()) return;
    if (are_all || !has_started) return CancelBatch();
    cli::Steering(cluster_, number_, pb::SteerBatch::CANCEL_TASKS, unwanted)
        .Request()
        .IgnoreError();
  }

  // The request is repeated until the batch ends, which it may have done by itself.
  void CancelBatch() {
    facts_.is_cancel_ours = true;
    cluster_.Cancel(number_).IgnoreError();
  }

  void DropFrom(uint64_t first, const Outcome& outcome) {
    const std::lock_guard lock(batch_.mutex_);
    batch_.has_ended_ = true;
    batch_.changed_.notify_all();
    for (auto next = batch_.open_.lower_bound(first); next != batch_.open_.end();
         next = batch_.open_.erase(next)) {
      next->second->outcome = outcome;
      batch_.context_.on_outcome(&batch_, next->second);
    }
  }

  StageBatch& batch_;
  client::Cluster& cluster_;
  Site& site_ = batch_.context_.site;
  const pb::Spec& spec_ = batch_.row_.spec();
  const uint32_t number_ = batch_.number_;
  client::ResultReader results_{cluster_, number_};
  std::unique_lock<std::mutex> printing_{batch_.context_.printing, std::defer_lock};
  RangeSet printed_;  // by an earlier driver
  Instant ask_at_ = Now() + (batch_.is_adopted_ ? Duration{0} : kAskStatusEvery);
  client::WaitingReasons reasons_;
  int lost_answers_ = 0;  // So often in a row, the batch seemed to be gone.
  bool is_paused_ = false;
  BatchFacts facts_{.is_on_cluster = site_.IsCluster(),
                    .is_of_other_run = spec_.group() != batch_.context_.run};
  Landings landings_{site_,
                     cluster_,
                     number_,
                     spec_,
                     batch_.delivery_,
                     *batch_.carrier_,
                     std::bind_front(batch_.context_.on_outcome, &batch_)};
};

std::unique_ptr<LiveBatch> Site::NewBatch(BatchContext& context, rows::BatchRow row,
                                          FileSets common) {
  return std::make_unique<StageBatch>(context, std::move(row), std::move(common));
}

StageBatch::StageBatch(BatchContext& context, rows::BatchRow row, FileSets common)
    : context_(context),
      row_(std::move(row)),
      common_(std::move(common)),
      delivery_(row_.spec(), context.site.IsCluster(), context.book),
      carrier_(context.site.NewCarrier(delivery_)) {}

StageBatch::~StageBatch() { thread_.join(); }

bool StageBatch::Add(std::shared_ptr<Flight> flight) {
  const std::lock_guard lock(mutex_);
  if (!has_ended_) open_.emplace_hint(open_.end(), added_++, std::move(flight));
  return !has_ended_;
}

void StageBatch::Start() {
  thread_ = std::thread(&StageBatch::Serve, this, std::exchange(common_, {}));
}

void StageBatch::Flush(bool is_last) {
  const std::lock_guard lock(mutex_);
  is_complete_ = is_last;
  changed_.notify_all();
}

std::string StageBatch::obstacle() const {
  const std::lock_guard lock(mutex_);
  return obstacle_;
}

void StageBatch::Serve(FileSets common) {
  std::future<bool> is_over;
  if (is_adopted_) {
    is_over = std::async(std::launch::deferred, &StageBatch::Read, this);
  } else {
    carrier_->SetCommon(std::move(common), *row_.mutable_spec());
    if (context_.site.IsCluster()) DescribeDirectory();
    const auto cluster = context_.Connect({Channel::kIntake, row_.spec().has_files()});
    const auto writer = cluster.ok() ? Open(**cluster) : cluster.status();
    if (writer.ok()) is_over = std::async(std::launch::async, &StageBatch::Read, this);
    const absl::Status sent = writer.ok() ? SendAll(**writer) : writer.status();
    // The reader finds out why the batch takes no more tasks.
    is_refused_ = writer.ok() && (absl::IsFailedPrecondition(sent) || absl::IsDataLoss(sent));
    if (!sent.ok() && !is_refused_) context_.on_error(sent);
  }
  const bool is_spent = is_over.valid() && is_over.get();
  delivery_.target().Close();
  context_.on_end(this, is_spent);
}

// Further tasks may follow, so the list stays incomplete. R289
void StageBatch::DescribeDirectory() {
  client::DirectoryWriter directory(*row_.mutable_spec());
  Flights flights;
  std::unique_lock lock(mutex_);
  for (auto next = open_.begin(); next != open_.end() && flights.size() < client::kListedTasksMax;
       ++next)
    flights.push_back(next->second);
  lock.unlock();
  for (const auto& flight : flights) {
    if (!flight->task->products_in_place.empty()) directory.RequireShared();
    if (!row_.spec().files().scratch()) directory.AddTask(flight->task->payload, 1);
  }
  for (const auto& flight : flights) directory.AddOutsideFiles(flight->outside_files);
}

absl::StatusOr<std::unique_ptr<client::BatchWriter>> StageBatch::Open(client::Cluster& cluster) {
  std::unique_lock lock(context_.opening, std::defer_lock);
  if (row_.spec().max_running() != 0) {
    lock.lock();
    row_.mutable_spec()->set_limit_of(context_.limits[row_.settings()]);
  }
  absl::Status status = cluster.ConnectServers();
  if (status.ok()) status = client::RequireTerms(cluster, row_.spec(), KeyPhrase);
  row_.set_cluster(cluster.connection().self().cluster);
  if (status.ok()) status = Log(row_, true);
  if (!status.ok()) return status;
  auto writer =
      client::BatchWriter::Open(cluster, row_.spec(), token(), 0, context_.site.variables);
  if (!writer.ok()) return writer;
  number_ = (*writer)->batch();
  if (lock.owns_lock() && row_.spec().limit_of() == 0) context_.limits[row_.settings()] = number_;
  return writer;
}

absl::Status StageBatch::SendAll(client::BatchWriter& writer) {
  absl::Status status = carrier_->Begin(writer);
  while (status.ok()) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, kBatchWait,
                      [&] { return added_ > writer.added() || is_complete_ || has_ended_; });
    const Phase phase = context_.site.phase;
    if (has_ended_ || phase == Phase::kHalting || phase == Phase::kCancelling) break;
    Flights flights;
    for (auto next = open_.lower_bound(writer.added());
         next != open_.end() && flights.size() < kTasksAtOnceMax; ++next)
      flights.push_back(next->second);
    const bool is_complete = is_complete_;
    lock.unlock();
    if (flights.empty() && is_complete) return writer.Seal();
    rows::BatchRow row;
    row.set_batch(number_);
    for (const auto& flight : flights) {
      rows::Sent& sent = *row.add_sent();
      sent.set_id(flight->task->id);
      sent.set_ticket(flight->ticket.text());
      sent.set_ready_unix_us(flight->ready.count());
      sent.set_has_log(flight->has_log);
    }
    if (!flights.empty()) status = Log(row, true);
    if (status.ok()) status = carrier_->Send(writer, flights);
  }
  return status;
}

absl::Status StageBatch::Log(const rows::BatchRow& row, bool is_synced) const {
  return context_.site.Log(token(), row, is_synced);
}

// Only the sink remembers a failure, so a later driver has to read such a batch again.
bool StageBatch::Read() {
  const auto cluster = context_.Connect({Channel::kFacts, ReturnsFiles(row_.spec())});
  std::optional<Reader> reader;
  const absl::Status read =
      cluster.ok() ? reader.emplace(*this, **cluster).Run() : cluster.status();
  if (!read.ok()) context_.on_error(read);
  const std::lock_guard lock(mutex_);
  has_ended_ = true;
  return read.ok() && !reader->has_failures();
}

}  // namespace fanmill::pipeline
