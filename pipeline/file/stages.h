// Makes the stages of a pipeline from the tables of its TOML file.
#ifndef FANMILL_PIPELINE_FILE_STAGES_H_
#define FANMILL_PIPELINE_FILE_STAGES_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "pipeline/file/key_rules.h"

namespace fanmill::pipeline {

struct KeyTable {
  uint32_t line = 1;
  std::vector<Key> keys;
};

absl::Status AddStages(const KeyTable& params, const KeyTable& remote, const KeyTable& defaults,
                       const std::vector<KeyTable>& stages, Definition& pipeline);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_FILE_STAGES_H_
