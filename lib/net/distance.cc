#include "lib/net/distance.h"

#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "lib/net/door.h"
#include "lib/net/keys.h"
#include "lib/net/knock.h"
#include "lib/net/own_cluster.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"
#include "lib/os/stop_signals.h"

namespace fanmill {
namespace {

constexpr Duration kKnockEvery = Seconds(10);
constexpr Duration kKnockStepPatience = Seconds(4);
// A silent knock keeps a new socket for this long. Its successor still fits into a usual patience.
constexpr Duration kUnmeasuredHandshakeMax = Millis(3400);
constexpr Duration kMeasuredRoundTripMax = Seconds(2);
constexpr size_t kUnusedMeasurementsMax = 64;

}  // namespace

struct Distance::Measurement {
  std::atomic<Duration> round_trip{Duration{0}};
  std::atomic<Instant> next_knock{Instant{}};
  std::atomic<bool> is_knocking{false};
};

Distance::Distance(Address server, const KeyPair* key)
    : server_(std::move(server)),
      door_(key == nullptr ? "" : key->door()),
      shared_(MeasurementOf(door_.empty() ? server_.host + server_.path : door_)) {}

std::shared_ptr<Distance::Measurement> Distance::MeasurementOf(const std::string& way) {
  static std::mutex mutex;
  static auto& all = *new std::map<std::string, std::shared_ptr<Measurement>>;
  const std::lock_guard lock(mutex);
  if (all.size() > kUnusedMeasurementsMax)
    std::erase_if(all, [](const auto& each) { return each.second.use_count() == 1; });
  return all.try_emplace(way, std::make_shared<Measurement>()).first->second;
}

void Distance::OnSilence(Instant since) const {
  const Instant now = Now();
  Instant due = shared_->next_knock;
  if (now < std::max(due, After(since, kKnockAfter + 2 * round_trip()))) return;
  if (!shared_->next_knock.compare_exchange_strong(due, now + Stretch(kKnockEvery))) return;
  shared_->is_knocking = true;
  try {
    std::thread(&Distance::Measure, *this).detach();
  } catch (const std::system_error&) {
    shared_->is_knocking = false;
  }
}

Duration Distance::round_trip() const { return shared_->round_trip; }

bool Distance::MayBeConnecting(Instant opened) const {
  return Now() < opened + Stretch(shared_->is_knocking ? kUnmeasuredHandshakeMax : Duration{0});
}

void Distance::Measure() const {
  BlockAllSignals();
  const std::vector<Address> addresses =
      door_.empty() ? std::vector{server_}
                    : ResolveAll(door_, kControlPort).value_or(std::vector<Address>());
  for (const Address& address : addresses) {
    if (!TimeKnock(address, true)) continue;
    TimeKnock(address, false);  // A stalled server or a lost packet may have delayed the first one.
    break;
  }
  shared_->is_knocking = false;
}

// Returns true if the server has sent a byte. TCP's handshake gives an earlier estimate, which is
// too low if it ends at a tunnel.
bool Distance::TimeKnock(const Address& address, bool may_raise) const {
  const Duration most = may_raise ? kMeasuredRoundTripMax : round_trip();
  const Instant began = Now();
  const absl::StatusOr<FileDescriptor> fd = ConnectPlain(address, kKnockStepPatience);
  if (!fd.ok()) return false;
  shared_->round_trip = std::min(most, std::max(round_trip(), Now() - began));
  if (!door_.empty())
    send(fd->get(), DoorCall(kPortOfController).data(), kDoorCallBytes, MSG_NOSIGNAL);
  std::vector<pollfd> wanted{{fd->get(), POLLIN, 0}};
  char greeting[64];
  if (!AwaitEvents(wanted, kKnockStepPatience) ||
      recv(fd->get(), greeting, sizeof greeting, 0) <= 0) {
    return false;
  }
  shared_->round_trip = std::min(most, (Now() - began) / 2);
  return true;
}

}  // namespace fanmill
