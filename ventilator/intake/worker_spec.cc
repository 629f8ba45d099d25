#include "ventilator/intake/worker_spec.h"

#include <string>

#include "lib/command/live_output.h"
#include "lib/core/names.h"

namespace fanmill::ventilator {

pb::Spec SpecForWorker(const Batch& batch, const Secrets& secrets) {
  pb::Spec spec = batch.spec;
  // This entry has to stay the last one. R157
  const bool is_live = !spec.env().empty() && *spec.env().rbegin() == kLiveOutputEntry;
  if (is_live) spec.mutable_env()->RemoveLast();
  secrets.AddVariables(batch.id, spec);
  const pb::Order& named = spec.has_conditions() ? spec.conditions() : spec.order();
  if (!named.after_any().empty()) {
    const std::string outcome(IsEnd(batch.earlier_end) ? PhaseName(batch.earlier_end) : "unknown");
    spec.add_env("FANMILL_OUTCOME=" + outcome);
  }
  if (is_live) spec.add_env(kLiveOutputEntry);
  return spec;
}

}  // namespace fanmill::ventilator
