// Launch: starts what is missing of a cluster on this machine, and waits until all of it is ready.
#ifndef FANMILL_FLEET_LAUNCH_LAUNCH_H_
#define FANMILL_FLEET_LAUNCH_LAUNCH_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "fleet/launch/child_process.h"
#include "fleet/launch/parts.h"
#include "fleet/launch/start_free.h"
#include "fleet/record/cluster_record.h"
#include "lib/client/cluster.h"
#include "lib/client/problem.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

struct LaunchHooks {
  std::function<bool()> interrupted;                     // asked while it waits
  std::function<void(const std::string&)> say = {};      // what a person should know meanwhile
  std::function<decltype(StartFree)> start = StartFree;  // the parts outlive this process
  // Returns the environment of the parts that run or request tasks, if any of them has to start.
  std::function<PartEnvironment(const pb::CommandReply& status)> environment = {};
};

// Returns a `start` whose parts end with this process, or with `children`.
std::function<decltype(StartFree)> TiedStart(std::vector<ChildProcess>& children);

class Launch {
 public:
  // `record` outlives it. The key file of `plan` exists, if it names one.
  Launch(ClusterRecord& record, Plan plan, LaunchHooks hooks)
      : record_(record), plan_(std::move(plan)), hooks_(std::move(hooks)) {
    plan_.log_folder = record.LogFolder();
  }
  Launch(const Launch&) = delete;
  Launch& operator=(const Launch&) = delete;
  // Stops what it has started, unless all became ready. The key and the last address stay.
  ~Launch();

  // Returns once the cluster is ready, or `patience` has passed. An error names the part at fault
  // and shows the end of its log.
  absl::Status Run(Duration patience);

  // Not ok once a part has ended, or the user gives up.
  absl::Status Check() const;
  std::optional<Problem> EndedPart() const;                      // The advice points to its log.
  const std::string& controller() const { return controller_; }  // HOST:PORT
  client::Cluster& cluster() { return *cluster_; }               // REQUIRES: all is ready

 private:
  absl::Status Start(const std::vector<Part>& parts);
  absl::Status StartController();
  absl::Status StartDoor();
  absl::Status SetEnvironments(std::vector<Part>& parts);
  absl::Status EndLastShutdown();
  absl::Status Connect();
  absl::Status AwaitParts();
  absl::Status StillWaiting(const std::string& for_what) const;

  ClusterRecord& record_;
  Plan plan_;
  LaunchHooks hooks_;
  const std::string last_address_ = record_.address();
  Instant deadline_ = kNever;
  std::string controller_;
  std::unique_ptr<client::Cluster> cluster_;
  std::vector<RecordedProcess> started_;
  bool is_ready_ = false;
};

inline constexpr Duration kStopPatience = Seconds(5);

// Ends the process with this name, by force if it does not obey in time.
void StopPart(std::vector<RecordedProcess> processes, const std::string& name,
              Duration patience = kStopPatience);

// If the cluster on record or one of its processes is ending, waits until it has ended.
absl::Status AwaitShutdown(const ClusterRecord& record, const LaunchHooks& hooks,
                           Duration patience);

// Waits until all processes on record have ended. Kills those that still run after `patience`,
// waits for their children too, and returns the killed ones. A door gets SIGTERM, because no
// shutdown reaches it.
std::vector<RecordedProcess> AwaitEnds(const std::vector<RecordedProcess>& processes,
                                       Duration patience);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_LAUNCH_LAUNCH_H_
