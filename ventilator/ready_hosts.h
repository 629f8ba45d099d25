// ReadyHosts: the hosts that have a ready worker which suits a batch. It names hosts, not workers,
// because all workers on one host lack the same programs, folders and devices.
#ifndef FANMILL_VENTILATOR_READY_HOSTS_H_
#define FANMILL_VENTILATOR_READY_HOSTS_H_

#include <cstdint>
#include <map>
#include <string>

#include "lib/core/instant.h"
#include "lib/core/suits.h"

namespace fanmill::ventilator {

class ReadyHosts {
 public:
  using Workers = std::map<std::string, uint32_t>;  // by host: how many

  // Hosts join one by one. While they come and go, a host that is missing may still come.
  static constexpr Duration kSettledAfter = Seconds(5);

  void Add(Instant now, const std::string& host, const Offer& offer) {
    ++version_;
    suiting_.clear();
    if (++workers_[offer][host] == 1) settled_ = now + kSettledAfter;
  }
  // REQUIRES: was added.
  void Remove(Instant now, const std::string& host, const Offer& offer) {
    ++version_;
    suiting_.clear();
    Workers& workers = workers_.at(offer);
    if (--workers.at(host) > 0) return;
    settled_ = now + kSettledAfter;
    workers.erase(host);
    if (workers.empty()) workers_.erase(offer);
  }
  // Returns the workers that suit. The result is valid until the next Add or Remove.
  const Workers& Of(const Needs& needs) const {
    const auto [entry, is_new] = suiting_.try_emplace(needs);
    for (const auto& [offer, workers] : workers_) {
      if (!is_new || !Suits(offer, needs)) continue;
      for (const auto& [host, count] : workers) entry->second[host] += count;
    }
    return entry->second;
  }
  uint64_t version() const { return version_; }  // changes with each Add and Remove
  // When no host will have come or gone for a while, if none does until then.
  Instant settled() const { return settled_; }

 private:
  std::map<Offer, Workers> workers_;
  mutable std::map<Needs, Workers> suiting_;  // This is the cache of Of.
  uint64_t version_ = 1;
  Instant settled_ = kNever;  // no host has come yet
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_READY_HOSTS_H_
