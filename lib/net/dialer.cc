#include "lib/net/dialer.h"

#include <sys/socket.h>

#include <algorithm>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/net/door.h"
#include "lib/net/knock.h"
#include "lib/net/own_cluster.h"
#include "lib/net/tcp.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"

namespace fanmill {
namespace {

constexpr Duration kResolveEvery = Seconds(3);
constexpr Duration kCallPatience = Seconds(3);
constexpr Duration kNextAddressAfter = Seconds(1);
// libzmq always reaches the dialer, so its own back-off never grows. Its handshake may take 10 s.
constexpr Duration kCallPauseMin = Millis(25);
constexpr Duration kCallPauseMax = Seconds(1);
constexpr Duration kLastBytesPatience = Seconds(1);

}  // namespace

// Thread-safe.
class Dialer::DoorAddresses {
 public:
  explicit DoorAddresses(std::string door) : door_(std::move(door)) {}

  // Tries each address, and sends the call. Returns -1 if none accepts the connection.
  FileDescriptor Call(uint16_t port) {
    const std::vector<Address> addresses = Resolve();
    for (const Address& address : addresses) {
      const bool is_last = &address == &addresses.back();
      absl::StatusOr<FileDescriptor> fd =
          ConnectPlain(address, is_last ? kCallPatience : kNextAddressAfter);
      if (!fd.ok()) continue;
      SetTcpOptions(fd->get());
      if (send(fd->get(), DoorCall(port).data(), kDoorCallBytes, MSG_NOSIGNAL) < 0) continue;
      const std::lock_guard lock(mutex_);
      reached_ = address.host;
      return *std::move(fd);
    }
    return FileDescriptor();
  }

 private:
  // A slow resolver may answer too late for this connection, but its answer serves the next one.
  // If it fails, the last answer stays.
  std::vector<Address> Resolve() {
    const std::lock_guard lock(mutex_);
    if (Now() >= resolve_at_) {
      known_ = ResolveAll(door_, kControlPort).value_or(known_);
      resolve_at_ = Now() + kResolveEvery;
    }
    std::ranges::stable_partition(known_,
                                  [this](const Address& each) { return each.host == reached_; });
    return known_;
  }

  const std::string door_;
  std::mutex mutex_;  // guards the rest
  std::vector<Address> known_;
  Instant resolve_at_{};
  std::string reached_;
};

Dialer::Dialer(std::string door)
    : addresses_(std::make_shared<DoorAddresses>(std::move(door))),
      jobs_(std::make_shared<Mailbox<std::function<void()>>>()),
      thread_(&Dialer::Serve, this) {}

Dialer::~Dialer() {
  jobs_->Put([this] { end_ = Now() + kLastBytesPatience; });
  thread_.join();
}

absl::StatusOr<Address> Dialer::Reach(Channel channel, uint16_t port) {
  if (channel == Channel::kControl) port = kPortOfController;
  const std::lock_guard lock(mutex_);
  auto& targets = targets_[channel];
  if (const auto found = std::ranges::find(targets, port, &Target::port); found != targets.end())
    return Address{"", 0, (*found)->name};

  const std::string name = absl::StrCat("@fanmill-dialer-", absl::Hex(RandomId()));
  FileDescriptor listener = ListenAbstract(name);
  if (listener.get() < 0)
    return absl::UnavailableError("could not create a socket for the door: " + ErrorText(errno));
  targets.push_back(std::make_shared<Target>(Target{port, name, std::move(listener)}));
  jobs_->Put([this, target = targets.back()] {
    listeners_.try_emplace(target, poller_, target->listener.get(),
                           [this, target](uint32_t) { Accept(target); });
  });
  if (targets.size() > kPortsPerChannelMax) {
    jobs_->Put([this, oldest = targets.front()] { listeners_.erase(oldest); });
    targets.pop_front();
  }
  return Address{"", 0, name};
}

void Dialer::Serve() {
  BlockAllSignals();
  Watch jobs(poller_, jobs_->event_fd(), [this](uint32_t) {
    for (const std::function<void()>& job : jobs_->Take()) job();
  });
  while (end_ == kNever || (!tunnels_.empty() && Now() < end_)) {
    jobs.CallAt(end_);
    poller_.Turn();
  }
}

// A call blocks, so it gets a thread. After any failure, libzmq connects again.
void Dialer::Accept(const std::shared_ptr<Target>& target) {
  const auto own = std::make_shared<FileDescriptor>(
      accept4(target->listener.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (own->get() < 0)
    return WaitFor(kCallPauseMin);  // Without free descriptors, the listener stays readable.
  if (PeerOfSocket(own->get()).pid != getpid()) return;  // Every user can find an abstract socket.
  const auto call = [this, target, own, pause = target->pause, addresses = addresses_,
                     jobs = jobs_] {
    WaitFor(pause);
    const auto door = std::make_shared<FileDescriptor>(addresses->Call(target->port));
    jobs->Put([this, target, own, door] { AddTunnel(target, std::move(*door), std::move(*own)); });
  };
  try {
    std::thread(call).detach();
  } catch (const std::system_error&) {
    return;
  }
}

void Dialer::AddTunnel(const std::shared_ptr<Target>& target, FileDescriptor door,
                       FileDescriptor own) {
  target->pause = std::clamp(2 * target->pause, kCallPauseMin, kCallPauseMax);
  if (door.get() < 0) return;
  const auto observe = [target](Tunnel::Origin origin, std::string_view) {
    if (origin == Tunnel::Origin::kPeer) target->pause = Duration{0};
    return true;
  };
  const int id = own.get();
  tunnels_.try_emplace(id, poller_, std::move(door), std::move(own), observe,
                       [this, id] { tunnels_.erase(id); });
}

}  // namespace fanmill
