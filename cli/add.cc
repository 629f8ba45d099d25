// fanmill add: further hosts for a running cluster.
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "cli/base/batch_options.h"
#include "cli/base/command.h"
#include "cli/fleet_hosts.h"
#include "lib/core/limits.h"
#include "lib/daemon/flags.h"
#include "lib/daemon/option_text.h"
#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

struct AddOptions {
  std::string state;
  HostOptions hosts;
  std::string timeout = "30s";
};

int Add(const AddOptions& options) {
  const absl::StatusOr<std::optional<Duration>> timeout =
      DurationOption("--timeout", options.timeout);
  if (!timeout.ok()) return Complain(timeout.status());
  const Duration patience = timeout->value_or(kNever - Now());
  WatchSignals();
  const absl::StatusOr<std::vector<fleet::Host>> hosts = options.hosts.Read();
  if (!hosts.ok()) return Complain(hosts.status());
  if (hosts->empty()) {
    return Complain(absl::InvalidArgumentError("HOST is missing; see fanmill add --help"));
  }
  absl::StatusOr<fleet::ClusterRecord> record = OpenRecord(options.state, patience);
  if (!record.ok()) return Complain(record.status());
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
  ClusterOptions own;
  own.controller = record->address();
  own.key = record->KeyFile();
  const auto cluster = Connect(own);
  if (!cluster.ok()) return Complain(cluster.status());
  return StartHosts(*record, options.hosts.Ssh(*record), *hosts, **cluster, patience);
}

}  // namespace

void AddAdd(CLI::App& app, CommandLine& line) {
  auto options = std::make_shared<AddOptions>();
  CLI::App* add = app.add_subcommand(
      "add",
      "Start workers of a running cluster on further hosts.\n\n"
      "Use it for a new host, or for one that was restarted. A worker that is running already "
      "stays.");
  BeginGroup(*add, kExecutionOptions);
  options->hosts.AddTo(*add);
  add->add_option("--slots", options->hosts.slots, "run N tasks at once on each worker")
      ->transform(Number(1, kSlotsPerWorkerMax))
      ->default_str("one per CPU")
      ->type_name("N");
  BeginGroup(*add, kTimeOptions);
  add->add_option("--timeout", options->timeout,
                  "give up on a login or a worker that takes longer to get ready")
      ->check(NotEmpty)
      ->capture_default_str()
      ->type_name("DURATION");
  BeginGroup(*add, kGeneralOptions);
  AddStateOption(*add, options->state);
  add->footer(
      "  fanmill add node17\n\n"
      "Exit codes: 0 the workers are ready, 2 wrong usage, 5 no cluster is running, 6 hosts are "
      "missing, 128+N ended by signal N.");
  add->callback([&line, options] { line.chosen = [options] { return Add(*options); }; });
}

}  // namespace fanmill::cli
