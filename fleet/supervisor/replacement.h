// Replacement: decides which workers drain after `fanmill restart`, so that new ones take their
// places. It is pure, and has no memory: the record and the controller hold all of its state.
#ifndef FANMILL_FLEET_SUPERVISOR_REPLACEMENT_H_
#define FANMILL_FLEET_SUPERVISOR_REPLACEMENT_H_

#include <cstdint>
#include <set>
#include <string>

#include "fleet/supervisor/restarts.h"

namespace fanmill::fleet {

// Returns true unless the worker is known to run the program of this version. A version without a
// commit may be any build.
bool HasOtherProgram(const pb::Member& worker, const std::string& version);

struct Replacement {
  // A list of incarnations ends by itself, even if a new worker has the old version again.
  std::set<uint64_t> outdated = {};
  std::string ticket = {};  // the fleet's current one; empty: none

  // Returns true if the worker is listed, or has an earlier ticket of the fleet.
  bool Includes(const pb::Member& worker) const;
  // Returns the workers to drain now: the idle ones, and up to a quarter of the busy ones.
  // `returning` names the workers that the supervisor starts again. The controller has run for at
  // least `watched`, and knows the tasks of a worker only from a heartbeat.
  Members ToDrain(const Members& members, const std::set<std::string>& returning,
                  Duration watched) const;
  // Lets the replaced workers look as if they had not left in order, so that they start again.
  void HideDepartures(Members& members) const;
  // Returns the reason for the list of restarts. `worker` is the last one of its name, or null.
  std::string WhyRestarted(const pb::Member* worker, const std::string& otherwise) const;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_SUPERVISOR_REPLACEMENT_H_
