// ReadyHosts: the ready workers that suit a batch, by host. It names hosts, not workers, because
// all workers on one host lack the same programs, folders and devices. It keeps its answers up to
// date, so a question costs one look-up however many workers there are.
#ifndef FANMILL_VENTILATOR_READY_HOSTS_H_
#define FANMILL_VENTILATOR_READY_HOSTS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "lib/core/instant.h"
#include "lib/core/suits.h"

namespace fanmill::ventilator {

class ReadyHosts {
 public:
  using Workers = std::map<std::string, uint32_t>;  // by host: how many
  struct ItemWorker {
    std::string host;
    std::string name;
    Amounts amounts;
  };
  using ItemWorkers = std::map<uint64_t, ItemWorker>;  // by incarnation

  // Hosts join one by one. While they come and go, a host that is missing may still come.
  static constexpr Duration kSettledAfter = Seconds(5);
  static constexpr size_t kAnswersMax = 2048;  // It keeps the answers for this many needs.

  // `ends` is the time at which the worker's tasks are stopped. R168
  void Add(Instant now, const std::string& host, const Offer& offer, Instant ends = kNever,
           const std::string& name = "", uint64_t incarnation = 0);
  // REQUIRES: a worker was added with these values.
  void Remove(Instant now, const std::string& host, const Offer& offer, Instant ends = kNever,
              const std::string& name = "", uint64_t incarnation = 0);

  // Returns the workers that suit. The result is valid until the next call with other arguments.
  const Workers& Of(const Needs& needs) const { return AnswerFor(needs).hosts; }
  // Returns them one by one if the needs have items, and otherwise none.
  const ItemWorkers& WithItems(const Needs& needs) const { return AnswerFor(needs).with_items; }
  // Returns the number of tasks that fit on the suiting workers which still run at `until`.
  uint64_t PlacesUntil(const Needs& needs, Instant until) const;
  // Returns the memory of the largest suiting worker, or 0.
  uint64_t LargestMemory(const Needs& needs) const;
  // Returns the text of Mismatch for all workers.
  const std::string& WhyNone(const Needs& needs) const;

  uint64_t version() const { return version_; }  // changes with each Add and Remove
  // When no host will have come or gone for a while, if none does until then.
  Instant settled() const { return settled_; }

 private:
  struct Worker {
    std::string host;
    std::string name;
    Instant ends;
    Offer offer;
    uint64_t incarnation;

    auto operator<=>(const Worker&) const = default;
  };
  struct Answer {
    Workers hosts;
    ItemWorkers with_items;
    uint64_t places = 0;
    std::map<Instant, uint64_t> places_by_end;
    std::map<uint64_t, uint32_t> workers_by_memory;
    std::optional<std::string> mismatch;

    void Count(const Needs& needs, const Worker& worker, int workers);
  };

  void Count(Instant now, const Worker& worker, int workers);
  Answer& AnswerFor(const Needs& needs) const;

  std::map<Worker, uint32_t> workers_;
  Workers hosts_;
  mutable std::map<Needs, Answer> answers_;
  uint64_t version_ = 1;
  Instant settled_ = kNever;  // no host has come yet
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_READY_HOSTS_H_
