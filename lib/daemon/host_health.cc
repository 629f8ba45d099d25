#include "lib/daemon/host_health.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/files/sharing.h"
#include "lib/journal/disk.h"
#include "lib/net/knock.h"
#include "lib/os/clock.h"
#include "lib/os/detach.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/process_limits.h"

namespace fanmill {
namespace {

constexpr Duration kDiskPatience = Seconds(2);
constexpr int kSyncsMax = 3;

// Returns 0 or the errno.
int TryWriting(const std::string& folder, bool syncs, pb::DiskHealth& disk) {
  std::string path = folder + "/fanmill-health.XXXXXX";
  const FileDescriptor file(mkostemp(path.data(), O_CLOEXEC));
  if (file.get() < 0) return errno;
  unlink(path.c_str());
  const std::string page(4096, 'x');
  Duration fastest = Duration::max();
  for (int tries = 0; tries < kSyncsMax && fastest > kSlowSync; ++tries) {
    const Instant before = Now();
    if (!WriteAll(file.get(), page)) return errno;
    if (!syncs) return 0;
    if (fdatasync(file.get()) != 0) return errno;
    fastest = std::min(fastest, std::max(Now() - before, Micros(1)));
  }
  disk.set_sync_us(static_cast<uint64_t>(fastest.count()));
  return 0;
}

pb::DiskHealth MeasureDisk(const std::string& folder, bool syncs) {
  pb::DiskHealth disk;
  const Disk found = DiskAt(folder);
  disk.set_remote(found.kind != DiskKind::kLocal);
  disk.set_free_bytes(found.free);
  if (const int error = TryWriting(folder, syncs, disk)) disk.set_write_error(ErrorText(error));
  return disk;
}

// Returns why the port accepts no connection, or "".
std::string ErrorOfPort(const std::string& endpoint) {
  const absl::StatusOr<Address> address = ParseEndpoint(endpoint);
  return std::string(
      (address.ok() ? ConnectPlain(*address, kPeerPatience).status() : address.status()).message());
}

template <class Result>
bool IsReady(const std::future<Result>& result) {
  return result.wait_for(Duration{0}) == std::future_status::ready;
}

void SetLimit(const LimitUse& use, pb::Limit& limit) {
  limit.set_used(use.used);
  limit.set_max(use.max);
  limit.set_cgroup(Printable(use.cgroup, kNameBytesMax));
}

}  // namespace

void HostHealth::Begin(Instant now) {
  health_.Clear();
  health_.set_version(Version());
  health_.set_host(HostName());
  health_.set_libzmq(LibzmqVersion());
  health_.set_file_port_error(Printable(file_port_error_, kNameBytesMax));
  SetLimit(OpenFilesUse(), *health_.mutable_files());
  if (const auto processes = ProcessesUse()) SetLimit(*processes, *health_.mutable_processes());
  // A disk that hangs gets one thread, however many doctors ask.
  if (disk_.valid() && !IsReady(disk_)) return;
  disk_ = Detach([folder = folder_, syncs = syncs_] { return MeasureDisk(folder, syncs); });
  disk_began_ = now;
}

void HostHealth::TryPeer(const std::string& endpoint) {
  std::future<std::string>& trial = trials_[endpoint];
  if (!trial.valid() || IsReady(trial))
    trial = Detach([endpoint] { return ErrorOfPort(endpoint); });
}

void HostHealth::Prune() {
  if (pruning_.valid() && !IsReady(pruning_)) return;
  pruning_ = Detach([prune = prune_cache] { return prune(); });
  if (!pruning_.valid()) pruned_.set_error("the worker cannot start a thread; see: fanmill doctor");
}

std::optional<pb::PrunedCache> HostHealth::Pruned() {
  if (pruning_.valid() && !IsReady(pruning_)) return std::nullopt;
  if (pruning_.valid()) pruned_ = pruning_.get();
  return pruned_;
}

std::optional<pb::Health> HostHealth::Result(Instant now) {
  for (; !trials_.empty(); trials_.erase(trials_.begin())) {
    auto& [endpoint, error] = *trials_.begin();
    if (!error.valid() || health_.peers_size() == kTriedPeersMax) continue;
    if (!IsReady(error)) return std::nullopt;
    pb::PeerTrial& trial = *health_.add_peers();
    trial.set_endpoint(Printable(endpoint, kNameBytesMax));
    trial.set_error(Printable(error.get(), kNameBytesMax));
  }
  if (disk_.valid() && IsReady(disk_)) {
    *health_.mutable_disk() = disk_.get();
  } else if (disk_.valid()) {
    if (now < disk_began_ + kDiskPatience) return std::nullopt;
    health_.mutable_disk()->set_hangs(true);
    health_.mutable_disk()->set_sync_us(static_cast<uint64_t>((now - disk_began_).count()));
  }
  if (health_.has_disk()) health_.mutable_disk()->set_folder(Printable(folder_, kNameBytesMax));
  if (health_.has_disk() && read_loss)
    health_.mutable_disk()->set_loss(Printable(read_loss(), 2 * kNameBytesMax));
  health_.set_unix_us(static_cast<uint64_t>((now.time_since_epoch() + UnixOffset()).count()));
  return health_;
}

}  // namespace fanmill
