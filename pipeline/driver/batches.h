// Batches: the live batches of a driver. It opens one with the first task of each kind of settings,
// and seals it with the last. The limit of open files bounds how many are started at a time.
// Only the driver's thread calls it.
#ifndef FANMILL_PIPELINE_DRIVER_BATCHES_H_
#define FANMILL_PIPELINE_DRIVER_BATCHES_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "lib/software/sent_editables.h"
#include "pipeline/driver/batch_context.h"
#include "pipeline/graph/graph.h"

namespace fanmill::pipeline {

class Batches {
 public:
  // The arguments outlive it.
  Batches(BatchContext& context, const Graph& graph);

  // Takes a batch of an earlier driver over, and adds its flights by their ids.
  void Adopt(rows::BatchRow row, std::unordered_map<std::string, std::shared_ptr<Flight>>& flights);
  // The flight waits until Flush. `common` is called for a new batch.
  void Add(const std::shared_ptr<Flight>& flight, const SentEditables& editables,
           absl::FunctionRef<FileSets()> common);
  void Flush();
  // Seals the batch, so that further tasks get a new one.
  void Retire(const LiveBatch* batch);
  void RetireAll();
  void OnEnd(const LiveBatch* batch);

  size_t started_max() const { return started_max_; }
  bool empty() const { return live_.empty(); }
  const auto& live() const { return live_; }
  // Adds the numbers and the obstacles to the stages.
  void Describe(rows::Summary& summary) const;

 private:
  LiveBatch& Keep(rows::BatchRow row, FileSets common);
  bool HasRoom() const;
  void PlanHeadStart(Flight& flight);

  BatchContext& context_;
  const Graph& graph_;
  const size_t started_max_;
  std::map<const LiveBatch*, std::unique_ptr<LiveBatch>> live_;
  std::map<std::pair<uint32_t, Words>, LiveBatch*> open_;  // by their settings and sent editables
  std::deque<LiveBatch*> unstarted_;
  std::vector<LiveBatch*> filled_;         // since the last Flush, the highest rank first
  std::map<uint32_t, std::string> ended_;  // the names, by the numbers
  uint64_t added_cpus_ = 0;                // since the last Flush
  std::shared_ptr<HeadStart> head_start_;  // likewise
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_BATCHES_H_
