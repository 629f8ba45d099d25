// Starts the drivers of submitted pipelines. Each pipeline has a folder for its last run, which
// pipeline/driver/run_folder.h describes.
#ifndef FANMILL_FLEET_SUPERVISOR_DRIVERS_H_
#define FANMILL_FLEET_SUPERVISOR_DRIVERS_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

inline constexpr char kDriverCommand[] = "drive";
inline constexpr char kDriverLock[] = "/lock";
inline constexpr char kDriverLog[] = "/log";
inline constexpr char kDriverBatches[] = "/batches";  // It exists while the run needs a driver.

// Returns the folder of the runs. It is on a local disk, where locks are reliable.
std::string PipelinesIn(const std::string& state);

std::vector<std::string> DriverWords(const std::string& state, const std::string& run);
// Starts a driver in a session of its own. It inherits the run's lock as its stdin.
absl::Status StartDriver(const std::string& state, const std::string& run, int lock);

// Replaces the drivers that have died, with growing pauses.
class DriverRestarts {
 public:
  void Look(const std::string& state);

 private:
  struct Restart {
    Instant at = {};
    Duration pause{0};
  };
  std::map<std::string, Restart> restarts_;
  Instant look_at_ = {};
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_SUPERVISOR_DRIVERS_H_
