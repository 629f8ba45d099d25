#include "fleet/hosts/fleet_hosts.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/input/line_reader.h"
#include "fleet/hosts/host_list.h"
#include "fleet/record/cluster_settings.h"
#include "fleet/record/door_record.h"
#include "fleet/record/record_file.h"
#include "fleet/record/record_machine.h"
#include "lib/command/shell_quote.h"
#include "lib/core/gpu_names.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/flags/checks.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr char kSshDirectoryFile[] = "/ssh_directory";
constexpr uint32_t kFanoutMax = 256;
constexpr Duration kReadSlice = Millis(200);  // how soon an interrupt is noticed
constexpr Duration kRecordRetry = Millis(20);

absl::Status ReadHostFile(const std::string& file, std::vector<fleet::Host>& hosts) {
  const bool is_stdin = file == "-";
  const FileDescriptor opened(is_stdin ? -1 : open(file.c_str(), O_RDONLY | O_CLOEXEC));
  const std::string name = is_stdin ? "stdin" : Printable(file, kTypedBytesShown);
  if (!is_stdin && opened.get() < 0) {
    return absl::InvalidArgumentError(absl::StrCat("cannot read ", name, ": ", ErrorText(errno)));
  }
  LineReader reader(is_stdin ? STDIN_FILENO : opened.get(), name);
  const size_t before = hosts.size();
  std::string_view line;
  while (true) {
    const absl::StatusOr<Got> got = reader.Next(kReadSlice, line);
    if (!got.ok()) return got.status();
    if (SignalSeen() != 0) return absl::CancelledError("interrupted");
    if (*got == Got::kNothingYet) continue;
    if (*got == Got::kEnd) break;
    if (const absl::Status added = fleet::AppendHostList(line, hosts); !added.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat(reader.Where(), ": ", std::string(added.message())));
    }
  }
  if (hosts.size() > before) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(name, " lists no hosts"));
}

void AddWorkerSettings(CommandSpec& app, fleet::WorkerSettings& worker) {
  app.AddOption("--setup", worker.setup,
                "run these commands in a login shell before each worker starts, for example "
                "'module load x; . env/bin/activate'")
      ->Check(NotEmpty)
      ->Check(fleet::CheckHostSetting)
      ->ValueName("COMMANDS");
  for (const fleet::WorkerOption& each : fleet::kWorkerOptions) {
    const auto takes = each.is_repeatable ? Option::Takes::kManyValues : Option::Takes::kOneValue;
    Option* const option = app.Add(each.name, takes, each.help);
    option->Check(NotEmpty)->Check(fleet::CheckHostSetting)->ValueName(each.value_name);
    if (option->Name() == "--spool-bytes") option->Check(Bytes(1, uint64_t{1} << 40));
    if (option->Name() == "--cache-size") option->Check(Bytes(1, kMemoryBytesMax));
    option->store = [&worker, name = each.name](const Option::Values& values) {
      for (const std::string& value : values) worker.options.push_back({name, value});
    };
  }
}

void AddRouteOptions(CommandSpec& app, HostOptions& options) {
  Option* const via =
      app.AddOption(
             "--via", options.gateway,
             "log in to the hosts through GATEWAY, and start a relay there for their "
             "workers. GATEWAY gets the cluster's key. A cluster with a door uses tunnels instead")
          ->Check(NotEmpty)
          ->Check(
              [](std::string& name) { return std::string(fleet::CheckGateway(name).message()); })
          ->ValueName("GATEWAY");
  app.AddFlag("--tunnel", options.tunnel,
              "connect the workers through ssh, for hosts that cannot connect to this machine")
      ->Excludes(via);
}

// Returns the settings for the hosts that have none of their own.
fleet::Host DefaultsOf(const HostOptions& options) {
  fleet::Host host{"", options.slots, options.worker, options.dir};
  const auto is_given = [&options](const char* name) {
    const Option* const option =
        options.command == nullptr ? nullptr : options.command->FindOption(name);
    return option != nullptr && option->is_given;
  };
  if (is_given("--address") || is_given("--listen")) host.route = {fleet::Route::kDirect};
  if (options.tunnel) host.route = {fleet::Route::kTunnel};
  if (!options.gateway.empty()) host.route = {fleet::Route::kGateway, 0, options.gateway};
  return host;
}

}  // namespace

void HostOptions::AddTo(CommandSpec& app) {
  command = &app;
  app.AddOption("HOST", words,
                absl::StrCat("other machines that run a worker, as ssh names them. Also a,b and "
                             "node[01-16], up to ",
                             fleet::kListedHostsMax, " hosts; node1:4 and 4/node1 get 4 slots"))
      ->ValueName("");
  app.AddOption("--hosts", file,
                "read further hosts from FILE (-: stdin): HOST [slots=N] on each line, also with "
                "settings such as setup='...'; # begins a comment")
      ->Check(NotEmpty)
      ->ValueName("FILE");
  app.AddOption("--ssh", ssh, "ssh command, for example 'ssh -F my_config'")
      ->Check(NotEmpty)
      ->Default("the last one of this cluster, or ssh")
      ->ValueName("COMMAND");
  app.AddOption("--fanout", fanout, "log in to N hosts at once")
      ->Range(1, kFanoutMax)
      ->ShowDefault()
      ->ValueName("N");
  app.AddOption("--host-dir", dir,
                "keep the worker program, the key and the log below this directory of each host")
      ->Check(NotEmpty)
      ->Check(fleet::CheckHostSetting)
      ->Default("~/.cache")
      ->ValueName("DIR");
  AddRouteOptions(app, *this);
  AddWorkerSettings(app, worker);
}

absl::StatusOr<std::vector<fleet::Host>> HostOptions::Read() const {
  if (const std::string error = worker.CheckValues(); !error.empty()) {
    return absl::InvalidArgumentError(error);
  }
  std::vector<fleet::Host> hosts;
  for (const std::string& word : words) {
    if (fleet::SplitHostLine(word).first.empty()) {
      return absl::InvalidArgumentError("a HOST is empty; is a shell variable unset?");
    }
    if (absl::Status added = fleet::AppendHostList(word, hosts); !added.ok()) return added;
  }
  if (!file.empty()) {
    if (absl::Status read = ReadHostFile(file, hosts); !read.ok()) return read;
  }
  if (hosts.empty() && (tunnel || !gateway.empty() || !dir.empty())) {
    return absl::InvalidArgumentError(
        "--host-dir, --via and --tunnel apply to the hosts of this command; name a HOST");
  }
  std::set<std::string> warnings;
  const auto check_offers = [&warnings](const fleet::WorkerSettings& settings) {
    for (const std::string& offer : settings.ValuesOf("--offer")) {
      const std::string warning = GpuOfferWarning(offer);
      if (!warning.empty() && warnings.insert(warning).second) Say(warning);
    }
  };
  check_offers(worker);
  const fleet::Host defaults = DefaultsOf(*this);
  for (fleet::Host& host : hosts) {
    // The tags of a line add to those of the command.
    for (const std::string& tags : worker.ValuesOf("--tag")) {
      host.worker.options.push_back({"--tag", tags});
    }
    host = host.WithDefaults(defaults);
    check_offers(host.worker);
  }
  return hosts;
}

fleet::SshOptions HostOptions::Ssh(const fleet::ClusterRecord& record) const {
  fleet::SshOptions options = SshOf(record.state(), ssh);
  options.fanout = fanout;
  return options;
}

fleet::SshOptions SshOf(const std::string& state, const std::string& typed) {
  fleet::SshOptions options;
  std::error_code error;
  options.state = std::filesystem::absolute(state, error).string();
  if (!typed.empty()) {
    options.command = typed;
    options.directory = std::filesystem::current_path(error).string();
  } else if (const std::string line = fleet::RecordedSsh(state); !line.empty()) {
    options.command = line;
    options.directory = fleet::RecordText(state + kSshDirectoryFile);
  }
  return options;
}

absl::Status RecordSsh(fleet::ClusterRecord& record, const fleet::SshOptions& ssh) {
  absl::Status recorded = ReplaceFile(record.state() + kSshDirectoryFile, ssh.directory, false);
  recorded.Update(record.SetSsh(ssh.command));
  return recorded;
}

absl::Status CheckSeenAsLocal(const Address& controller, const absl::StatusOr<std::string>& seen,
                              const char* advice) {
  if (!seen.ok() || (controller.tcp() && IsLocal(Address{*seen, 0, ""}))) return seen.status();
  return absl::FailedPreconditionError(
      absl::StrCat("the cluster at ", controller.ForPeople(),
                   " accepts only workers on this machine. To use ", advice));
}

void AddStateOption(CommandSpec& app, std::string& state) {
  state = UsualState();
  auto* option = AddStateDirectory(app, state, "directory of the cluster");
  if (state.empty()) option->Required();
}

std::string StateWords(const std::string& state) {
  return state == OwnState() ? "" : " --state " + ShellQuote(state);
}

absl::StatusOr<fleet::ClusterRecord> OpenRecord(const std::string& state, Duration patience,
                                                const std::function<void()>& on_wait) {
  const Instant deadline = After(Now(), patience);
  bool is_first = true;
  absl::StatusOr<fleet::ClusterRecord> record = fleet::ClusterRecord::Open(state, [&] {
    if (std::exchange(is_first, false)) {
      Say("waiting for another fanmill up, add or down to end");
      if (on_wait) on_wait();
    }
    WaitFor(kRecordRetry);
    return SignalSeen() == 0 && Now() < deadline;
  });
  if (SignalSeen() != 0) return absl::CancelledError("interrupted");
  if (!record.ok()) return record;
  if (absl::Status original = fleet::CheckNoCopy(*record); !original.ok()) return original;
  return record;
}

bool HasJoined(const std::string& state) {
  return access(absl::StrCat(state, "/", kTicketFile).c_str(), F_OK) == 0;
}

absl::Status CheckNotOnlyJoined(const fleet::ClusterRecord& record, const char* command) {
  const std::string& state = record.state();
  if (!HasJoined(state) || fleet::StateOfCluster(state) != fleet::ClusterState::kNone ||
      !record.reached_hosts().empty() || fleet::RecordedJobs(state).has_value()) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "you have joined this cluster with a ticket, and only its administrator can run fanmill ",
      command, ". To stop using the cluster: fanmill leave"));
}

std::map<std::string, uint64_t> ConnectedWorkers(const std::string& state,
                                                 const client::Members& members) {
  const std::set<std::string> tickets = fleet::ValidTickets(state);
  std::map<std::string, uint64_t> pids;
  for (const pb::Member& member : members) {
    if (member.role() != pb::WORKER || member.gone()) continue;
    const bool is_connected =
        member.ticket().empty()
            ? member.ready()
            : tickets.contains(member.ticket()) && (member.ready() || member.running() > 0);
    if (is_connected) pids[member.name()] = member.pid();
  }
  return pids;
}

fleet::LaunchHooks HooksOfCommand() {
  return {[] { return SignalSeen() != 0; }, Say};
}

}  // namespace fanmill::cli
