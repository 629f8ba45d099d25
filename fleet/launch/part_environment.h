// The variables and the directory that a part passes on to its successor. Tasks and the jobs of a
// scheduler inherit them, so they must not change in the middle of a batch.
#ifndef FANMILL_FLEET_LAUNCH_PART_ENVIRONMENT_H_
#define FANMILL_FLEET_LAUNCH_PART_ENVIRONMENT_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "fleet/record/recorded_process.h"

namespace fanmill::fleet {

struct PartEnvironment {
  std::vector<std::string> variables;  // NAME=VALUE
  std::string directory;
};

// Returns nullopt if the process is just starting, or has ended.
std::optional<PartEnvironment> ReadPartEnvironment(const RecordedProcess& process);

// Keeps the environments only in memory, because variables may hold passwords.
class PartEnvironments {
 public:
  // Reads the environment of each process that still runs, unless it is known.
  void Learn(const std::vector<RecordedProcess>& processes);
  // Returns the last known environment of the part, with this process's variables of ssh and
  // Kerberos. The earlier login may have ended.
  std::optional<PartEnvironment> ForSuccessorOf(const std::string& name) const;

 private:
  struct Known {
    std::string process;  // its line in the record
    PartEnvironment environment;
  };

  std::map<std::string, Known> by_name_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_LAUNCH_PART_ENVIRONMENT_H_
