#include "pipeline/driver/landings.h"

#include <algorithm>

#include "batch/options/remote.h"
#include "batch/output/hints.h"
#include "lib/client/connection.h"
#include "lib/core/status_macros.h"

namespace fanmill::pipeline {
namespace {

constexpr Duration kPublicationWait = Millis(10);

// Once the products are recorded, a later driver may reuse an older success. So the log comes
// first, unless its folder would pass for a product.
bool HasLogInProduct(const Flight& flight) {
  return std::ranges::any_of(flight.task->products_in_place,
                             [&](const auto& path) { return IsWithin(flight.log, path); });
}

}  // namespace

absl::Status Landings::Add(client::Result result, std::shared_ptr<Flight> flight,
                           const BatchFacts& facts) {
  if (flight->fate == Flight::Fate::kUndecided) {
    result.out = {};
    undecided_.push_back({std::move(result), std::move(flight)});
    return absl::OkStatus();
  }
  const bool waits = !result.attachment.empty() || !arrived_.empty();
  RETURN_IF_ERROR(Enqueue({std::move(result), std::move(flight)}));
  return waits && arrived_.size() < kResultsAheadMax ? absl::OkStatus() : LandArrived(facts);
}

absl::Status Landings::Continue(const BatchFacts& facts) {
  RETURN_IF_ERROR(ConcludePublished(Duration{0}));
  for (auto next = undecided_.begin(); next != undecided_.end();) {
    if (next->flight->fate == Flight::Fate::kUndecided) {
      ++next;
      continue;
    }
    RETURN_IF_ERROR(Enqueue(std::move(*next)));
    next = undecided_.erase(next);
  }
  RETURN_IF_ERROR(LandArrived(facts));
  checked_.clear();
  return absl::OkStatus();
}

absl::Status Landings::Enqueue(Landing landing) {
  landing.is_wanted = landing.flight->fate == Flight::Fate::kWanted;
  if (NeedsCarrier(landing)) RETURN_IF_ERROR(carrier_.Foresee(cluster_, batch_, landing.result));
  arrived_.push_back(std::move(landing));
  return absl::OkStatus();
}

bool Landings::NeedsCarrier(const Landing& landing) const {
  return landing.is_wanted && HasRun(landing.result) && spec_.has_files();
}

absl::Status Landings::LandArrived(const BatchFacts& facts) {
  while (!arrived_.empty()) {
    RETURN_IF_ERROR(LandGroup(facts));
    RETURN_IF_ERROR(ConcludePublished(Duration{0}));
    RETURN_IF_ERROR(carrier_.Release(false));
  }
  return absl::OkStatus();
}

// Lands the oldest flight, and the following ones whose bytes have arrived meanwhile.
absl::Status Landings::LandGroup(const BatchFacts& facts) {
  WriteGroup group(delivery_.target());
  size_t begun = 0;
  for (Landing& landing : arrived_) {
    if (begun > 0 && NeedsCarrier(landing) && !carrier_.HasArrived(landing.result)) break;
    Begin(landing, group, facts);
    ++begun;
    if (group.IsDue() || !landing.files.ok() || !landing.flight->write_fault.ok()) break;
  }
  group.Settle();
  absl::Status status;
  for (; begun > 0; --begun, arrived_.pop_front()) status.Update(End(arrived_.front()));
  return status;
}

void Landings::Begin(Landing& landing, WriteGroup& group, const BatchFacts& facts) {
  if (!landing.is_wanted) return;
  const client::Result& result = landing.result;
  Flight& flight = *landing.flight;
  flight.run = result.run;
  flight.cpu = result.cpu;
  flight.was_retried = result.attempt > 1;
  flight.peak_bytes = result.peak_bytes;
  flight.start = std::max(flight.ready, std::min(StartOf(result), DriverTime() - result.run));
  flight.has_failed = !result.ok();
  if (!result.ok()) flight.failure = std::make_unique<client::Result>(cli::SampleOf(result));
  flight.outcome = result.ok() ? Outcome{Outcome::Kind::kOk} : FailureOf(result, spec_, facts);
  if (!HasRun(result)) return;
  flight.has_written_log = flight.has_log && !flight.log.empty();
  const bool is_log_first = flight.has_written_log && !HasLogInProduct(flight);
  if (is_log_first) landing.files = TakeLog(landing);
  landing.files.Update(TakeFiles(landing, group));
  if (flight.has_written_log && !is_log_first) landing.files.Update(TakeLog(landing));
}

absl::Status Landings::End(Landing& landing) {
  if (landing.is_fetched) landing.files.Update(carrier_.EndFetch(landing.result, *landing.flight));
  spool_.Forget(landing.result.task);
  absl::Status status = Conclude(std::move(landing.flight), landing.files);
  while (status.ok() && FilesInPublications() >= kRequestsAtOnceMax)
    status = site_.phase == Site::Phase::kAborted ? absl::CancelledError("")
                                                  : ConcludePublished(kPublicationWait);
  return status;
}

// A flight with objects comes here again when they are published.
absl::Status Landings::Conclude(std::shared_ptr<Flight> flight, const absl::Status& files) {
  flight->outcome = OutcomeOf(flight->outcome, files, site_.phase == Site::Phase::kCancelling);
  if (flight->outcome.stops_run()) return files;
  if (flight->staged != nullptr) {
    Publish(flight);
    return absl::OkStatus();
  }
  has_failures_ = has_failures_ || flight->outcome.kind == Outcome::Kind::kTaskFailed;
  on_outcome_(std::move(flight));
  return absl::OkStatus();
}

void Landings::Publish(const std::shared_ptr<Flight>& flight) {
  publications_.emplace_back(flight, [this, flight](const TransferWatch& watch) {
    const auto both = [&](const TransferNews& news) {
      return watch(news).ok() ? cli::WatchRemoteWork(news) : watch(news);
    };
    return delivery_.objects().Publish(batch_, *flight->staged, both, *flight);
  });
}

// It waits at most `time`, and only for the oldest publication.
absl::Status Landings::ConcludePublished(Duration time) {
  for (auto next = publications_.begin(); next != publications_.end();) {
    if (!next->second.EndsWithin(std::exchange(time, Duration{0}))) {
      ++next;
      continue;
    }
    const absl::Status published = next->second.Await(cli::WatchRemoteWork);
    std::shared_ptr<Flight> flight = std::move(next->first);
    next = publications_.erase(next);
    flight->staged = nullptr;
    if (absl::Status ended = Conclude(std::move(flight), published); !ended.ok()) return ended;
  }
  return absl::OkStatus();
}

// A flight that has only a log has an empty list.
size_t Landings::FilesInPublications() const {
  size_t files = 0;
  for (const auto& [flight, work] : publications_)
    files += std::max(1, flight->staged->files_size());
  return files;
}

absl::Status Landings::TakeLog(const Landing& landing) {
  Flight& flight = *landing.flight;
  const auto fill = [&](int fd) { return spool_.CopyTo(landing.result.task, fd); };
  return delivery_.book().files().IsRemote(flight.log) ? ObjectDelivery::KeepLog(flight, fill)
                                                       : delivery_.WriteLog(flight, fill);
}

absl::Status Landings::TakeFiles(Landing& landing, WriteGroup& group) {
  const client::Result& result = landing.result;
  Flight& flight = *landing.flight;
  absl::Status status =
      result.ok() ? CheckWatched(delivery_.book().files(), flight, checked_) : absl::OkStatus();
  if (spec_.has_files()) {
    RETURN_IF_ERROR(status);
    RETURN_IF_ERROR(carrier_.Fetch(result, group, flight));
    landing.is_fetched = true;
    return absl::OkStatus();
  }
  const TransferWatch watch = [this](const TransferNews&) {
    return cluster_.connection().Interrupted();
  };
  return TakeProductsInPlace(delivery_.book(), result, status, watch, flight);
}

// A worker's clock may differ from the driver's, so the batch's start is the better origin.
Duration Landings::StartOf(const client::Result& result) {
  if (!origin_ && site_.IsCluster()) {
    const absl::StatusOr<pb::CommandReply> reply = cluster_.Status(batch_);
    const uint64_t age =
        reply.ok() && !reply->states().empty() ? reply->states(0).start_age_us() : 0;
    origin_ = age == 0 ? Duration{0} : DriverTime() - Micros(age);
  }
  return origin_ > Duration{0} ? *origin_ + result.began : result.start;
}

}  // namespace fanmill::pipeline
