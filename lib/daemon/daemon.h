// Daemon: what controller, ventilator and sink have in common around their nodes: a state directory
// of their own, sockets to listen on, an address that others are told, a person who may stop them.
#ifndef FANMILL_LIB_DAEMON_DAEMON_H_
#define FANMILL_LIB_DAEMON_DAEMON_H_

#include <unistd.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/node.h"
#include "lib/daemon/flags.h"
#include "lib/daemon/server_state.h"
#include "lib/journal/durable_journal.h"
#include "lib/journal/state_directory.h"
#include "lib/net/loop.h"
#include "lib/os/person.h"
#include "lib/os/process.h"

namespace fanmill {

struct DaemonFlags {
  CommonFlags common;
  std::string role;       // its directory inside --state
  uint16_t port = 0;      // its first, where --listen names none
  std::string listen;     // HOST[:PORT]; empty: where the other processes can reach it
  std::string advertise;  // HOST
  std::string state;
  std::string witness;  // empty: in `state`
  bool accepts_loss = false;
  std::string address_file;
  std::string journal;  // what its node's rows are called: "ledger", in ledger.db
  uint64_t journal_bytes = uint64_t{1} << 40;
  uint64_t disk_free_min = 0;  // a new journal is refused on a disk with less free space
  std::string durability = "full";
};

// --listen, --advertise, --address-file, --state, --witness, --accept-loss, --durability.
void AddDaemonFlags(CommandSpec& app, DaemonFlags& flags);

class Daemon {
 public:
  // Opens the state directory and the network. Errors are one sentence for a person.
  static absl::StatusOr<std::unique_ptr<Daemon>> Start(const DaemonFlags& flags);

  // Listens `offset` ports above the first one, and returns the endpoint that others are to use.
  // Where the first port is 0 every socket gets a free one.
  absl::StatusOr<std::string> Bind(Channel channel, uint16_t offset);
  // Where lanes are to listen, without their ports.
  LaneOptions LanesHere() const;
  Loop& loop() { return loop_; }
  const StateDirectory& state() const { return state_->directory(); }

  // Fills what the options of every node have.
  template <class Options>
  void Introduce(Options& options) const {
    options.epoch = state().dated_epoch();
    options.directory = state().id();
    options.seed = RandomId();
    options.version = Version();
    options.host = HostName();
    options.name = options.host;
    options.pid = static_cast<uint64_t>(getpid());
    options.durability = flags_.durability == "os" ? v1::DURABLE_IN_OS : v1::DURABLE_ON_DISK;
    if constexpr (requires { options.read_commits; })
      options.read_commits = std::bind_front(&DurableJournal::SlowCommits, journal_.get());
  }
  // The numeric endpoint of --controller; empty at the controller itself.
  const std::string& controller() const { return addresses_.controller; }

  // Tells where it listens, and runs the node until it is done.
  absl::StatusOr<int> Run(Node& node);

 private:
  struct Addresses {
    Address listen;
    std::string advertise_host;
    std::string controller;
  };

  Daemon(const DaemonFlags& flags, Addresses addresses, std::unique_ptr<ServerState> state,
         std::unique_ptr<Sockets> sockets, std::unique_ptr<DurableJournal> journal);
  static absl::StatusOr<Addresses> Resolve(const DaemonFlags& flags, const Sockets& sockets);
  static absl::StatusOr<Address> ChooseListen(const DaemonFlags& flags, const Address& controller);
  std::string AddressText() const;

  DaemonFlags flags_;
  Addresses addresses_;
  std::unique_ptr<ExitWatchdog> watchdog_;  // once the node is done; outlives the sockets
  std::unique_ptr<Sockets> sockets_;
  std::unique_ptr<ServerState> state_;  // free for the next when nobody listens here any more
  Person person_;
  std::unique_ptr<DurableJournal> journal_;
  Loop loop_;
  std::vector<std::pair<Channel, Address>> told_;  // what others are to use
};

// Returns the handler for a SIGHUP that does not ask to stop, or none without --log.
std::function<void()> HangupOf(const CommonFlags& flags);

// The rest of a daemon's main, once `app` has all options but the common ones: command line,
// logging, `serve`, errors, exit code. `serve` starts the daemon, binds its sockets and runs its
// node. `state` is the variable that a server's --state fills.
int RunDaemon(CommandSpec& app, CommonFlags& flags, int argc, char** argv,
              const std::function<absl::StatusOr<int>()>& serve, const std::string& state = "");

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_DAEMON_H_
