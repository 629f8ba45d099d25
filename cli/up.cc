// fanmill up: starts what is missing of a cluster, on this machine and on other hosts.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/base/batch_options.h"
#include "cli/base/command.h"
#include "cli/base/stdout.h"
#include "cli/fleet_hosts.h"
#include "cli/fleet_slurm.h"
#include "cli/plan_text.h"
#include "lib/command/shell_quote.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/daemon/flags.h"
#include "lib/fleet/host_workers.h"
#include "lib/fleet/ports.h"
#include "lib/net/address.h"
#include "lib/net/keys.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

constexpr uint32_t kWorkersMax = 5000;
constexpr size_t kBatchesNamed = 10;
constexpr char kLoopback[] = "127.0.0.1";
constexpr char kUnknownAddress[] = "ADDRESS";  // in a dry run, which asks no host

struct UpOptions {
  std::string state;
  fleet::Plan plan;
  std::optional<uint32_t> workers;
  HostOptions hosts;
  SlurmOptions slurm;
  std::string address;
  std::optional<uint16_t> port;
  bool no_key = false;
  bool dry_run = false;
  bool json = false;
  std::string timeout = "30s";
};

// A new cluster gets a new key, because users of the last one may have copied the old key.
// Parts that join a running cluster use its key, and never none in its place.
absl::Status ChooseKey(const fleet::ClusterRecord& record, bool no_key, std::string& key_file) {
  const std::string file = record.KeyFile();
  std::error_code error;
  if (record.Running().empty()) {
    std::filesystem::remove(file, error);
    if (no_key) return absl::OkStatus();
    if (absl::Status made = MakeKeyFile(file); !made.ok()) return made;
  } else if (!std::filesystem::exists(file, error)) {
    if (no_key) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat("the running cluster has no key in ", file,
                     ". To go on without one: fanmill up --no-key. To get one: fanmill down, then "
                     "fanmill up"));
  }
  key_file = file;
  return absl::OkStatus();
}

// Returns the address of the running cluster, or an error if the options name another one.
absl::StatusOr<std::string> KeepListen(const UpOptions& options, const fleet::ClusterRecord& record,
                                       const Address& running) {
  absl::StatusOr<Address> wanted = Address{running.host, options.port.value_or(0), running.path};
  if (!options.plan.listen.empty()) wanted = ParseAddress(options.plan.listen, kControlPort);
  if (!wanted.ok()) return wanted.status();
  if (!options.address.empty()) {
    absl::StatusOr<std::string> host = ResolveHost(options.address);
    if (!host.ok()) return host;
    wanted->host = *host;
  }
  if (wanted->port == 0) wanted->port = running.port;
  if (IsWildcard(*wanted)) wanted->host = running.host;
  if (wanted->Endpoint() == running.Endpoint()) return record.address();
  return absl::InvalidArgumentError(
      absl::StrCat("the cluster is running at ", record.address(), ", not at ", wanted->ForPeople(),
                   ". To move it, stop it first: fanmill down", StateWords(record.state()),
                   ". For a second cluster, use another --state"));
}

// Returns where the controller listens. A cluster keeps its address until `fanmill down`.
absl::StatusOr<std::string> ChooseListen(const UpOptions& options,
                                         const fleet::ClusterRecord& record,
                                         const std::vector<fleet::Host>& hosts,
                                         const fleet::SshOptions& ssh) {
  const absl::StatusOr<Address> last = ParseAddress(record.address(), kControlPort);
  if (last.ok() && !record.Running().empty()) return KeepListen(options, record, *last);
  if (!options.plan.listen.empty()) return options.plan.listen;
  const bool gets_first_hosts = (!hosts.empty() && record.hosts().empty()) || options.slurm.slurm;
  if (last.ok() && options.address.empty() && !options.port.has_value() &&
      !(gets_first_hosts && IsLocal(*last))) {
    if (!last->tcp() || fleet::CanListen(last->host, last->port)) return record.address();
    Say(absl::StrCat("the cluster's last address, ", record.address(), ", is no longer available"));
  }
  absl::StatusOr<std::string> host = kLoopback;
  if (!options.address.empty()) {
    host = ResolveHost(options.address);
  } else if (!hosts.empty()) {
    host = fleet::AddressSeenBy(hosts, ssh, HooksOfCommand());
  } else if (options.slurm.slurm) {
    host = AddressSeenBySlurm();
  }
  if (!host.ok()) return host.status();
  if (options.port.has_value()) return Address{*host, *options.port, ""}.ForPeople();
  const absl::StatusOr<uint16_t> port = fleet::FreePort(*host);
  if (!port.ok()) return port.status();
  if (*port != kControlPort) {
    Say(absl::StrCat("port ", kControlPort, " is in use; this cluster uses ports ", *port, " to ",
                     *port + fleet::kPortsOfCluster - 1));
  }
  return Address{*host, *port, ""}.ForPeople();
}

// The controller would refuse such an address too, but suggest options that `fanmill up` lacks.
absl::Status CheckListen(const std::string& listen) {
  const absl::StatusOr<Address> address = ParseAddress(listen, kControlPort);
  if (!address.ok() || !IsWildcard(*address)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("workers cannot connect to ", address->host,
                   "; name one address of this machine. To list its addresses: ip address"));
}

// The hosts that were named, and those on record.
std::vector<fleet::Host> WithRecorded(std::vector<fleet::Host> hosts,
                                      const std::vector<fleet::Host>& on_record) {
  std::ranges::copy_if(on_record, std::back_inserter(hosts), [&hosts](const auto& recorded) {
    return std::ranges::find(hosts, recorded.name, &fleet::Host::name) == hosts.end();
  });
  return hosts;
}

// The hosts whose worker is not known to be ready. The others need no login.
std::vector<fleet::Host> WithoutWorker(std::vector<fleet::Host> hosts, client::Cluster& cluster) {
  const absl::StatusOr<client::ClusterStatus> status = cluster.Status();
  if (!status.ok()) return hosts;
  std::erase_if(hosts, [&status](const fleet::Host& host) {
    return std::ranges::any_of(status->members, [&host](const client::MemberStatus& member) {
      return member.name == host.name && member.ready && !member.gone;
    });
  });
  return hosts;
}

// Names the batches that an earlier shutdown left unfinished.
void SayContinued(client::Cluster& cluster) {
  const absl::StatusOr<client::ClusterStatus> status = cluster.Status();
  if (!status.ok()) return;
  // A worker is ready only after the ventilator has read its tasks, and counted them.
  const bool is_counted = std::ranges::any_of(
      status->members, [](const auto& member) { return member.role == "worker" && member.ready; });
  size_t count = 0;
  for (const client::BatchStatus& batch : status->batches) {
    const uint64_t ended = batch.ok + batch.failed + batch.cancelled;
    if (batch.ended || batch.phase == "draining" || ++count > kBatchesNamed) continue;
    const std::string left =
        is_counted ? absl::StrCat(" (tasks left: ", batch.tasks - ended, ")") : "";
    Say(absl::StrCat("batch ", batch.batch, " continues", left, "; to drop it: fanmill cancel ",
                     batch.batch));
  }
  if (count > kBatchesNamed) {
    Say(absl::StrCat("further batches that continue: ", count - kBatchesNamed));
  }
}

void SayHowToUse(const fleet::ClusterRecord& record, const fleet::Plan& plan,
                 const std::string& controller, bool has_hosts) {
  const std::string state = StateWords(record.state());
  const std::string found =
      state.empty()
          ? ""
          : absl::StrCat(" --controller ", controller,
                         plan.key_file.empty() ? "" : " --key " + ShellQuote(plan.key_file));
  // Tasks run in the directory of this command, which other hosts may lack.
  const std::string place = has_hosts || plan.allocates ? " --cwd /" : "";
  // Also those of an earlier `fanmill up`. Each host has had a line of its own.
  const auto here = std::ranges::count_if(
      record.Running(), [](const auto& process) { return process.name.starts_with("worker-"); });
  const std::string workers =
      here == 0 ? "" : absl::StrCat(" with ", CountText(here, "worker"), " here");
  Say(absl::StrCat("the cluster is running at ", controller, workers, "; its logs are in ",
                   record.LogFolder()));
  if (plan.allocates) {
    Say("workers run as Slurm jobs while tasks wait; to see them: fanmill status");
  }
  Say(absl::StrCat("to try it: seq 10 | fanmill submit --wait", found, place, " echo {}"));
  Say(absl::StrCat("to stop it: fanmill down", state));
}

int ShowPlan(const UpOptions& options, const std::vector<fleet::Host>& named) {
  const std::vector<fleet::Host> on_record = fleet::RecordedHosts(options.state);
  const std::vector<fleet::Host> hosts = WithRecorded(named, on_record);
  fleet::Plan plan = options.plan;
  if (!hosts.empty()) plan.workers = options.workers.value_or(0);
  if (!options.no_key) plan.key_file = options.state + "/cluster.key";
  const bool gets_first_hosts = (!hosts.empty() && on_record.empty()) || options.slurm.slurm;
  if (plan.listen.empty() && !gets_first_hosts && options.address.empty() &&
      !options.port.has_value()) {
    std::ifstream kept(options.state + "/address");
    std::getline(kept, plan.listen);
  }
  if (plan.listen.empty()) {
    const bool is_known = (hosts.empty() && !options.slurm.slurm) || !options.address.empty();
    const std::string host = !options.address.empty() ? options.address
                             : is_known               ? kLoopback
                                                      : kUnknownAddress;
    plan.listen = Address{host, options.port.value_or(kControlPort), ""}.ForPeople();
    if (!is_known) {
      Say(absl::StrCat(kUnknownAddress, " stands for the address of this machine that ",
                       hosts.empty() ? "a node of Slurm" : hosts.front().name, " sees"));
    }
  }
  const std::vector<PlannedPart> parts = PartsOf(plan, hosts);
  return PrintOut(options.json ? ToJson(parts) : ToText(parts));
}

int Up(UpOptions options) {
  const absl::StatusOr<std::optional<Duration>> timeout =
      DurationOption("--timeout", options.timeout);
  if (!timeout.ok()) return Complain(timeout.status());
  const Duration patience = timeout->value_or(kNever - Now());
  WatchSignals();
  const absl::StatusOr<std::vector<fleet::Host>> named = options.hosts.Read();
  if (!named.ok()) return Complain(named.status());
  const absl::StatusOr<std::optional<fleet::SlurmPlan>> slurm =
      options.slurm.Read(options.hosts.slots, options.hosts.worker);
  if (!slurm.ok()) return Complain(slurm.status());
  fleet::Plan& plan = options.plan;
  plan.state = options.state;
  plan.slots = options.hosts.slots;
  plan.worker = options.hosts.worker;
  plan.allocates = options.slurm.slurm || RecordedSlurm(options.state).has_value();
  plan.workers = options.workers.value_or(plan.allocates ? 0 : 1);
  if (options.dry_run) return ShowPlan(options, *named);

  absl::StatusOr<fleet::ClusterRecord> record = OpenRecord(options.state, patience);
  if (!record.ok()) return Complain(record.status());
  const absl::Status ended = fleet::AwaitShutdown(*record, HooksOfCommand(), patience);
  if (!ended.ok()) return Complain(ended);
  const std::vector<fleet::Host> hosts = WithRecorded(*named, record->hosts());
  const fleet::SshOptions ssh = options.hosts.Ssh(*record);
  if (!hosts.empty()) {
    plan.workers = options.workers.value_or(0);
    if (absl::Status usable = fleet::CheckSsh(ssh); !usable.ok()) return Complain(usable);
  }
  absl::StatusOr<std::string> listen = ChooseListen(options, *record, hosts, ssh);
  if (!listen.ok()) return Complain(listen.status());
  plan.listen = *std::move(listen);
  if (absl::Status usable = CheckListen(plan.listen); !usable.ok()) return Complain(usable);
  if (absl::Status key = ChooseKey(*record, options.no_key, plan.key_file); !key.ok()) {
    return Complain(key);
  }
  if (const std::optional<fleet::SlurmPlan>& jobs = *slurm; jobs.has_value()) {
    const absl::Status recorded = RecordSlurm(*record, *jobs, plan.listen);
    if (!recorded.ok()) return Complain(recorded);
  }
  fleet::Launch launch(*record, plan, HooksOfCommand());
  if (const absl::Status ready = launch.Run(patience); !ready.ok()) return Complain(ready);
  if (plan.key_file.empty()) {
    Say("the cluster has no key: every user of this machine can run commands on it as you");
  }
  SayContinued(launch.cluster());
  const std::vector<fleet::Host> missing = WithoutWorker(hosts, launch.cluster());
  int code = kExitOk;
  if (!missing.empty()) code = StartHosts(*record, ssh, missing, launch.cluster(), patience);
  SayHowToUse(*record, plan, launch.controller(), !hosts.empty());
  return code;
}

void AddPlaceOptions(CommandSpec& up, UpOptions& options) {
  auto* const listen =
      up.AddOption("--listen", options.plan.listen,
                   "address of the controller: HOST[:PORT]; port 0 takes a free port")
          ->Check(NotEmpty)
          ->ValueName("ADDRESS")
          ->Default("as --address and --port say");
  up.AddOption("--address", options.address, "address of this machine that the hosts connect to")
      ->Check(NotEmpty)
      ->Excludes(listen)
      ->ValueName("HOST")
      ->Default("the one that they see, or 127.0.0.1 without any");
  up.AddOption("--port", options.port,
               "port of the controller. A cluster at a multiple of 1000 uses that thousand alone")
      ->Range(0, UINT16_MAX)
      ->Excludes(listen)
      ->ValueName("N")
      ->Default("21000, or the next free thousand");
}

}  // namespace

void AddUp(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<UpOptions>();
  options->plan.listen.clear();
  CommandSpec* up = app.AddSubcommand(
      "up",
      "Start a cluster on this machine and other hosts.\n\n"
      "The command starts a controller, a ventilator and a sink here, and a worker on each HOST, "
      "over ssh. It returns when all of them are ready. They continue after you log out. All other "
      "commands then find the cluster without --controller and --key.\n\n"
      "A HOST needs a login without a password, and no installation. If a part of the cluster is "
      "missing, the same command starts it again; further hosts join the cluster. Unfinished "
      "batches continue.");
  up->option_group = kExecutionOptions;
  options->hosts.AddTo(*up);
  up->AddOption("-w,--workers", options->workers, "start N workers on this machine")
      ->Range(0, kWorkersMax)
      ->Default("1, or 0 with a HOST or --slurm")
      ->ValueName("N");
  options->slurm.AddTo(*up);
  up->AddOption("--slots", options->hosts.slots, "run N tasks at once on each worker")
      ->Range(1, kSlotsPerWorkerMax)
      ->Default("one per CPU")
      ->ValueName("N");
  up->AddFlag("--dry-run", options->dry_run, "show the commands, and start nothing");
  up->AddFlag("--json", options->json, "with --dry-run: as JSON")
      ->Needs(up->FindOption("--dry-run"));
  up->option_group = kTimeOptions;
  up->AddOption("--timeout", options->timeout,
                "give up on a login or a process that takes longer to get ready")
      ->Check(NotEmpty)
      ->ShowDefault()
      ->ValueName("DURATION");
  up->option_group = kClusterOptions;
  AddPlaceOptions(*up, *options);
  up->AddFlag("--no-key", options->no_key,
              "use no key; every user of this machine can then run commands as you")
      ->Excludes(up->FindOption("HOST"))
      ->Excludes(up->FindOption("--slurm"))
      ->Excludes(up->FindOption("--hosts"));
  up->option_group = kGeneralOptions;
  AddStateOption(*up, options->state);
  OneOf(up->AddOption("--durability", options->plan.durability,
                      "full: acknowledged data survives a crash of the machine; os: only a crash "
                      "of a process, which is faster on a slow disk"),
        {"full", "os"})
      ->ShowDefault();
  up->footer =
      "  fanmill up --workers 2 --slots 4\n"
      "  fanmill up node1 alice@node2\n"
      "  fanmill up --hosts hosts.txt           # lines such as: node3 slots=8\n"
      "  fanmill up --slurm --time 4h --max-workers 20 -- --partition=p1\n"
      "  seq 100 | fanmill submit --wait --cwd / echo task {}\n"
      "  fanmill down\n\n"
      "Exit codes: 0 all workers are ready, 2 wrong usage, 5 no cluster is running, 6 the cluster "
      "is running, but hosts are missing, 128+N ended by signal N.";
  up->run = [&line, options] {
    options->slurm.sbatch = line.command;
    return Up(*options);
  };
}

}  // namespace fanmill::cli
