// fanmill add: further hosts for a running cluster.
#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_options.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/record/door_record.h"
#include "fleet/remote_env.h"
#include "lib/core/limits.h"
#include "lib/daemon/flags.h"
#include "lib/os/clock.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

struct AddOptions {
  std::string state;
  HostOptions hosts;
  std::string remote_env;
  std::string timeout = "60s";
};

int Add(const AddOptions& options) {
  const absl::StatusOr<Duration> patience = DurationOption("--timeout", options.timeout);
  if (!patience.ok()) return Complain(patience.status());
  WatchSignals();
  const absl::StatusOr<std::vector<fleet::Host>> hosts = options.hosts.Read();
  if (!hosts.ok()) return Complain(hosts.status());
  if (hosts->empty()) {
    return Complain(absl::InvalidArgumentError("HOST is missing; see fanmill add --help"));
  }
  absl::StatusOr<fleet::ClusterRecord> record = OpenRecord(options.state, *patience);
  if (!record.ok()) return Complain(record.status());
  if (absl::Status own = CheckNotOnlyJoined(*record, "add"); !own.ok()) return Complain(own);
  if (record->Running().empty() || record->address().empty()) {
    return Complain(absl::UnavailableError(absl::StrCat(
        "no cluster is running from ", options.state, "; to start one: fanmill up HOST...")));
  }
  std::error_code error;
  if (!std::filesystem::exists(record->KeyFile(), error)) {
    return Complain(absl::FailedPreconditionError(
        "the running cluster has no key, and takes no workers on other hosts. To start one that "
        "does: fanmill down, then fanmill up HOST..."));
  }
  if (absl::Status made = fleet::RenewFleetTicket(*record); !made.ok()) return Complain(made);
  const auto cluster = Connect({record->address(), record->KeyFile()});
  if (!cluster.ok()) return Complain(cluster.status());
  const fleet::SshOptions ssh = options.hosts.Ssh(*record);
  int code = kExitOk;
  if (!options.remote_env.empty()) {
    const absl::Status recorded = RecordRemoteEnv(options.state, options.remote_env);
    if (!recorded.ok()) return Complain(recorded);
    code = RenewRemoteEnv(*record, ssh, *hosts);
  }
  return std::max(code, StartHosts(*record, ssh, *hosts, **cluster, *patience));
}

}  // namespace

void AddAdd(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<AddOptions>();
  CommandSpec* add = app.AddSubcommand(
      "add",
      "Start workers of a running cluster on further hosts.\n\n"
      "Use it for a new host, or for one that was restarted. A host of the cluster keeps the "
      "settings that you do not pass again. A worker that is running already stays.");
  add->option_group = kExecutionOptions;
  options->hosts.AddTo(*add);
  AddRemoteEnvOption(*add, options->remote_env);
  add->AddOption("--slots", options->hosts.slots, "run N tasks at once on each worker")
      ->Range(1, kSlotsPerWorkerMax)
      ->Default("one per CPU")
      ->ValueName("N");
  AddTimeout(*add, options->timeout,
             "give up on a login or a worker that takes longer to get ready")
      ->ShowDefault();
  add->option_group = kGeneralOptions;
  AddStateOption(*add, options->state);
  add->footer =
      "  fanmill add node17\n"
      "  fanmill add 'node[20-23]:8'            # four hosts with 8 slots each\n"
      "  fanmill add --via gw1 inner1 inner2    # hosts behind a gateway\n"
      "  fanmill add --tunnel cloud1            # only ssh gets through\n\n"
      "Exit codes: 0 the workers are ready, 2 wrong usage, 5 no cluster is running, 6 hosts are "
      "missing, 128+N ended by signal N.";
  add->run = [options] { return Add(*options); };
}

}  // namespace fanmill::cli
