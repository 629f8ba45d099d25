// TemporaryCluster: the servers on this machine and workers here or on hosts, for one run. It has
// its own directory, key and random ports, so it disturbs no other cluster. The servers end with
// this process, also after a kill. The workers then leave, and the next run deletes the directory.
//
// A host usually needs one login: the routes give this machine's address, the shutdown ends the
// worker, and host.sh then deletes the worker's folder.
#ifndef FANMILL_FLEET_TEMPORARY_CLUSTER_H_
#define FANMILL_FLEET_TEMPORARY_CLUSTER_H_

#include <atomic>
#include <future>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "fleet/hosts/host_call.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

class TemporaryCluster {
 public:
  TemporaryCluster() = default;
  TemporaryCluster(const TemporaryCluster&) = delete;
  TemporaryCluster& operator=(const TemporaryCluster&) = delete;
  ~TemporaryCluster();  // stops the running tasks, and all parts

  // Prints why a host has failed, and returns an error if all have. Both texts may be empty.
  // REQUIRES: the main thread calls it, after WatchSignals.
  absl::StatusOr<ClusterOptions> Start(const std::vector<fleet::Host>& hosts,
                                       const std::string& ssh, const std::string& remote_env);

  // Nothing restarts a part. If a server or the last worker is lost, the cluster prints that and
  // sends SIGTERM to this process, and this function returns true.
  bool has_failed() const { return has_failed_; }

  // Starts workers on this machine instead. The caller watches the parts with launch().Check().
  absl::StatusOr<ClusterOptions> StartHere(uint32_t workers, uint32_t slots);
  fleet::Launch& launch() { return *launch_; }
  std::vector<fleet::RecordedProcess> Running() const { return record_->Running(); }

 private:
  absl::Status MakeDirectory(const char* purpose);
  absl::Status StartParts(fleet::Plan plan);
  absl::Status StartWorkers(const std::vector<fleet::Host>& hosts);
  void Watch(const std::future<void>& end);
  void StopWorkers();

  std::optional<fleet::ClusterRecord> record_;
  std::vector<fleet::ChildProcess> children_;
  std::optional<fleet::Launch> launch_;
  fleet::HostPlan plan_;
  ClusterOptions options_;
  std::vector<fleet::Host> reached_;
  std::promise<void> end_;
  std::thread watch_;
  std::atomic<bool> has_failed_ = false;
};

}  // namespace fanmill::cli

#endif  // FANMILL_FLEET_TEMPORARY_CLUSTER_H_
