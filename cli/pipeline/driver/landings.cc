#include "cli/pipeline/driver/landings.h"

#include <algorithm>

#include "cli/base/remote.h"
#include "cli/output/hints.h"
#include "lib/client/connection.h"

namespace fanmill::pipeline {
namespace {

constexpr Duration kPublicationWait = Millis(10);

}  // namespace

absl::Status Landings::Add(client::Result result, std::shared_ptr<Flight> flight,
                           const BatchFacts& facts) {
  if (flight->fate != Flight::Fate::kUndecided) return Land(result, std::move(flight), facts);
  result.out = {};
  undecided_.emplace_back(std::move(result), std::move(flight));
  return absl::OkStatus();
}

absl::Status Landings::Continue(const BatchFacts& facts) {
  absl::Status status = ConcludePublished(Duration{0});
  std::erase_if(undecided_, [&](const auto& entry) {
    if (entry.second->fate == Flight::Fate::kUndecided || !status.ok()) return false;
    status = Land(entry.first, entry.second, facts);
    return true;
  });
  checked_.clear();
  return status;
}

absl::Status Landings::Land(const client::Result& result, std::shared_ptr<Flight> flight,
                            const BatchFacts& facts) {
  absl::Status files;
  if (flight->fate == Flight::Fate::kWanted) {
    flight->run = result.run;
    flight->cpu = result.cpu;
    flight->was_retried = result.attempt > 1;
    flight->peak_bytes = result.peak_bytes;
    flight->start = std::max(flight->ready, std::min(StartOf(result), DriverTime() - result.run));
    flight->has_failed = !result.ok();
    if (!result.ok()) flight->failure = std::make_unique<client::Result>(cli::SampleOf(result));
    flight->outcome = result.ok() ? Outcome{Outcome::Kind::kOk} : FailureOf(result, spec_, facts);
    if (HasRun(result)) files = TakeAll(result, *flight);
  }
  spool_.Forget(result.task);
  absl::Status status = Conclude(std::move(flight), files);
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

// Once the products are recorded, a later driver may reuse an older success. So the log comes
// first, unless its folder would pass for a product.
absl::Status Landings::TakeAll(const client::Result& result, Flight& flight) {
  flight.has_written_log = flight.has_log && !flight.log.empty();
  if (!flight.has_written_log) return TakeFiles(result, flight);
  const bool is_in_product = std::ranges::any_of(
      flight.task->products_in_place, [&](const auto& path) { return IsWithin(flight.log, path); });
  absl::Status status = is_in_product ? TakeFiles(result, flight) : absl::OkStatus();
  const auto fill = [&](int fd) { return spool_.CopyTo(result.task, fd); };
  status.Update(delivery_.book().files().IsRemote(flight.log)
                    ? ObjectDelivery::KeepLog(flight, fill)
                    : delivery_.WriteLog(flight, fill));
  if (!is_in_product) status.Update(TakeFiles(result, flight));
  return status;
}

absl::Status Landings::TakeFiles(const client::Result& result, Flight& flight) {
  absl::Status status =
      result.ok() ? CheckWatched(delivery_.book().files(), flight, checked_) : absl::OkStatus();
  if (spec_.has_files())
    return status.ok() ? carrier_.Fetch(cluster_, batch_, result, flight) : status;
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
