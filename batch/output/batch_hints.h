// BatchHints: keeps some failures of a batch, and lists the hints about them at its end.
#ifndef FANMILL_BATCH_OUTPUT_BATCH_HINTS_H_
#define FANMILL_BATCH_OUTPUT_BATCH_HINTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "batch/output/hints.h"

namespace fanmill::cli {

class BatchHints {
 public:
  // The caller limits the number of failures.
  void Add(const client::Result& result, std::optional<std::string> payload);
  // Returns the first hint of each cause. Without `known`, it requests the spec and the first
  // values.
  std::vector<Problem> List(client::Cluster& cluster, uint32_t batch, const pb::Spec* known,
                            OptionName name_of) const;

 private:
  struct Sample {
    client::Result result;
    std::optional<std::string> payload;
  };

  std::vector<Sample> samples_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_BATCH_HINTS_H_
