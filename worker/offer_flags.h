// The options of fanmill-worker that state its resources: memory, items and tags. It detects the
// resources that they do not state. R164
#ifndef FANMILL_WORKER_OFFER_FLAGS_H_
#define FANMILL_WORKER_OFFER_FLAGS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/core/resources.h"
#include "lib/flags/command_spec.h"
#include "worker/process/cpu_watch.h"
#include "worker/process/gpus.h"
#include "worker/process/variables.h"

namespace fanmill {

class OfferFlags {
 public:
  void AddTo(CommandSpec& app);
  // An error names the option.
  absl::Status Fill(const Variables& environment, Resources& resources);
  void Warn() const;  // Logs the offers that are probably mistakes.
  CpuPart pin_part() const { return ParseCpuPart(pin_part_).value_or(CpuPart()); }

 private:
  std::vector<std::string> offers_;
  std::vector<std::string> tags_;
  std::string memory_;
  std::string pin_part_;
  UnassignedGpus unassigned_;
};

// Returns "gpu:2,licence:4" for the log, or "none".
std::string ItemsText(const Resources& resources);

}  // namespace fanmill

#endif  // FANMILL_WORKER_OFFER_FLAGS_H_
