// Landings: the flights of one batch between their results and their outcomes. It writes their logs
// and products, and publishes their objects, several at a time. Only the batch's reader calls it,
// and an error stops the run. R223
#ifndef FANMILL_PIPELINE_DRIVER_LANDINGS_H_
#define FANMILL_PIPELINE_DRIVER_LANDINGS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "lib/transfer/parallel.h"
#include "pipeline/driver/in_place.h"
#include "pipeline/driver/log_spool.h"
#include "pipeline/driver/site.h"

namespace fanmill::pipeline {

class Landings {
 public:
  using OnOutcome = std::function<void(std::shared_ptr<Flight>)>;

  // The references outlive it.
  Landings(const Site& site, client::Cluster& cluster, uint32_t batch, const pb::Spec& spec,
           Delivery& delivery, Carrier& carrier, OnOutcome on_outcome)
      : site_(site),
        cluster_(cluster),
        batch_(batch),
        spec_(spec),
        delivery_(delivery),
        carrier_(carrier),
        on_outcome_(std::move(on_outcome)) {}

  // Keeps the output of a result, or of one of its parts, for the task's log.
  absl::Status AddToLog(const client::Result& result) { return spool_.Add(result); }
  // The flight stays here until Continue, so that the flights of one page share their round trips
  // and syncs. It also stays while it is undecided, and while its objects are being published.
  absl::Status Add(client::Result result, std::shared_ptr<Flight> flight, const BatchFacts& facts);
  // Passes on the flights that need not stay any longer. Call it before each request for results.
  absl::Status Continue(const BatchFacts& facts);

  bool empty() const { return arrived_.empty() && undecided_.empty() && publications_.empty(); }
  bool has_failures() const { return has_failures_; }

 private:
  struct Landing {
    client::Result result;
    std::shared_ptr<Flight> flight;
    bool is_wanted = false;
    bool is_fetched = false;  // The carrier awaits EndFetch.
    absl::Status files = {};
  };

  absl::Status Enqueue(Landing landing);
  bool NeedsCarrier(const Landing& landing) const;
  absl::Status LandArrived(const BatchFacts& facts);
  absl::Status LandGroup(const BatchFacts& facts);
  void Begin(Landing& landing, WriteGroup& group, const BatchFacts& facts);
  absl::Status End(Landing& landing);
  absl::Status Conclude(std::shared_ptr<Flight> flight, const absl::Status& files);
  void Publish(const std::shared_ptr<Flight>& flight);
  absl::Status ConcludePublished(Duration time);
  size_t FilesInPublications() const;
  absl::Status TakeLog(const Landing& landing);
  absl::Status TakeFiles(Landing& landing, WriteGroup& group);
  Duration StartOf(const client::Result& result);

  const Site& site_;
  client::Cluster& cluster_;
  const uint32_t batch_;
  const pb::Spec& spec_;
  Delivery& delivery_;
  Carrier& carrier_;
  const OnOutcome on_outcome_;
  LogSpool spool_{spec_.cwd() + "/.fanmill"};
  CheckedSets checked_;             // since the last Continue
  std::optional<Duration> origin_;  // 0: the controller no longer knows it
  bool has_failures_ = false;
  std::list<Landing> undecided_;
  std::deque<Landing> arrived_;
  std::list<std::pair<std::shared_ptr<Flight>, Background>> publications_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_LANDINGS_H_
