#include "pipeline/driver/batch_context.h"

#include <utility>

#include "lib/client/connection.h"
#include "lib/client/store.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kIdleConnectionsMax = 16;
// A context of libzmq has a limited number of sockets, and the number of batches has no such limit.
constexpr size_t kConnectionsPerContextMax = 64;

}  // namespace

absl::StatusOr<std::shared_ptr<client::Cluster>> BatchContext::Connect(Use use) {
  std::unique_lock lock(mutex_);
  if (idle_.empty()) {
    client::Options options = site.ClientOptions();
    options.interrupted = [this] { return site.phase == Site::Phase::kAborted; };
    if (connections_++ % kConnectionsPerContextMax != 0) options.sockets = sockets_;
    auto cluster = client::Cluster::Connect(options);
    if (!cluster.ok()) return cluster.status();
    (*cluster)->connection().Prepare({});
    sockets_ = (*cluster)->connection().sockets();
    idle_.push_back(*std::move(cluster));
  }
  const std::shared_ptr<client::Cluster> taken(idle_.back().release(),
                                               [this](client::Cluster* used) {
                                                 std::unique_ptr<client::Cluster> owned(used);
                                                 const std::lock_guard again(mutex_);
                                                 if (idle_.size() < kIdleConnectionsMax)
                                                   idle_.push_back(std::move(owned));
                                               });
  idle_.pop_back();
  lock.unlock();
  taken->connection().Prepare({use.channel});
  if (use.has_transfers) client::PrepareStore(*taken);
  return taken;
}

}  // namespace fanmill::pipeline
