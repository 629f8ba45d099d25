// Timeline: the last minute of each worker, slot by slot. If the cluster has too many slots, or its
// tasks end faster than the samples can follow, only the count of busy slots is of use.
#ifndef FANMILL_MONITOR_DASHBOARD_TIMELINE_H_
#define FANMILL_MONITOR_DASHBOARD_TIMELINE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "monitor/dashboard/sample.h"

namespace fanmill::dashboard {

inline constexpr double kTimelineSeconds = 60;
inline constexpr uint32_t kDrawnSlotsMax = 64;
inline constexpr size_t kBarsPerSlotMax = 600;

// One attempt, or several short ones with the same fate.
struct Bar {
  enum Fate { kOk, kFailed, kRepeated, kRunning, kOverdue };
  double from = 0;
  double to = 0;
  Fate fate = kOk;
  uint64_t nth = 0;  // in its slot
};

struct WorkerLine {
  struct Second {
    double at = 0;
    uint32_t busy = 0;
    uint64_t ended = 0;  // attempts, since the second before
  };
  pb::Member member;
  double gone = 0;  // 0: it is still there
  std::string death;
  uint32_t busy = 0;
  std::deque<Second> seconds;
  std::map<uint32_t, std::deque<Bar>> ended;  // by slot
  std::map<uint32_t, Bar> running;            // by slot

  std::string name() const;
  double rate() const;  // attempts a second
};

class Timeline {
 public:
  // Call these for each sample, in this order.
  void OnMembers(double at, const pb::CommandReply& status);
  // `before`: the details of the sample before; empty if there are none.
  void OnAttempts(double at, double started, const pb::BatchDetails& before,
                  const pb::BatchDetails& details);
  // `usual`: for each batch, the run time of a task that has no declared cost.
  void OnActivity(double at, const pb::ActivityReply& activity,
                  const std::map<uint32_t, double>& usual);
  void OnDeath(uint32_t worker, double at, const std::string& cause);

  const std::map<uint64_t, WorkerLine>& workers() const { return workers_; }  // by incarnation
  // Returns true if the bars show all attempts of the last minute.
  bool HasBars(double at) const;

 private:
  WorkerLine* Find(uint32_t number);
  void AddBar(double at, WorkerLine& worker, uint32_t slot, Bar bar);

  std::map<uint64_t, WorkerLine> workers_;
  std::map<uint32_t, uint64_t> incarnations_;  // by number: of its newest worker
  uint64_t slots_ = 0;                         // of all workers
  double incomplete_until_ = 0;
};

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_TIMELINE_H_
