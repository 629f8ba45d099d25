// Builds the command lines of the parts of a cluster on this machine.
#ifndef FANMILL_FLEET_LAUNCH_PARTS_H_
#define FANMILL_FLEET_LAUNCH_PARTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "fleet/hosts/host.h"
#include "fleet/jobs/scheduler_kind.h"
#include "fleet/launch/part_environment.h"
#include "fleet/record/worker_settings.h"

namespace fanmill::fleet {

std::string OwnFolder();  // of this executable, beside which the others stand

// The cluster that `fanmill up` starts.
struct Plan {
  std::string programs = OwnFolder();      // the folder of the executables
  std::string state;                       // the directory of the cluster
  std::string listen = "127.0.0.1:21000";  // of the controller; port 0: any free one
  std::string log_folder;                  // empty: the parts log to stdout
  std::string key_file;                    // empty: no key
  std::string durability = "full";
  uint32_t workers = 1;
  uint32_t slots = 0;                      // of each worker; 0: one per usable CPU
  std::optional<SchedulerKind> scheduler;  // set if workers run as jobs too
  WorkerSettings worker = {};
  std::string journals = {};  // the directory of the servers' journals; empty: `state`
  bool is_temporary = false;  // as in client::Options
  std::string door = {};      // NAME:PORT; empty: none
  uint32_t highest_worker = 0;
  std::vector<std::string> sink_flags = {};

  // Leaves this process its part of the CPUs if it is a worker. Its number may exceed `workers`
  // after a drain. R243
  void KeepCpusOf(const std::string& name);
};

struct Part {
  std::string name;
  std::vector<std::string> argv;
  std::optional<PartEnvironment> environment = std::nullopt;  // nullopt: that of this process
};

// Writes its address to `address_file` once it listens.
Part ControllerOf(const Plan& plan, const std::string& address_file);

// The ventilator and the sink. `controller`: its address.
std::vector<Part> RolesOf(const Plan& plan, const std::string& controller);

// `number`: from 1.
Part WorkerOf(const Plan& plan, const std::string& controller, uint32_t number);

// REQUIRES: the plan has a door.
inline constexpr char kDoorPart[] = "door";
Part DoorOf(const Plan& plan);

// Requests jobs with workers.
inline constexpr char kAllocate[] = "allocate";
Part AllocateOf(const Plan& plan, const std::string& controller);

// Returns the part on this machine that has this name, if there is one. The controller is at
// `plan.listen`.
std::optional<Part> PartNamed(Plan plan, const std::string& name);

// Restarts the other parts.
Part SupervisorOf(const std::string& state);

// The worker on another host, to be run in the home there. `program` and `folder` lie below
// ~/.cache/fanmill.
Part WorkerOn(const Host& host, const std::string& program, const std::string& folder,
              const std::string& controller, bool is_temporary = false);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_LAUNCH_PARTS_H_
