// Reads from the record of a cluster how its processes start. `fanmill up` starts them this way,
// and the supervisor starts them again.
#ifndef FANMILL_FLEET_UP_PLAN_H_
#define FANMILL_FLEET_UP_PLAN_H_

#include <string>
#include <vector>

#include "fleet/launch/parts.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/cluster_settings.h"

namespace fanmill::cli {

// Returns what earlier commands have asked for.
fleet::Request RememberedRequest(const std::string& state);

// Returns the plan of the running cluster.
fleet::Plan RecordedPlan(const fleet::ClusterRecord& record,
                         const fleet::ClusterSettings& settings);

// Returns the command lines that `fanmill up` would run, for --dry-run: a line for each, as a shell
// reads it, or a JSON list of objects with the fields name, argv and, on another machine, host.
// REQUIRES: plan.listen is an address.
std::string PlanText(const fleet::Plan& plan, const std::vector<fleet::Host>& hosts, bool json);

}  // namespace fanmill::cli

#endif  // FANMILL_FLEET_UP_PLAN_H_
