// RestartHosts, which supervisor.h declares.
#include <algorithm>
#include <ctime>

#include "fleet/hosts/fleet_hosts.h"
#include "fleet/supervisor/supervisor.h"
#include "fleet/supervisor/supervisor_record.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kHostStartPatience = Seconds(60);
constexpr Duration kLastStatusPatience = Seconds(1);
constexpr Duration kBusyRecordRetry = Millis(100);

}  // namespace

int RestartHosts(const std::string& state, const std::vector<std::string>& names) {
  WatchSignals();
  absl::StatusOr<fleet::ClusterRecord> record = fleet::ClusterRecord::Open(state, [] {
    WaitFor(kBusyRecordRetry);
    return SignalSeen() == 0;
  });
  if (!record.ok()) return Complain(record.status());
  record->AllowInterruption();
  const client::Options own = fleet::RecordedClient(state);
  const auto cluster = Connect({own.controller, own.key_file});
  if (!cluster.ok()) return Complain(cluster.status());
  if (absl::Status listens = (*cluster)->Listen(); !listens.ok()) return Complain(listens);
  const absl::StatusOr<pb::CommandReply> before = (*cluster)->Status();
  if (!before.ok()) return Complain(before.status());
  const fleet::WorkersByName earlier(&before->members());
  std::vector<fleet::Host> hosts = record->hosts();
  std::erase_if(hosts, [&](const fleet::Host& host) {
    const pb::Member* const worker = earlier.Find(host.name);
    return std::ranges::count(names, host.name) == 0 || (worker != nullptr && !worker->gone());
  });
  if (hosts.empty() || (*cluster)->ShutdownHeard()) return kExitOk;
  const fleet::HostFailures failures = fleet::ReadHostFailures(state);
  const int code = StartHosts(*record, SshOf(state, ""), hosts, **cluster, kHostStartPatience);
  // This client still works after a signal, which may have ended the wait for another host.
  client::Options quick = own;
  quick.patience = kLastStatusPatience;
  const auto last = client::Cluster::Connect(quick);
  const auto after = last.ok() ? (*last)->Status() : last.status();
  if (!after.ok()) return Complain(after.status());
  const fleet::WorkersByName later(&after->members());
  const fleet::Replacement replacement{fleet::RecordedOutdated(state)};
  std::vector<fleet::Restart> restarts;
  for (const fleet::Host& host : hosts) {
    const pb::Member* const old = earlier.Find(host.name);
    const pb::Member* const now = later.Find(host.name);
    // A worker that was only cut off has stayed the same process.
    if (now == nullptr || now->gone()) continue;
    if (old != nullptr && old->number() == now->number()) continue;
    const auto failure = failures.find(host.name);
    restarts.push_back({std::time(nullptr), host.name,
                        failure != failures.end()
                            ? failure->second
                            : replacement.WhyRestarted(old, "it had no worker")});
  }
  const absl::Status recorded = fleet::RecordRestarts(*record, restarts);
  return recorded.ok() ? code : Complain(recorded);
}

}  // namespace fanmill::cli
