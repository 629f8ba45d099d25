// LoadEstimate turns samples of the running attempts into the waits of their batches. It is pure.
//
// The states of an attempt's threads show for how long it wants a CPU or waits for a disk. The
// counters of the scheduler show which share of the wanted time the batch gets. R271
#ifndef FANMILL_WORKER_PROCESS_LOAD_ESTIMATE_H_
#define FANMILL_WORKER_PROCESS_LOAD_ESTIMATE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "lib/core/local.h"
#include "worker/process/load_counters.h"

namespace fanmill {

// All threads of one attempt at one moment.
struct AttemptSample {
  uint32_t threads = 0;
  uint32_t runnable = 0;
  bool is_blocked = false;   // A thread is in an uninterruptible sleep.
  bool has_faulted = false;  // A blocked thread has had major page faults since its last sample.
  std::optional<ThreadTimes> times = {};  // in sum, since the last sample
};

// The growth of the host's counters between two readings.
struct HostSample {
  pb::HostLoad load;  // without the three waits
  int64_t refaults = 0;
};

struct LoadRound {
  Duration weight{0};  // Each sample stands for so much run time.
  // It has each running batch, also if none of its attempts was sampled.
  std::map<uint32_t, std::vector<AttemptSample>> batches;
  std::optional<HostSample> host;  // in the first round with a batch, and in some later ones
};

class LoadEstimate {
 public:
  std::vector<LoadMeasured> Add(const LoadRound& round);
  // Returns true if the batch has run lately.
  bool Knows(uint32_t batch) const { return batches_.contains(batch); }

 private:
  struct Batch {
    double ran_us = 0;  // In these two sums, older samples count less.
    double queued_us = 0;
    bool has_times = false;
    bool has_run = false;  // since the last HostSample
  };

  // CPU times of the whole worker. Older samples count less.
  struct Quota {
    double wanted_us = 0;
    double used_us = 0;
    double throttled_us = 0;
  };

  void NoteHost(const HostSample& host);
  void NoteQuota(const pb::HostLoad& load);
  static void NoteTimes(const std::vector<AttemptSample>& samples, Batch& batch);
  void SetWaits(const std::vector<AttemptSample>& samples, Duration weight, const Batch& batch,
                pb::HostLoad& load) const;

  uint32_t cpus_ = 1;
  double stolen_share_ = 0;  // of the time in which the CPUs had work
  Quota quota_;
  double throttled_share_ = 0;  // of the wanted time
  bool lacks_memory_ = false;
  std::map<uint32_t, Batch> batches_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_LOAD_ESTIMATE_H_
