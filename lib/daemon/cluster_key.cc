#include "lib/daemon/cluster_key.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "lib/core/status_macros.h"
#include "lib/daemon/log_file.h"
#include "lib/net/knock.h"
#include "lib/net/listener.h"
#include "lib/net/own_cluster.h"
#include "lib/net/trace.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/stop_signals.h"
#include "lib/os/user.h"

namespace fanmill {
namespace {

constexpr Duration kKeySearchSoon = Millis(10);  // doubled each time, up to:
constexpr Duration kKeySearchEvery = Millis(500);
constexpr Duration kKeyHandshakePatience = Seconds(1);

// Returns the key that KeepKey has kept. Empty if there is none.
std::optional<KeyPair> TakeKeptKey() {
  const char* const named = std::getenv(kKeptKey);
  int number = -1;
  if (named == nullptr || !absl::SimpleAtoi(named, &number)) return std::nullopt;
  unsetenv(kKeptKey);
  const FileDescriptor kept(number);
  std::string text(2 * kKeyChars, '\0');
  if (read(kept.get(), text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
    return std::nullopt;
  }
  return KeyPair{text.substr(0, kKeyChars), text.substr(kKeyChars)};
}

// Returns why the process still waits, or an error if the wait cannot help.
absl::StatusOr<std::string> WhyNoKeyFits(const Address& address, const std::string& state,
                                         bool has_key) {
  const std::string at = address.ForPeople();
  const bool is_local = IsLocal(address);
  // First, so that the check of the owner covers the controller that has replied.
  const std::string mechanism = KnockAt(address, kKeyHandshakePatience).detail;
  if (const auto owner = is_local ? ListenerOwner(address) : std::nullopt;
      owner.has_value() && *owner != geteuid()) {
    return fmt::format(
        "waiting for a controller of your own, because the one at {} belongs to {}. Start yours "
        "at another port: fanmill-controller --listen 127.0.0.1:0",
        at, UserName(*owner));
  }
  if (mechanism == "NULL") {
    return absl::InvalidArgumentError(fmt::format(
        "the controller at {} has no key. To give it one, restart it with this version and no "
        "--no-key. If you have started it without a key on purpose, pass --no-key here too",
        at));
  }
  if (mechanism != "CURVE" && (is_local || has_key)) {
    return fmt::format(
        "waiting for the controller at {} and its key in {}; start it with fanmill-controller", at,
        state);
  }
  return fmt::format(
      "waiting for the key of the controller at {}, which is not in {}. Copy {} from that "
      "controller's state directory, or pass it with --key FILE",
      at, state, kClusterKeyFile);
}

// The files may date from an earlier cluster, so only the handshake proves a key. Returns "" once
// `flags` have the address and the key, and otherwise why the process still waits.
absl::StatusOr<std::string> SearchKey(CommonFlags& flags, const std::string& named_state) {
  // A sink or a ventilator may keep its journal apart from the controller's.
  const bool has_controller =
      !named_state.empty() && access((named_state + "/controller").c_str(), F_OK) == 0;
  ASSIGN_OR_RETURN(OwnRecord record, ReadOwnRecord(named_state));
  const std::string state = has_controller || !record.key_file.empty() ? named_state : OwnState();
  if (state != named_state) {
    ASSIGN_OR_RETURN(record, ReadOwnRecord(state));
  }
  const std::string controller = !flags.controller.empty() ? flags.controller
                                 : record.address.empty()  ? kUsualController
                                                           : record.address;
  ASSIGN_OR_RETURN(const Address address, ParseAddress(controller, kControlPort));
  if (!record.key_file.empty()) {
    ASSIGN_OR_RETURN(const KeyPair key, LoadKeyFor(controller, record.key_file));
    const bool may_listen = !IsLocal(address) || ListenerOwner(address) || SomebodyListens(address);
    if (may_listen && IsAdmitted(address, &key, kKeyHandshakePatience)) {
      flags.controller = controller;
      flags.key_file = record.key_file;
      flags.key = key;
      return "";
    }
  }
  return WhyNoKeyFits(address, state, !record.key_file.empty());
}

// `signals` are blocked. A reason counts at its second look, since a controller may just be
// starting.
absl::Status AwaitKey(CommonFlags& flags, const std::string& state, Instant deadline,
                      const sigset_t& signals) {
  std::string last;
  std::string logged;
  for (Duration pause = kKeySearchSoon;; pause = std::min(2 * pause, kKeySearchEvery)) {
    ASSIGN_OR_RETURN(const std::string reason, SearchKey(flags, state));
    if (reason.empty()) return absl::OkStatus();
    if (Now() >= deadline) return absl::UnavailableError("gave up " + reason);
    if (std::exchange(last, reason) == reason && std::exchange(logged, reason) != reason)
      spdlog::warn("event=waiting_for_key text={}", Quoted(reason));
    const timespec wait = {0, std::chrono::nanoseconds(pause).count()};
    const int signal = sigtimedwait(&signals, nullptr, &wait);
    if (signal == SIGHUP && !flags.log_file.empty()) {
      if (const absl::Status log = ReopenLog(flags.log_file); !log.ok()) Complain(flags, log);
    } else if (signal > 0) {
      return absl::CancelledError("stopped");
    }
  }
}

}  // namespace

absl::Status ReadKey(CommonFlags& flags) {
  flags.key = TakeKeptKey();
  if (flags.key.has_value() || flags.key_file.empty()) return absl::OkStatus();
  absl::StatusOr<KeyPair> key = LoadKeyFor(flags.controller, flags.key_file);
  if (!key.ok()) return key.status();
  flags.key = *std::move(key);
  return absl::OkStatus();
}

absl::Status FindCluster(CommonFlags& flags, const std::string& state, Duration patience) {
  if (flags.no_key) {
    if (!flags.controller.empty()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const OwnRecord record, ReadOwnRecord(OwnState()));
    flags.controller = record.address.empty() ? kUsualController : record.address;
    return absl::OkStatus();
  }
  if (!flags.key_file.empty()) {
    RETURN_IF_ERROR(FindCluster(flags.controller, flags.key_file));
    return ReadKey(flags);
  }
  TakeKeptKey();  // The search gives the address too.
  sigset_t signals = StopSignals();
  if (!flags.log_file.empty()) sigaddset(&signals, SIGHUP);
  sigset_t before;
  pthread_sigmask(SIG_BLOCK, &signals, &before);
  absl::Status found = AwaitKey(flags, state, After(Now(), patience), signals);
  // After a stop, a second signal must not change the exit code.
  if (!absl::IsCancelled(found)) pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return found;
}

void KeepKey(const CommonFlags& flags) {
  int ends[2];
  if (!flags.key.has_value() || pipe(ends) != 0) return;
  const FileDescriptor writing(ends[1]);
  if (WriteAll(writing.get(), flags.key->public_key + flags.key->secret_key)) {
    setenv(kKeptKey, std::to_string(ends[0]).c_str(), 1);
  }
}

// Sockets of the file system are open to their owner alone.
void WarnWithoutKey(const CommonFlags& flags, const Address& reached_at) {
  if (flags.key.has_value() || !reached_at.tcp()) return;
  const std::string others = IsLocal(reached_at)
                                 ? "every user of this machine"
                                 : "every program that can reach " + reached_at.ForPeople();
  spdlog::warn("event=no_key text={}",
               Quoted(fmt::format("this cluster has no key, so {} can run commands as {}. To "
                                  "prevent that, start its processes without --no-key",
                                  others, UserName(geteuid()))));
}

}  // namespace fanmill
