// fanmill doctor: checks the way from this machine to the cluster and back.
#include <fcntl.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/jobs/jobs_view.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/net/loop.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"
#include "monitor/doctor/bundle.h"
#include "monitor/doctor/checks.h"
#include "monitor/doctor/confinement_checks.h"
#include "monitor/doctor/entrance.h"
#include "monitor/doctor/examination.h"
#include "monitor/doctor/fleet_checks.h"
#include "monitor/doctor/team_checks.h"

namespace fanmill::cli {
namespace {

// A knock follows a whole timeout without a message, and only has to find the reason.
constexpr Duration kKnockPatience = Seconds(2);
// `fanmill allocate` needs 5 s to see a new batch, and 5 s more to see the state of its job.
constexpr Duration kJobReportPatience = Seconds(13);
constexpr Duration kJobReportEvery = Millis(500);
// A look at a host needs a dozen round trips, and tests its connection to the controller.
constexpr Duration kLookPatience = Seconds(20);

struct DoctorOptions {
  std::string worker;
  Duration timeout = Seconds(5);
  bool json = false;
  std::string bundle;
};

// CheckEntrance has measured it.
Distance DistanceOf(const Entrance& entrance) {
  return {entrance.controller, entrance.key.has_value() ? &*entrance.key : nullptr};
}

absl::StatusOr<doctor::Evidence> Examine(const Entrance& entrance, bool insecure_network,
                                         const DoctorOptions& options) {
  absl::StatusOr<std::unique_ptr<Sockets>> sockets =
      Sockets::Open({entrance.key, insecure_network});
  if (!sockets.ok()) return sockets.status();
  spdlog::set_level(spdlog::level::off);  // the checks report what the loop would log
  // The connections for control, lease and lane follow each other.
  const Duration patience = options.timeout + 3 * DistanceOf(entrance).Stretch(Duration{0});
  doctor::Examination examination({entrance.controller.Endpoint(), RandomId(), options.worker,
                                   patience, !entrance.HasTicket()});
  Loop(**sockets).Run(examination);
  return examination.evidence();
}

// Returns false if the user named a worker that the cluster does not have.
bool Judge(const doctor::Evidence& evidence, const Entrance& entrance, const DoctorOptions& options,
           Findings& findings) {
  const Address& controller = entrance.controller;
  const bool uses_door = entrance.key.has_value() && !entrance.key->door().empty();
  const Duration patience = DistanceOf(entrance).Stretch(kKnockPatience);
  const auto knock = [&](const Address& address) {
    return uses_door ? KnockThrough(controller, address.port, patience)
                     : KnockAt(address, patience);
  };
  const Examined examined{evidence,  PartsOf(evidence), controller, options.worker, options.timeout,
                          Version(), UnixOffset(),      knock,      uses_door};
  if (!CheckController(examined, findings)) return true;
  const bool is_found =
      options.worker.empty() || std::ranges::any_of(examined.parts, &Part::IsWorker);
  CheckRing(examined, findings);
  if (is_found) {
    CheckWorkers(examined, findings);
    CheckPeers(examined, findings);
    const KeyPair* const key = entrance.key.has_value() ? &*entrance.key : nullptr;
    if (key != nullptr && KnowsUntrustedTicket(key, PeopleFolderOf(entrance.key_file)))
      CheckConfinement(evidence.status, findings);
  } else {
    findings.Skip("workers", "there is no worker " + options.worker);
  }
  CheckHosts(examined, findings);
  return is_found;
}

// `cluster` is null if the controller has not replied.
FleetFacts ReadFleetFacts(const std::string& controller, client::Cluster* cluster) {
  FleetFacts facts;
  if (cluster != nullptr) {
    if (auto status = cluster->Status(); status.ok()) facts.status = *std::move(status);
  }
  facts.view = fleet::ViewOwnFleet(controller,
                                   facts.status.has_value() ? &facts.status->members() : nullptr);
  if (facts.view.has_value()) facts.door = DoorIn(OwnState());
  facts.jobs = JobPlanOf(controller);
  facts.report = JobReportOf(controller);
  return facts;
}

FleetFacts JudgeFleet(const ClusterOptions& cluster, const DoctorOptions& options,
                      const doctor::Evidence& evidence, Findings& findings) {
  const bool is_running = evidence.status.done() && evidence.status.wish() == pb::RUN;
  std::unique_ptr<client::Cluster> client;
  if (is_running) client = Connect(cluster).value_or(nullptr);
  if (client != nullptr) client->SetPatience(options.timeout);
  FleetFacts facts = ReadFleetFacts(cluster.controller, client.get());
  if (IsJobReportBehind(facts)) {
    Say("waiting a few seconds for the state of the " + facts.report.kind.Title() + " jobs");
  }
  const Instant give_up = Now() + kJobReportPatience;
  while (IsJobReportBehind(facts) && Now() < give_up) {
    WaitFor(kJobReportEvery);
    facts = ReadFleetFacts(cluster.controller, client.get());
  }
  CheckRecord(facts, options.worker, findings);
  CheckJobs(facts, findings);
  CheckBatches(facts, findings);
  if (is_running && !facts.status.has_value()) {
    findings.Postpone("batches", "the controller has stopped replying");
  }
  return facts;
}

// Returns false if the user has not named a host on record.
bool JudgeHost(const FleetFacts& facts, const DoctorOptions& options, Findings& findings) {
  if (!facts.view.has_value() || options.worker.empty()) return false;
  const std::string state = OwnState();
  const std::vector<fleet::Host> hosts = fleet::RecordedHosts(state);
  const fleet::Host* const host = fleet::FindHost(hosts, options.worker);
  if (host == nullptr) return false;
  const std::string id = fleet::RecordedId(state);
  WatchSignals();
  CheckLogin(facts, *host,
             fleet::LookAtHost(SshOf(state, ""), id, *host, options.timeout + kLookPatience,
                               HooksOfCommand()),
             findings);
  return true;
}

absl::Status WriteBundle(const std::string& path, const std::string& text) {
  const FileDescriptor file(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (file.get() < 0 || !WriteAll(file.get(), text)) {
    return absl::UnavailableError(absl::StrCat("could not write ", path, ": ", ErrorText(errno)));
  }
  Say(absl::StrCat(
      "wrote ", Printable(path, PATH_MAX),
      ". It contains host names, addresses and paths, but no key, command, value or output"));
  return absl::OkStatus();
}

int Doctor(const ClusterOptions& cluster, const DoctorOptions& options) {
  Findings findings;
  absl::StatusOr<doctor::Evidence> evidence = doctor::Evidence();
  bool is_found = true;
  if (const std::optional<Entrance> entrance = CheckEntrance(cluster, options.timeout, findings)) {
    evidence = Examine(*entrance, cluster.insecure_network, options);
    if (!evidence.ok()) return Complain(evidence.status());
    is_found = Judge(*evidence, *entrance, options, findings);
    CheckTeam(*entrance, kKnockPatience, findings);
  }
  const FleetFacts facts = JudgeFleet(cluster, options, *evidence, findings);
  is_found = JudgeHost(facts, options, findings) || is_found;
  if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
  constexpr auto kReplace = nlohmann::ordered_json::error_handler_t::replace;
  const int printed = PrintOut(
      options.json ? findings.ToJson().dump(-1, ' ', false, kReplace) + "\n" : findings.ToText());
  if (printed != kExitOk) return printed;
  if (!options.bundle.empty()) {
    const absl::Status written = WriteBundle(options.bundle, BundleText(findings, *evidence));
    if (!written.ok()) return Complain(written);
  }
  if (is_found) return findings.ExitCode();
  return Complain(absl::NotFoundError(absl::StrCat(
      "no worker has the number, name or host '", Printable(options.worker, kTypedBytesShown),
      "'; fanmill status lists the workers. If one that you started by hand does not join, run "
      "fanmill doctor on its machine")));
}

}  // namespace

void AddDoctor(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<DoctorOptions>();
  CommandSpec* command = app.AddSubcommand(
      "doctor",
      "Find out why a cluster or a worker does not answer.\n\n"
      "The command checks the way from this machine to the cluster and back: address, ports, key, "
      "signals, and the way of tasks and results through each worker. It also checks versions, "
      "limits, disks and clocks of all hosts, and whether each batch can run. For a cluster of "
      "fanmill up, it checks the hosts and jobs too. It prints one line for each check, with "
      "a fix for each "
      "problem. It runs no task and changes no batch. Run it on the machine that has the trouble.");
  command
      ->AddOption(
          "WORKER", options->worker,
          "check only the workers with this number, name or host, and show the round trip "
          "of each leg. For a host of fanmill up, also log in and show the state of its worker")
      ->Check(NotEmpty)
      ->ValueName("");
  command->option_group = kOutputOptions;
  command->AddFlag("--json", options->json, "print the checks as JSON");
  command
      ->AddOption("--bundle", options->bundle,
                  "also write a file for a bug report, without keys, commands, environment, task "
                  "values or outputs")
      ->Check(NamesFile)
      ->ValueName("FILE");
  command->option_group = kTimeOptions;
  AddDuration(*command, "--timeout", options->timeout, Seconds(3), "wait this long for replies")
      ->Default("5s");
  command->footer =
      "  fanmill doctor\n"
      "  fanmill doctor node3\n"
      "  fanmill doctor --controller head --key cluster.key --bundle bug.json\n\n"
      "Exit codes: 0 no problem found, 1 a problem found, 2 wrong usage or no such worker, 5 not "
      "all "
      "checks could run.";
  command->run = [&line, options] { return Doctor(line.cluster, *options); };
}

}  // namespace fanmill::cli
