// History: a bounded choice of the measurements of each stage. Unlike a success, a sample outlasts
// the next run of its task, and the deletion of its files.
#ifndef FANMILL_PIPELINE_GRAPH_HISTORY_H_
#define FANMILL_PIPELINE_GRAPH_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

inline constexpr size_t kSamplesPerStageMax = 64;

using Samples = std::vector<v1::pipeline::Sample>;

// Returns the sample of the success, within the limits that later sums need.
v1::pipeline::Sample SampleOf(const v1::pipeline::Success& success);

// Keeps the first samples, with the recipe of the very first one and at most one other. Each
// doubling of the size gets an equal share, so that many tasks of one size do not replace all
// others.
void KeepFirstSamples(Samples& samples);
// Does the same for tasks of one run. The hashes decide, because the last tasks are the shortest.
void KeepAnySamples(Samples& samples);

class History {
 public:
  // `stored` is a serialised History. Damage only loses samples.
  explicit History(const std::string& stored);

  // The successes are newer than the stored samples, and may come in any order.
  void Add(const v1::pipeline::Success& success);
  // Returns a row for each of the stages, in their order.
  v1::pipeline::History Take(const std::vector<std::string>& stages);
  uint64_t before_run() const { return before_run_; }

 private:
  struct Run {
    int64_t end_unix_us = 0;
    Samples samples;
  };

  uint64_t before_run_ = 0;
  std::map<std::string, Samples> stored_;
  std::map<std::string, std::map<uint64_t, Run>> added_;  // by the stage and the run
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_HISTORY_H_
