// Watch: folds the samples of a cluster into what the dashboard shows. The cluster keeps no history
// for it, so the curves begin when the watch begins. Any reply may be missing in any sample.
#ifndef FANMILL_MONITOR_DASHBOARD_WATCH_H_
#define FANMILL_MONITOR_DASHBOARD_WATCH_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "monitor/dashboard/events.h"
#include "monitor/dashboard/sample.h"
#include "monitor/dashboard/shares.h"
#include "monitor/dashboard/timeline.h"
#include "monitor/dashboard/watched_batch.h"

namespace fanmill::dashboard {

inline constexpr size_t kRunningBatchesMax = 8;  // the oldest ones, first those that hold slots
inline constexpr size_t kWaitingBatchesMax = 5;  // the oldest ones
inline constexpr size_t kEndedBatchesMax = 5;    // the newest ones

// The batches whose details and reports a sample should contain.
struct Questions {
  std::vector<uint32_t> details;
  std::vector<uint32_t> reports;
};

// The attempts that ended between two samples.
struct Throughput {
  double from = 0;
  double to = 0;
  uint64_t ok = 0;
  uint64_t failed = 0;
};

// A part of the cluster that does not reply.
struct Outage {
  double since = 0;
  std::string why;
};

// What the page and the metrics are made of.
struct View {
  double at = 0;
  uint64_t cluster = 0;
  pb::CommandReply status;  // the last one that arrived
  Owners owners;            // empty while the ventilator does not reply
  std::map<pb::Role, Outage> outages;
  std::map<uint32_t, WatchedBatch> batches;
  std::deque<Throughput> throughput;  // of the last minute
  Timeline timeline;
  EventLog events;
};

class Watch {
 public:
  Questions QuestionsFor(const pb::CommandReply& status) const;
  void Add(const Sample& sample);
  const View& view() const { return view_; }

 private:
  // The counts of a batch in the last status that listed it.
  struct Counted {
    uint64_t ok = 0;
    uint64_t failed = 0;
    bool closed = false;
  };

  void NoteOutages(const Sample& sample);
  void UpdateBatches(const Sample& sample, const pb::CommandReply& status);
  void UpdateBatch(const Sample& sample, WatchedBatch& batch);
  void UpdateForecasts(const Sample& sample);
  void AddOther(const pb::BatchActivity& active, ForecastInput& input) const;

  View view_;
  double status_at_ = 0;
  std::map<uint32_t, Counted> counted_;
};

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_WATCH_H_
