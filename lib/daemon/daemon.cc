#include "lib/daemon/daemon.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <string>
#include <system_error>

#include "lib/daemon/cluster_key.h"
#include "lib/daemon/host_health.h"
#include "lib/daemon/listening.h"
#include "lib/daemon/log_file.h"
#include "lib/journal/disk.h"
#include "lib/net/file_room.h"
#include "lib/net/free_ports.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "lib/net/trace.h"
#include "lib/os/cleaner.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/kernel_check.h"
#include "lib/os/last_words.h"
#include "lib/os/user.h"

namespace fanmill {
namespace {

std::string JournalIn(const std::string& directory, const DaemonFlags& flags) {
  return fmt::format("{}/{}.db", directory, flags.journal);
}

DurableJournalOptions JournalOf(const DaemonFlags& flags, ServerState& state) {
  DurableJournalOptions options;
  options.file = JournalIn(state.directory().path(), flags);
  options.on_checked = std::bind_front(&ServerState::OnChecked, &state);
  options.what = flags.journal;
  options.durability = flags.durability == "os" ? Durability::kOs : Durability::kFull;
  options.bytes_max = flags.journal_bytes;
  options.on_trouble = [](const absl::Status& why) {
    spdlog::error("event=journal text={}", Quoted(std::string(why.message())));
  };
  options.on_failure = [](const absl::Status& why) {
    spdlog::critical("event=journal_failed text={}", Quoted(std::string(why.message())));
    _exit(kUnableExitCode);
  };
  return options;
}

SocketsOptions SocketsOf(const DaemonFlags& flags) {
  SocketsOptions options{.serves_facts = flags.role == "sink"};
  if (flags.common.key.has_value()) {
    options.people_folder = PeopleFolderOf(flags.common.key_file);
    options.state = flags.state;
  }
  return options;
}

absl::Status FindClusterKey(const CommandSpec& app, CommonFlags& flags, const std::string& state) {
  const Option* const named = app.FindOption("--state");
  const bool is_controller = app.FindOption("--controller") == nullptr;
  absl::Status found = state.empty() ? absl::OkStatus() : CheckNoBackup(state);
  if (!found.ok()) return found;
  found = is_controller ? ReadKey(flags) : FindCluster(flags, named->is_given ? state : "");
  if (!found.ok()) {  // An unfinished restore has another cure than a finished one.
    if (absl::Status whole = CheckNoBackup(OwnState()); !whole.ok()) return whole;
  }
  if (!found.ok() || !flags.key.has_value() || !flags.key->ticket.has_value()) return found;
  return absl::InvalidArgumentError(flags.key_file +
                                    " is a ticket, which only workers and commands can use; pass "
                                    "the cluster's own key with --key FILE");
}

// A journal that exists always opens, so that its results can be read and deleted.
absl::Status CheckSpace(const DaemonFlags& flags, const std::string& directory) {
  std::error_code error;
  const uint64_t free = DiskAt(directory).free;
  const bool exists = std::filesystem::exists(JournalIn(directory, flags), error);
  if (exists || free >= flags.disk_free_min) return absl::OkStatus();
  return absl::ResourceExhaustedError(fmt::format("only {} MiB are free in {}; the {} needs {} MiB",
                                                  free >> 20, directory, flags.role,
                                                  flags.disk_free_min >> 20));
}

// In the same process, which others wait for. What is open closes itself: ports and locks are free.
// Not at once: a disk that goes on giving back other bytes must not keep the machine busy.
int BeginAgain(const CommonFlags& flags, char** argv) {
  WaitFor(Seconds(1));
  KeepKey(flags);
  std::error_code error;
  const std::string self = std::filesystem::read_symlink("/proc/self/exe", error);
  execv(self.c_str(), argv);      // by its name, as people look for it
  execv("/proc/self/exe", argv);  // that is nobody's by now
  return Complain(
      flags, absl::UnavailableError(fmt::format("cannot restart itself: {}; start it again by hand",
                                                ErrorText(errno))));
}

}  // namespace

void AddDaemonFlags(CommandSpec& app, DaemonFlags& flags) {
  app.option_group = kClusterOptions;
  const std::string here = fmt::format("127.0.0.1:{}", flags.port);
  app.AddOption("--listen", flags.listen,
                "address to listen on: HOST[:PORT], [IPV6]:PORT or ipc:///PATH; port 0 takes free "
                "ports")
      ->Check(NotEmpty)
      ->ValueName("ADDRESS")
      ->Default(flags.port == kControlPort
                    ? here
                    : here + ", or the address that reaches a controller elsewhere");
  AddAdvertiseFlags(app, flags.advertise, flags.address_file);
  app.option_group = kGeneralOptions;
  flags.state = DefaultState();
  auto* state =
      app.AddOption(
             "--state", flags.state,
             fmt::format("directory for data that survives a restart; this process uses {}/ in it",
                         flags.role))
          ->Variable("FANMILL_STATE")
          ->ShowDefault()
          ->Check(NotEmpty)
          ->ValueName("DIR");
  if (flags.state.empty()) state->Required();
  app.AddOption("--witness", flags.witness,
                "record each start in DIR, to notice the loss of the stored data")
      ->Check(NotEmpty)
      ->ValueName("DIR")
      ->Default("witness/ in --state");
  app.AddFlag("--accept-loss", flags.accepts_loss,
              "start even if the stored data was deleted or replaced");
  OneOf(app.AddOption(
            "--durability", flags.durability,
            "full: acknowledged data survives a crash of the machine; os: only a crash of this "
            "process, which is faster on a slow disk"),
        {"full", "os"})
      ->ShowDefault();
}

Daemon::Daemon(const DaemonFlags& flags, Addresses addresses, std::unique_ptr<ServerState> state,
               std::unique_ptr<Sockets> sockets, std::unique_ptr<DurableJournal> journal)
    : flags_(flags),
      addresses_(std::move(addresses)),
      sockets_(std::move(sockets)),
      state_(std::move(state)),
      person_(HangupOf(flags.common)),
      journal_(std::move(journal)),
      loop_(*sockets_, {flags.common.program, flags.common.trace_messages}) {
  loop_.AddPeer(Channel::kJournal, *journal_);
  loop_.AddPeer(Channel::kPerson, person_);
}

absl::StatusOr<std::unique_ptr<Daemon>> Daemon::Start(const DaemonFlags& flags) {
  RaiseFileLimit();
  ReserveFiles();
  absl::StatusOr<std::unique_ptr<Sockets>> sockets = OpenSockets(flags.common, SocketsOf(flags));
  if (!sockets.ok()) return sockets.status();
  absl::StatusOr<Addresses> addresses = Resolve(flags, **sockets);
  if (!addresses.ok()) return addresses.status();
  const std::string directory = flags.state + "/" + flags.role;
  if (absl::Status fits = CheckSpace(flags, directory); !fits.ok()) return fits;
  // Last: a wrong flag must not cost an epoch.
  absl::StatusOr<std::unique_ptr<ServerState>> state = ServerState::Open(flags);
  if (!state.ok()) return state.status();
  if (const std::string warning = DiskWarning(directory); !warning.empty()) {
    spdlog::warn("event=state text={}", Quoted(warning));
  }
  const DurableJournalOptions options = JournalOf(flags, **state);
  std::error_code error;
  if ((*state)->directory().epoch() > 1 && !std::filesystem::exists(options.file, error)) {
    options.on_trouble(
        absl::DataLossError(fmt::format("{} is missing, although this process has run here before. "
                                        "Its data is lost, and a new file is created",
                                        options.file)));
  }
  absl::StatusOr<std::unique_ptr<DurableJournal>> journal = DurableJournal::Open(options);
  if (!journal.ok()) return journal.status();
  return std::unique_ptr<Daemon>(new Daemon(flags, *std::move(addresses), *std::move(state),
                                            *std::move(sockets), *std::move(journal)));
}

absl::StatusOr<Daemon::Addresses> Daemon::Resolve(const DaemonFlags& flags,
                                                  const Sockets& sockets) {
  Addresses addresses;
  Address controller;  // none: this is the controller
  if (!flags.common.controller.empty()) {
    absl::StatusOr<Address> parsed = ParseAddress(flags.common.controller, kControlPort);
    if (!parsed.ok()) return parsed.status();
    if (absl::Status allowed = sockets.Allow(*parsed); !allowed.ok()) return allowed;
    controller = *std::move(parsed);
    addresses.controller = controller.Endpoint();
  }
  absl::StatusOr<Address> listen = flags.listen.empty() ? ChooseListen(flags, controller)
                                                        : ParseAddress(flags.listen, flags.port);
  if (!listen.ok()) return listen.status();
  if (absl::Status allowed = sockets.Allow(*listen); !allowed.ok()) return allowed;
  // The other servers may move at a restart, because the controller announces their addresses.
  if (addresses.controller.empty() && listen->tcp() && listen->port == 0) {
    listen->port = RandomControllerPort(listen->host);
  }
  addresses.listen = *std::move(listen);
  absl::StatusOr<std::string> host = AdvertisedHost(flags.advertise, addresses.listen);
  if (!host.ok()) return host.status();
  addresses.advertise_host = *std::move(host);
  return addresses;
}

// Workers that reach the controller most probably reach this machine at the same address.
absl::StatusOr<Address> Daemon::ChooseListen(const DaemonFlags& flags, const Address& controller) {
  if (!controller.tcp() || IsLocal(controller)) return Address{"127.0.0.1", flags.port, ""};
  absl::StatusOr<std::string> host = OwnHostTowards(controller);
  if (host.ok() && host->find('%') == std::string::npos) {  // a zone has no meaning elsewhere
    return Address{*std::move(host), flags.port, ""};
  }
  return absl::UnavailableError(fmt::format(
      "cannot choose an address that the workers can reach ({}); pass it with --listen ADDRESS",
      host.ok() ? "the controller is reached from the link-local address " + *host
                : "no route to the controller at " + controller.ForPeople() + ": " +
                      std::string(host.status().message())));
}

absl::StatusOr<std::string> Daemon::Bind(Channel channel, uint16_t offset) {
  Address address = addresses_.listen;
  if (address.tcp() && address.port != 0) {
    if (address.port + offset > 65535) {
      return absl::InvalidArgumentError(
          fmt::format("--listen {}: port {} would be needed, and the highest port is 65535",
                      address.ForPeople(), address.port + offset));
    }
    address.port = static_cast<uint16_t>(address.port + offset);
  } else if (offset != 0 && !address.path.empty()) {
    address.path += fmt::format(".{}", ChannelName(channel));
  }
  absl::StatusOr<Address> bound = loop_.Bind(channel, address);
  if (!bound.ok()) return bound.status();
  if (bound->tcp() && !addresses_.advertise_host.empty()) bound->host = addresses_.advertise_host;
  told_.emplace_back(channel, *bound);
  return bound->Endpoint();
}

LaneOptions Daemon::LanesHere() const {
  LaneOptions options;
  options.listen = addresses_.listen;
  options.advertise_host = addresses_.advertise_host;
  options.files_max = RaiseFileLimit();
  if (addresses_.listen.tcp() && addresses_.listen.port == 0) options.ports.first = 0;
  return options;
}

// The controller's alone is what --controller takes; the others' are a line for each socket.
std::string Daemon::AddressText() const {
  if (!told_.empty() && told_.front().first == Channel::kControl) {
    return told_.front().second.ForPeople() + "\n";
  }
  std::string text;
  for (const auto& [channel, address] : told_) {
    text += fmt::format("{} {}\n", ChannelName(channel), address.Endpoint());
  }
  return text;
}

absl::StatusOr<int> Daemon::Run(Node& node) {
  if (!flags_.address_file.empty()) {
    if (absl::Status written = ReplaceFile(flags_.address_file, AddressText()); !written.ok()) {
      return written;
    }
  }
  spdlog::info("event=started version={} state={} epoch={}", Version(), Quoted(state().path()),
               state().epoch());
  for (const auto& [channel, address] : told_) {
    spdlog::info("event=listening channel={} endpoint={}", ChannelName(channel),
                 address.Endpoint());
  }
  if (IsLocal(addresses_.listen) && addresses_.advertise_host.empty() &&
      DoorIn(flags_.state).empty()) {
    spdlog::info(
        "event=local_only text={}",
        Quoted("only processes on this machine can connect; to accept workers and commands "
               "from others, restart with --listen ADDRESS"));
  }
  WarnWithoutKey(flags_.common, addresses_.listen);
  HostHealth host(state().path(), flags_.durability == "full");
  host.read_loss = [this] { return state_->LossText(); };
  HealthReporter reporter(node, host);
  const int code = loop_.Run(reporter);
  const bool again = code == kBeginAgain;
  watchdog_ = std::make_unique<ExitWatchdog>(again ? kUnableExitCode : code);
  again ? spdlog::warn("event=begins_again") : spdlog::info("event=left code={}", code);
  return code;
}

std::function<void()> HangupOf(const CommonFlags& flags) {
  if (flags.log_file.empty()) return {};
  return [flags] {
    const absl::Status opened = ReopenLog(flags.log_file);
    if (!opened.ok()) Complain(flags, opened);
  };
}

int RunDaemon(CommandSpec& app, CommonFlags& flags, int argc, char** argv,
              const std::function<absl::StatusOr<int>()>& serve, const std::string& state) {
  PrepareLastWords(kUnableExitCode);
  IgnoreHangupWithoutTerminal();
  umask(077);  // a state directory that was copied or opened does not show its files to others
  BlockStopSignals();
  AddCommonFlags(app, flags);
  if (const std::optional<int> code = ParseCommandLine(app, argc, argv)) return *code;
  if (const absl::Status files = RequireFileLimit(kFileLimitMin); !files.ok())
    return Complain(flags, files);
  if (const absl::Status kernel = CheckKernel(); !kernel.ok()) return Complain(flags, kernel);
  if (const absl::Status log = OpenLog(flags.log_file); !log.ok()) {
    return Complain(flags, log);
  }
  StartLogging(flags);
  const absl::Status found = flags.joins ? FindClusterKey(app, flags, state) : absl::OkStatus();
  if (absl::IsCancelled(found)) return 0;
  if (!found.ok()) return Complain(flags, found);
  const FileDescriptor hold = HoldUsersFolderOf(flags.key_file);
  const absl::StatusOr<int> code = serve();
  if (code.ok() && *code == kBeginAgain) return BeginAgain(flags, argv);
  return code.ok() ? *code : Complain(flags, code.status());
}

}  // namespace fanmill
