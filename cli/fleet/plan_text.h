// The command lines that `fanmill up` would run, for --dry-run.
#ifndef FANMILL_CLI_FLEET_PLAN_TEXT_H_
#define FANMILL_CLI_FLEET_PLAN_TEXT_H_

#include <string>
#include <vector>

#include "cli/fleet/hosts/host.h"
#include "cli/fleet/launch/parts.h"

namespace fanmill::cli {

struct PlannedPart {
  std::string host;  // empty: this machine
  fleet::Part part;
};

// In the order of their start. REQUIRES: plan.listen is an address.
std::vector<PlannedPart> PartsOf(const fleet::Plan& plan, const std::vector<fleet::Host>& hosts);

// A line for each, as a shell reads it.
std::string ToText(const std::vector<PlannedPart>& parts);
// A list of objects with the fields name, argv and, on another machine, host.
std::string ToJson(const std::vector<PlannedPart>& parts);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_PLAN_TEXT_H_
