// Publications: the flights of one batch whose objects are being published, several at a time. R223
#ifndef FANMILL_CLI_PIPELINE_DRIVER_PUBLICATIONS_H_
#define FANMILL_CLI_PIPELINE_DRIVER_PUBLICATIONS_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <utility>

#include "cli/base/remote.h"
#include "cli/pipeline/driver/object_delivery.h"
#include "lib/transfer/parallel.h"

namespace fanmill::pipeline {

class Publications {
 public:
  using OnEnd =
      std::function<absl::Status(std::shared_ptr<Flight> flight, const absl::Status& published)>;

  // The delivery outlives it.
  Publications(ObjectDelivery& delivery, uint32_t batch, OnEnd on_end)
      : delivery_(delivery), batch_(batch), on_end_(std::move(on_end)) {}

  bool empty() const { return all_.empty(); }
  bool is_full() const { return files_ >= std::ptrdiff_t{kRequestsAtOnceMax}; }

  // REQUIRES: the flight has a staged list.
  void Add(const std::shared_ptr<Flight>& flight) {
    files_ += std::max(1, flight->staged->files_size());
    all_.emplace_back(flight, [this, flight](const TransferWatch& watch) {
      const auto both = [&](const TransferNews& news) {
        return watch(news).ok() ? cli::WatchRemoteWork(news) : watch(news);
      };
      return delivery_.Publish(batch_, *flight->staged, both, *flight);
    });
  }

  // Passes on the flights that have ended, after a wait of at most `time` for the oldest one.
  absl::Status Collect(Duration time) {
    for (auto next = all_.begin(); next != all_.end();) {
      if (!next->second.EndsWithin(std::exchange(time, Duration{0}))) {
        ++next;
        continue;
      }
      const absl::Status published = next->second.Await(cli::WatchRemoteWork);
      std::shared_ptr<Flight> flight = std::move(next->first);
      next = all_.erase(next);
      files_ -= std::max(1, std::exchange(flight->staged, nullptr)->files_size());
      if (absl::Status ended = on_end_(std::move(flight), published); !ended.ok()) return ended;
    }
    return absl::OkStatus();
  }

 private:
  ObjectDelivery& delivery_;
  const uint32_t batch_;
  const OnEnd on_end_;
  std::ptrdiff_t files_ = 0;
  std::list<std::pair<std::shared_ptr<Flight>, Background>> all_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_DRIVER_PUBLICATIONS_H_
