// Keeps the options of `fanmill up`, also after `fanmill down`, and combines them with the options
// of the next command. Hosts and jobs have their settings in their own files.
#ifndef FANMILL_FLEET_RECORD_CLUSTER_SETTINGS_H_
#define FANMILL_FLEET_RECORD_CLUSTER_SETTINGS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "fleet/hosts/host.h"
#include "fleet/jobs/job_plan.h"
#include "fleet/launch/parts.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/worker_settings.h"

namespace fanmill::fleet {

// The options --listen, --address and --port.
struct Place {
  std::string listen = {};
  std::string address = {};
  std::optional<uint16_t> port = {};

  bool empty() const { return listen.empty() && address.empty() && !port.has_value(); }
  bool operator==(const Place&) const = default;
};

// Where the last `fanmill up` has run. Earlier versions leave it empty, until a restart.
struct LastStart {
  std::string host = {};  // the controller's numeric address
  std::string machine = {};
  std::string boot = {};

  static LastStart Here(const std::string& controller);
  // Returns true if it was on this machine, which has restarted since.
  bool IsBeforeReboot() const;
  bool operator==(const LastStart&) const = default;
};

inline constexpr char kNoSinkLimit[] = "all";

// An empty value stands for the default.
struct ClusterSettings {
  std::optional<uint32_t> workers = {};  // on this machine
  uint32_t slots = 0;                    // of each of them
  WorkerSettings worker = {};            // of each of them
  std::string durability = {};
  std::optional<bool> restarts = {};
  Place place = {};
  std::vector<std::string> drained = {};  // the names of the workers here that must not start again
  std::string journal_machine = {};       // it has the journals, if they are not in the directory
  std::string gpus = {};                  // the variable that last gave GPUs to a worker here
  std::string door = {};  // NAME:PORT; it has a file of its own, which RecordDoor writes
  std::string keep = {};  // the sink's option, or kNoSinkLimit
  std::string disk = {};  // likewise
  LastStart last_start = {};
  // The search paths of the workers here, as NAME=VALUE, and their directory.
  std::vector<std::string> variables = {};
  std::string directory = {};

  std::vector<std::string> SinkFlags() const;

  // The file `settings` in the cluster's directory has these lines: NAME VALUE.
  std::vector<std::string> Lines() const;
  static ClusterSettings Parse(const std::vector<std::string>& lines);
  bool operator==(const ClusterSettings&) const = default;
};

// The first releases recorded only the processes, which give the number of workers.
ClusterSettings RecordedSettings(const std::string& state);
absl::Status RecordSettings(const ClusterRecord& record, const ClusterSettings& settings);

// All that one or several `fanmill up` have asked for.
struct Request {
  ClusterSettings settings = {};
  std::vector<Host> hosts = {};
  std::optional<JobPlan> jobs = {};

  bool IsRemote() const { return !hosts.empty() || jobs.has_value(); }
  // Returns true if the worker of a host or a job has this name.
  bool HasRemoteWorker(const std::string& name) const {
    return FindHost(hosts, name) != nullptr ||
           (jobs.has_value() && name.starts_with(jobs->kind.WorkerOf("")));
  }
};

enum class ClusterState {
  kNone,     // no cluster has started, or `fanmill down` has ended it
  kStopped,  // by a crash or a shutdown
  kRunning,
};
ClusterState StateOfCluster(const std::string& state);

// Returns the part of `remembered` that still applies beside `typed`. For a new cluster, typed
// hosts or jobs replace all earlier ones. Otherwise they are added.
Request StillApplying(Request remembered, const Request& typed, ClusterState state);
// Returns both in one, with the number of workers. If `typed` has neither hosts, jobs nor a number
// of workers, its slots and worker settings apply to all workers. REQUIRES: `kept` is from
// StillApplying.
Request Combined(const Request& kept, const Request& typed);

// Returns the request in the words of a command line, without defaults. Long lists are cut.
// `is_remote`: whether the cluster has hosts or jobs, so that its default is no worker here.
std::string Describe(const Request& request, bool is_remote);
// Returns the options of the earlier plan that the new one lacks.
std::string DescribeDropped(const JobPlan& before, const JobPlan& now);

// Fills in the parts of `plan` that the settings decide.
void Apply(const ClusterSettings& settings, Plan& plan);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_RECORD_CLUSTER_SETTINGS_H_
