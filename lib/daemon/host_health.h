// HostHealth: measures what only a process's own host can see: its limits, its disk, its clock and
// its peers. Threads measure the disk and the peers, so that neither can stop the process.
#ifndef FANMILL_LIB_DAEMON_HOST_HEALTH_H_
#define FANMILL_LIB_DAEMON_HOST_HEALTH_H_

#include <functional>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "lib/daemon/health_reporter.h"

namespace fanmill {

// A disk is slow if three writes with fdatasync in a row each take longer than this.
inline constexpr Duration kSlowSync = Millis(200);

class HostHealth final : public HealthSource {
 public:
  // `syncs`: the process waits for fdatasync in that folder.
  HostHealth(std::string folder, bool syncs, std::string file_port_error = "")
      : folder_(std::move(folder)), syncs_(syncs), file_port_error_(std::move(file_port_error)) {}

  void Begin(Instant now) override;
  void TryPeer(const std::string& endpoint) override;
  void Prune() override;
  std::optional<pb::PrunedCache> Pruned() override;
  std::optional<pb::Health> Result(Instant now) override;

  // A worker sets it. It runs on a thread that may outlive this object.
  std::function<pb::PrunedCache()> prune_cache = [] { return pb::PrunedCache(); };

  std::function<std::string()> read_loss;  // for DiskHealth.loss; may be empty

 private:
  const std::string folder_;
  const bool syncs_;
  const std::string file_port_error_;
  pb::Health health_;
  std::future<pb::DiskHealth> disk_;  // valid until the thread's result is taken
  Instant disk_began_{};
  std::map<std::string, std::future<std::string>> trials_;  // the error for each endpoint
  std::future<pb::PrunedCache> pruning_;
  pb::PrunedCache pruned_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_HOST_HEALTH_H_
