#include "cli/local/run_on_hosts.h"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "cli/batch/submit.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/remote_env.h"
#include "fleet/temporary_cluster.h"
#include "lib/flags/checks.h"

namespace fanmill::cli {
namespace {

// The lists 4/node1 and ssh://node1:2222 contain a slash too.
bool NamesHostFile(const std::string& word) {
  const std::string list = fleet::SplitHostLine(word).first;
  const size_t slash = list.find('/');
  if (slash == std::string::npos || absl::StrContains(list, "://")) return false;
  const size_t item = list.rfind(',', slash) + 1;
  return item == slash || list.find_first_not_of("0123456789", item) != slash;
}

absl::StatusOr<std::vector<fleet::Host>> ReadRunHosts(const RunHosts& typed, uint32_t slots) {
  std::vector<fleet::Host> hosts;
  for (const std::string& list : typed.lists) {
    HostOptions options;
    options.slots = slots;
    options.tunnel = typed.tunnel;
    (NamesHostFile(list) ? options.file : options.words.emplace_back()) = list;
    const absl::StatusOr<std::vector<fleet::Host>> listed = options.Read();
    if (!listed.ok()) return listed.status();
    for (const fleet::Host& host : *listed) {
      if (host.route.kind == fleet::Route::kGateway) {
        return absl::InvalidArgumentError(
            host.name +
            ": only fanmill up starts a relay on a gateway; use that command, or --tunnel");
      }
      if (absl::Status added = fleet::AppendHost(host, hosts); !added.ok()) return added;
    }
  }
  return hosts;
}

absl::Status CheckRunOnHosts(const CommandLine& line, const RunOptions& options,
                             const RunHosts& hosts) {
  if (line.Names("--controller") || line.Names("--state")) {
    return absl::InvalidArgumentError(
        "--hosts starts a temporary cluster of its own, in $TMPDIR or /var/tmp: drop --controller "
        "and --state");
  }
  if (hosts.has_relative_slots) {
    return absl::InvalidArgumentError(
        "with --hosts, -j takes the number of tasks on each host, such as -j4 (default: one per "
        "CPU)");
  }
  absl::Status fits = options.CheckForCluster("--hosts");
  fits.Update(options.Check());
  fits.Update(options.CheckStdout());
  return fits;
}

}  // namespace

void RunHosts::AddTo(CommandSpec& run) {
  run.option_group = kClusterOptions;
  const Option* const hosts =
      run.AddOption("-S,--hosts", lists,
                    "run the tasks on these hosts, over ssh, in a cluster that ends with the run: "
                    "a,b or node[01-16], as for fanmill up. A path with a / names a file of hosts. "
                    "-j then counts for each host, and Ctrl-C stops the tasks at once")
          ->Check(NotEmpty)
          ->ValueName("HOSTS");
  run.AddAlias("--sshlogin", *hosts)->Group(kUnlisted);
  run.AddOption("--ssh", ssh, "ssh command, for example 'ssh -F my_config'")
      ->Check(NotEmpty)
      ->Needs(hosts)
      ->Default("ssh")
      ->ValueName("COMMAND");
  run.AddFlag("--tunnel", tunnel,
              "connect the workers through ssh, for hosts that cannot connect to this machine")
      ->Needs(hosts);
  AddRemoteEnvOption(run, remote_env)->Needs(hosts);
  std::vector<ValueCheck>& checks = run.FindOption("--slots")->checks;
  checks.insert(checks.begin(), [this](std::string& text) {
    has_relative_slots = !std::ranges::all_of(text, absl::ascii_isdigit);
    return std::string();
  });
}

int RunOnHosts(const CommandLine& line, const RunOptions& options, const RunHosts& hosts) {
  if (!hosts.remote_env.empty()) setenv("FANMILL_REMOTE_ENV", hosts.remote_env.c_str(), 1);
  if (absl::Status fits = CheckRunOnHosts(line, options, hosts); !fits.ok()) return Complain(fits);
  const absl::StatusOr<std::vector<fleet::Host>> listed = ReadRunHosts(hosts, options.slots);
  if (!listed.ok()) return Complain(listed.status());
  TemporaryCluster cluster;
  const int code = SubmitAndWait({}, options.batch, options.output, options.progress, [&] {
    WatchSignals();
    return cluster.Start(*listed, hosts.ssh, hosts.remote_env);
  });
  return cluster.has_failed() ? kExitUnable : code;
}

}  // namespace fanmill::cli
