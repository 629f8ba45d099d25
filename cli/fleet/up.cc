// fanmill up: starts what is missing of a cluster, on this machine and on other hosts.
#include <algorithm>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_options.h"
#include "cli/fleet/up_access.h"
#include "cli/fleet/up_address.h"
#include "cli/fleet/up_environment.h"
#include "cli/fleet/up_notices.h"
#include "fleet/fleet_view.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/jobs/fleet_jobs.h"
#include "fleet/jobs/job_options.h"
#include "fleet/journal_place.h"
#include "fleet/record/door_record.h"
#include "fleet/record/record_machine.h"
#include "fleet/record/restored_address.h"
#include "fleet/remote_env.h"
#include "fleet/supervisor/supervisor_record.h"
#include "fleet/up_plan.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/sink_limits.h"
#include "lib/daemon/flags.h"
#include "lib/net/lanes.h"
#include "lib/os/clock.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr uint32_t kWorkersMax = 5000;

struct UpOptions {
  std::string state;
  fleet::ClusterSettings settings;
  HostOptions hosts;
  JobOptions jobs;
  std::string remote_env;
  bool fresh = false;
  bool accepts_loss = false;
  bool restart = false;
  bool no_restart = false;
  KeyOptions keys;
  bool dry_run = false;
  bool json = false;
  std::string timeout = "60s";
};

struct Requests {
  fleet::ClusterState state = fleet::ClusterState::kNone;
  bool is_fresh = false;
  fleet::Request remembered;
  fleet::Request typed;
  fleet::Request kept = {};  // the part of `remembered` that applies
  fleet::Request all = {};   // `typed` and `kept` together
};

absl::StatusOr<fleet::Request> TypedRequest(const UpOptions& options) {
  absl::StatusOr<std::vector<fleet::Host>> hosts = options.hosts.Read();
  if (!hosts.ok()) return hosts.status();
  absl::StatusOr<std::optional<fleet::JobPlan>> jobs =
      options.jobs.Read(options.hosts.slots, options.hosts.worker);
  if (!jobs.ok()) return jobs.status();
  fleet::Request typed{options.settings, *std::move(hosts), *std::move(jobs)};
  if (options.restart || options.no_restart) typed.settings.restarts = options.restart;
  if (!typed.IsRemote() || typed.settings.workers.has_value()) {
    typed.settings.slots = options.hosts.slots;
    typed.settings.worker = options.hosts.worker;
  }
  return typed;
}

// Several jobs may share a node, so only the scheduler can give out its memory and its items.
absl::Status KeepOfferFromJobs(fleet::Request& request) {
  if (!request.jobs.has_value()) return absl::OkStatus();
  fleet::WorkerSettings& worker = request.jobs->worker;
  const fleet::WorkerSettings typed =
      std::exchange(worker, worker.Without({"--offer", "--memory"}));
  if (typed == worker || !request.hosts.empty() || request.settings.workers > 0u) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError("--offer and --memory do not apply to " +
                                    request.jobs->kind.Title() +
                                    " jobs, which request the memory and the GPUs that "
                                    "their tasks need; pass --memory or --need to fanmill submit");
}

absl::StatusOr<Requests> WithRemembered(const UpOptions& options, fleet::Request typed) {
  Requests requests{fleet::StateOfCluster(options.state), options.fresh,
                    RememberedRequest(options.state), std::move(typed)};
  if (options.fresh && requests.state != fleet::ClusterState::kNone && !IsRestored(options.state)) {
    return absl::FailedPreconditionError(
        absl::StrCat("--fresh starts a new cluster; end this one first: fanmill down",
                     StateWords(options.state), ". Its batches continue afterwards"));
  }
  if (!options.fresh) {
    requests.kept = fleet::StillApplying(requests.remembered, requests.typed, requests.state);
    // Tickets without a door contain the cluster's address.
    if (requests.typed.settings.place.empty() && requests.typed.settings.door.empty() &&
        !fleet::ValidTickets(options.state).empty()) {
      requests.kept.settings.place = requests.remembered.settings.place;
    }
  }
  requests.all = fleet::Combined(requests.kept, requests.typed);
  for (fleet::Host& host : requests.all.hosts) {
    const fleet::Host* const known = fleet::FindHost(requests.remembered.hosts, host.name);
    if (known != nullptr && !options.fresh) host = host.WithDefaults(*known);
  }
  if (absl::Status kept = KeepOfferFromJobs(requests.all); !kept.ok()) return kept;
  if (options.keys.no_key && !requests.all.settings.door.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("this cluster has a door, which needs a key; drop --no-key. To start without "
                     "the door: fanmill up --no-key --fresh",
                     StateWords(options.state)));
  }
  if (options.keys.no_key && requests.all.IsRemote()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "this cluster has hosts or jobs, which need a key; drop --no-key. To start without "
        "them: fanmill up --no-key --fresh",
        StateWords(options.state)));
  }
  return requests;
}

fleet::Plan PlanOf(const UpOptions& options, const fleet::Request& request) {
  fleet::Plan plan;
  fleet::Apply(request.settings, plan);
  plan.state = options.state;
  if (request.jobs.has_value()) plan.scheduler = request.jobs->kind;
  return plan;
}

// Jobs of a cluster that has moved would hold their nodes, and look for it at its old address.
// Behind a door, they follow its name.
absl::Status PrepareJobs(const fleet::ClusterRecord& record, const Requests& requests,
                         const absl::Status& checked, const std::string& listen) {
  if (!requests.all.jobs.has_value()) return absl::OkStatus();
  const bool has_moved = requests.remembered.settings.door.empty() && !record.address().empty() &&
                         record.address() != listen;
  if (has_moved) {
    if (absl::Status ended = EndJobs(record); !ended.ok()) return ended;
  }
  absl::Status recorded = checked.ok() ? RecordJobs(record, *requests.all.jobs, listen) : checked;
  const bool is_unchanged = requests.state != fleet::ClusterState::kNone && !has_moved &&
                            !requests.typed.jobs.has_value();
  if (recorded.ok() || !is_unchanged) return recorded;
  Complain(recorded);  // the servers are needed also while the scheduler is down
  return absl::OkStatus();
}

// A new ventilator inherits this command's limit. The cluster can run without some of its hosts.
absl::Status CheckRoomForWorkers(const fleet::ClusterRecord& record, const fleet::Plan& plan,
                                 size_t hosts) {
  if (fleet::IsRunning(record.processes(), "ventilator")) return absl::OkStatus();
  const bool has_twins = !fleet::ValidTickets(record.state()).empty();
  absl::Status local = CheckFileLimitForLanes(std::max<uint64_t>(plan.workers, 1), has_twins);
  const absl::Status all =
      CheckFileLimitForLanes(plan.workers + hosts, has_twins || (hosts > 0 && !plan.door.empty()));
  if (local.ok() && !all.ok()) Complain(all);
  return local;
}

// Completes `plan`, and makes the files that its parts need.
absl::Status Prepare(const UpOptions& options, const fleet::ClusterRecord& record,
                     const fleet::SshOptions& ssh, Duration patience, Requests& requests,
                     fleet::Plan& plan) {
  if (!requests.all.hosts.empty()) {
    if (absl::Status usable = fleet::CheckSsh(ssh); !usable.ok()) return usable;
  }
  if (absl::Status fits = CheckRoomForWorkers(record, plan, requests.all.hosts.size()); !fits.ok())
    return fits;
  if (absl::Status usable = CheckDoor(record, plan.door); !usable.ok()) return usable;
  absl::Status checked;
  if (requests.all.jobs.has_value()) checked = CheckScheduler(record, *requests.all.jobs);
  const bool is_new =
      requests.typed.jobs.has_value() || requests.state == fleet::ClusterState::kNone;
  if (!checked.ok() && (is_new || absl::IsCancelled(checked))) return checked;
  absl::StatusOr<std::string> listen =
      ChooseListen(record, requests.all, requests.typed, ssh, patience);
  if (!listen.ok()) return listen.status();
  plan.listen = *std::move(listen);
  absl::Status status = PlaceJournals(record, requests.remembered.settings.journal_machine,
                                      requests.all.settings, plan);
  if (!status.ok()) return status;
  absl::StatusOr<std::string> key_file = ChooseKey(record, options.keys, options.fresh, plan.door);
  if (!key_file.ok()) return key_file.status();
  plan.key_file = *std::move(key_file);
  status = PrepareDoor(record, requests.all);
  if (status.ok()) status = PrepareJobs(record, requests, checked, plan.listen);
  if (status.ok() && (options.fresh || !options.remote_env.empty())) {
    if (plan.key_file.empty() && !record.Running().empty() &&
        RecordedRemoteEnv(options.state).empty()) {
      Say("with --no-key, running workers do not get a first --remote-env; restart them with "
          "fanmill down and fanmill up --no-key");
    }
    status = RecordRemoteEnv(options.state, options.remote_env);
  }
  return status;
}

// StartHosts and RecordJobs put the new hosts and jobs on record.
absl::Status Remember(fleet::ClusterRecord& record, const Requests& requests) {
  absl::Status status = RecordSettings(record, requests.all.settings);
  for (const fleet::Host& host : requests.remembered.hosts) {
    if (!requests.is_fresh && fleet::FindHost(requests.all.hosts, host.name) != nullptr) continue;
    status.Update(record.DropHost(host.name));
  }
  if (requests.remembered.jobs.has_value() && !requests.all.jobs.has_value()) ForgetJobs(record);
  return status;
}

// Returns the hosts without a ready worker, and those with new settings. The others need no login.
std::vector<fleet::Host> HostsToVisit(const fleet::ClusterRecord& record, const Requests& requests,
                                      const fleet::Members& members) {
  const std::map<std::string, uint64_t> connected = ConnectedWorkers(record.state(), members);
  std::vector<fleet::Host> hosts = requests.all.hosts;
  std::erase_if(hosts, [&](const fleet::Host& host) {
    const fleet::Host* const known = fleet::FindHost(requests.remembered.hosts, host.name);
    // After a restore, only the visit puts the host on record for `fanmill down`.
    if (fleet::FindHost(record.reached_hosts(), host.name) == nullptr) return false;
    return connected.contains(host.name) && known != nullptr && host.HasSameWorker(*known);
  });
  return hosts;
}

// The new supervisor has the environment of this command, such as its ssh agent, and no pauses.
absl::Status ReplaceSupervisor(const fleet::ClusterRecord& record, bool restarts) {
  fleet::StopSupervisor(record);
  fleet::AdoptGpusOfWorker(record);
  absl::Status status = fleet::RecordLeft(record.state(), {});
  if (restarts) status.Update(fleet::StartSupervisor(record));
  return status;
}

int ShowPlan(const UpOptions& options, const fleet::Request& typed) {
  const absl::StatusOr<Requests> requests = WithRemembered(options, typed);
  if (!requests.ok()) return Complain(requests.status());
  fleet::Plan plan = PlanOf(options, requests->all);
  if (!options.keys.no_key) plan.key_file = options.state + "/cluster.key";
  const std::string id = fleet::RecordedId(options.state);
  plan.journals = fleet::LocalJournals(options.state, id.empty() ? "CLUSTER" : id);
  plan.listen = PlannedListen(options.state, requests->all, typed);
  return PrintOut(PlanText(plan, requests->all.hosts, options.json));
}

int StartCluster(const UpOptions& options, fleet::ClusterRecord& record, Requests& requests,
                 Duration patience) {
  const fleet::SshOptions ssh = options.hosts.Ssh(record);
  fleet::Plan plan = PlanOf(options, requests.all);
  const absl::Status prepared = Prepare(options, record, ssh, patience, requests, plan);
  if (!prepared.ok()) return Complain(prepared);
  const std::vector<fleet::RecordedProcess> earlier = record.Running();
  std::erase_if(requests.all.settings.drained, [&earlier](const std::string& name) {
    return std::ranges::count(earlier, name, &fleet::RecordedProcess::name) == 0;
  });
  fleet::ClusterSettings& settings = requests.all.settings;
  if (plan.workers == 0 && !plan.scheduler.has_value() && earlier.empty())
    settings.variables.clear();
  if (std::error_code error; !requests.typed.settings.worker.setup.empty())
    settings.directory = std::filesystem::current_path(error).string();  // for a later worker
  fleet::LaunchHooks hooks = HooksOfCommand();
  hooks.environment = [&](const pb::CommandReply& status) {
    return ChooseEnvironment(requests.state, status, requests.typed, settings);
  };
  fleet::Launch launch(record, plan, std::move(hooks));
  if (const absl::Status ready = launch.Run(patience); !ready.ok()) return Complain(ready);
  const pb::CommandReply status = launch.cluster().Status().value_or(pb::CommandReply());
  SayUnusedGpus(record.state(), status, settings);
  settings.last_start = fleet::LastStart::Here(launch.controller());
  absl::Status recorded = Remember(record, requests);
  if (!options.hosts.ssh.empty()) recorded.Update(RecordSsh(record, ssh));
  if (!options.fresh) SayForgotten(requests.remembered, requests.all);
  SayUnapplied(record.state(), requests.remembered.settings, requests.typed.settings, earlier,
               status);
  PrintLosses(record.state());
  SayContinued(status);
  const std::vector<fleet::Host> hosts = HostsToVisit(record, requests, status.members());
  int code = kExitOk;
  if (!hosts.empty()) code = StartHosts(record, ssh, hosts, launch.cluster(), patience);
  code = std::max(code, RenewRemoteEnv(record, ssh, hosts));
  recorded.Update(ReplaceSupervisor(record, requests.all.settings.restarts.value_or(true)));
  SayDoor(record, requests.all, status.members());
  SayHowToUse(record, plan, launch.controller(), requests.all);
  return recorded.ok() ? code : std::max(code, Complain(recorded));
}

int Up(const UpOptions& options) {
  const absl::StatusOr<Duration> patience = DurationOption("--timeout", options.timeout);
  if (!patience.ok()) return Complain(patience.status());
  WatchSignals();
  const absl::StatusOr<fleet::Request> typed = TypedRequest(options);
  if (!typed.ok()) return Complain(typed.status());
  if (options.dry_run) return ShowPlan(options, *typed);

  absl::StatusOr<fleet::ClusterRecord> record = OpenRecord(options.state, *patience);
  if (!record.ok()) return Complain(record.status());
  const fleet::RestoredAddress restored(*record);
  const absl::Status adopted = options.fresh ? absl::OkStatus() : restored.Adopt();
  if (!adopted.ok()) return Complain(adopted);
  if (const std::optional<Problem> gone = fleet::AddressProblem(options.state)) {
    return Complain(
        absl::FailedPreconditionError(absl::StrCat(gone->text, ". To fix: ", gone->advice)));
  }
  const absl::Status ended = fleet::AwaitShutdown(*record, HooksOfCommand(), *patience);
  if (!ended.ok()) return Complain(ended);
  if (absl::Status own = fleet::CheckNotStartedByHand(*record); !own.ok()) return Complain(own);
  if (fleet::HasShutDown(options.state)) {
    fleet::StopSupervisor(*record);
    fleet::StopPart(record->processes(), fleet::kDoorPart);
  }
  if (absl::Status whole = CheckJournals(*record, options.accepts_loss); !whole.ok())
    return Complain(whole);
  absl::StatusOr<Requests> requests = WithRemembered(options, *typed);
  if (!requests.ok()) return Complain(requests.status());
  if (absl::Status own = fleet::ClaimMachine(options.state); !own.ok()) return Complain(own);
  if (requests->state != fleet::ClusterState::kRunning) {
    SayRemembered(options.state, requests->kept, requests->all);
  }
  const int code = StartCluster(options, *record, *requests, *patience);
  if (requests->state == fleet::ClusterState::kNone && record->Running().empty()) record->Clear();
  return code;
}

void AddSinkOptions(CommandSpec& up, fleet::ClusterSettings& settings) {
  up.AddOption("--keep", settings.keep,
               "keep the results of only the newest N ended batches; 'all' ends the limit")
      ->Check([](std::string& text) {
        if (text == fleet::kNoSinkLimit || ReadNumber(text, 1, kSinkBatchesMax))
          return std::string();
        return absl::StrCat("'", Printable(text, kTypedBytesShown), "' is not a number from 1 to ",
                            kSinkBatchesMax, ", or 'all'");
      })
      ->ValueName("N")
      ->Default(fleet::kNoSinkLimit);
  up.AddOption("--disk", settings.disk,
               "disk space for results, such as 200G. When it is used up, the sink deletes the "
               "results that were read, and then tasks wait; 'all' ends the limit")
      ->Check([](std::string text) {  // The copy keeps the unit in the settings.
        return text == fleet::kNoSinkLimit ? "" : Bytes(kSinkDiskMin, kSinkDiskMax)(text);
      })
      ->ValueName("SIZE")
      ->Default(fleet::kNoSinkLimit);
}

void AddPlaceOptions(CommandSpec& up, UpOptions& options) {
  auto* const listen =
      up.AddOption("--listen", options.settings.place.listen,
                   "address of the controller: HOST[:PORT]; port 0 takes a free port")
          ->Check(NotEmpty)
          ->ValueName("ADDRESS")
          ->Default("as --address and --port say");
  up.AddOption("--address", options.settings.place.address,
               "address of this machine that the hosts connect to")
      ->Check(NotEmpty)
      ->Excludes(listen)
      ->ValueName("HOST")
      ->Default("the one that they see, or 127.0.0.1 without any");
  up.AddOption("--port", options.settings.place.port,
               "port of the controller. A cluster at a multiple of 1000 uses that thousand alone")
      ->Range(0, UINT16_MAX)
      ->Excludes(listen)
      ->ValueName("N")
      ->Default("21000, or the next free thousand");
}

}  // namespace

void AddUp(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<UpOptions>();
  CommandSpec* up = app.AddSubcommand(
      "up",
      "Start a cluster on this machine and other hosts.\n\n"
      "The command starts a controller, a ventilator and a sink here, and a worker on each HOST, "
      "over ssh. It returns when all of them are ready. They continue after you log out. All other "
      "commands then find the cluster without --controller and --key.\n\n"
      "A HOST needs a login without a password, and no installation. Parts that die and hosts that "
      "fail start again by themselves. If you repeat the command, it starts what is missing, and "
      "further hosts join the cluster. Unfinished batches continue.\n\n"
      "The command remembers its hosts and options, also after fanmill down. For a new cluster, a "
      "HOST or a scheduler replaces the earlier hosts and jobs.");
  up->option_group = kExecutionOptions;
  options->hosts.AddTo(*up);
  AddRemoteEnvOption(*up, options->remote_env);
  up->AddOption("-w,--workers", options->settings.workers, "start N workers on this machine")
      ->Range(0, kWorkersMax)
      ->Default("1, or 0 with a HOST or a scheduler")
      ->ValueName("N");
  options->jobs.AddTo(*up);
  up->AddOption("--slots", options->hosts.slots, "run N tasks at once on each worker")
      ->Range(1, kSlotsPerWorkerMax)
      ->Default("one per CPU")
      ->ValueName("N");
  up->AddFlag("--fresh", options->fresh, "forget the hosts and options of the last cluster");
  up->AddFlag("--dry-run", options->dry_run, "show the commands, and start nothing");
  up->AddFlag("--json", options->json, "with --dry-run: as JSON")
      ->Needs(up->FindOption("--dry-run"));
  up->option_group = kOutputOptions;
  AddSinkOptions(*up, options->settings);
  up->option_group = kFailureOptions;
  Option* const no_restart =
      up->AddFlag("--no-restart", options->no_restart,
                  "do not restart parts that die, or bring back hosts that fail");
  up->AddFlag("--restart", options->restart, "undo an earlier --no-restart")->Excludes(no_restart);
  up->AddFlag("--accept-loss", options->accepts_loss,
              "start even if stored batches or results were deleted or replaced");
  AddTimeout(*up, options->timeout,
             "give up on the network, a login or a process that takes longer to get ready")
      ->ShowDefault();
  up->option_group = kClusterOptions;
  AddPlaceOptions(*up, *options);
  AddAccessOptions(*up, options->keys, options->settings.door);
  up->option_group = kGeneralOptions;
  AddStateOption(*up, options->state);
  OneOf(up->AddOption("--durability", options->settings.durability,
                      "full: acknowledged data survives a crash of the machine; os: only a crash "
                      "of a process, which is faster on a slow disk"),
        {"full", "os"})
      ->Default("full");
  up->footer =
      "  fanmill up --workers 2 --slots 4\n"
      "  fanmill up node1 alice@node2\n"
      "  fanmill up --hosts hosts.txt           # lines such as: node3 slots=8\n"
      "  fanmill up gpu1 gpu2 --offer gpu=auto --tag ssd\n"
      "  fanmill up --door mill.example:7000 node1 node2   # one open port\n"
      "  fanmill up --slurm --time 4h --max-workers 20 -- --partition=p1\n"
      "  fanmill up --scheduler kubernetes -- image=REGISTRY/fanmill:1\n"
      "  seq 100 | fanmill submit --wait --cwd / echo task {}\n"
      "  fanmill down\n\n"
      "Exit codes: 0 all workers are ready, 2 wrong usage, 5 no cluster is running, 6 the cluster "
      "is running, but hosts are missing, 128+N ended by signal N.";
  up->run = [&line, options] {
    options->jobs.passed_on = line.command;
    return Up(*options);
  };
}

}  // namespace fanmill::cli
