// FleetView: what the record of `fanmill up` adds to the controller's status. `fanmill status` and
// the doctor show it. It reads the files without a lock, and changes nothing.
#ifndef FANMILL_FLEET_FLEET_VIEW_H_
#define FANMILL_FLEET_FLEET_VIEW_H_

#include <optional>
#include <string>
#include <vector>

#include "fleet/supervisor/restarts.h"
#include "fleet/supervisor/supervisor_record.h"
#include "lib/client/problem.h"

namespace fanmill::fleet {

struct HostView {
  std::string name;
  // With a worker: "ready", "joining" or "draining". Without one: "failed" if the last start has
  // failed, "joining" while the supervisor replaces its worker, "left" if the worker has left in
  // order, and otherwise "lost".
  std::string state;
  std::string reason;  // why it has no worker
};

struct FleetView {
  std::vector<HostView> hosts;  // all on record; empty if the controller has not replied
  std::vector<Restart> restarts;
  std::string supervisor;  // "running", "ended", or "off" after --no-restart
  std::vector<Problem> problems;
};

// Returns the view of the user's own cluster. Returns nothing if `fanmill up` has started none and
// no file is lost, or if `controller` names another one. `controller` is as typed, and may be
// empty. `members` is null if the controller has not replied.
std::optional<FleetView> ViewOwnFleet(const std::string& controller, const Members* members);

// Returns the problem if the cluster listens at an address that this machine no longer has.
std::optional<Problem> AddressProblem(const std::string& state);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_FLEET_VIEW_H_
