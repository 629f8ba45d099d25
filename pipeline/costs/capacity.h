// Capacity: how many tasks a fleet can run at once. Stages share the sum of the workers' resources,
// but each task has to fit on one worker. It ignores tags.
#ifndef FANMILL_PIPELINE_COSTS_CAPACITY_H_
#define FANMILL_PIPELINE_COSTS_CAPACITY_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/core/suits.h"
#include "pipeline/file/definition.h"
#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

using Fleet = google::protobuf::RepeatedPtrField<v1::pipeline::Workers>;

void AddWorker(uint32_t slots, pb::Offer offer, Fleet& fleet);
uint32_t SlotsOf(const Fleet& fleet);

struct Capacity {
  // The tasks with the same settings.
  struct Line {
    Amounts need;
    int64_t places = 1;
    std::string scarce = {};  // the resource that allows fewer places than the slots do
    bool fits = true;         // False: no worker has enough of that resource.
  };

  // The slots replace those of the fleet. An empty fleet has memory and items for all of them. A
  // task that fits nowhere still gets one place.
  Capacity(const Definition& pipeline, uint32_t slots, const Fleet& fleet);

  Amounts room;
  std::vector<Line> lines;
};

// The resources that running tasks leave free. Tasks with equal shares use as few items as they
// can.
class FreeRoom {
 public:
  explicit FreeRoom(Amounts all) : free_(std::move(all)) {}

  uint32_t cpus() const { return free_.cpus; }
  // These are like Places and Scarce, but also count the free shares of the items in use.
  uint32_t PlacesFor(const Amounts& need) const;
  std::string_view ScarceFor(const Amounts& need) const;

  // Takes the needs of so many tasks, or returns them if the number is negative.
  void Occupy(const Amounts& need, int64_t tasks);

 private:
  // Returns the free amounts, with the shared resource of `need` counted in its shares.
  Amounts InSharesOf(const Amounts& need) const;

  Amounts free_;
  std::map<std::pair<std::string, uint32_t>, int64_t> sharers_;  // tasks, by resource and shares
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_COSTS_CAPACITY_H_
