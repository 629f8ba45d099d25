// Compares the `cpus` and `memory` of a stage with its use, and advises on those that are far off.
#ifndef FANMILL_PIPELINE_VIEWS_REQUESTS_H_
#define FANMILL_PIPELINE_VIEWS_REQUESTS_H_

#include <optional>
#include <string>
#include <vector>

#include "pipeline/views/phrases.h"

namespace fanmill::pipeline::views {

inline uint32_t RequestedCpus(const StageSummary& stage) {
  return std::max(stage.costs().cpus(), 1U);
}
// Returns the mean over the run time of the successes, if it was measured.
std::optional<double> UsedCpus(const StageSummary& stage);
// Returns true if the use is clearly above the request.
bool UsesMoreCpus(const StageSummary& stage);

struct Advice {
  const StageSummary* stage;
  const char* key;
  std::string line;  // for the pipeline's file: cpus = 2
  std::string text;  // printable; it ends with the line
};

std::vector<Advice> AdviceFor(const Summary& summary);

}  // namespace fanmill::pipeline::views

#endif  // FANMILL_PIPELINE_VIEWS_REQUESTS_H_
