#include "cli/fleet_hosts.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/input/line_reader.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/fleet/host_workers.h"
#include "lib/net/address.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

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
    const absl::StatusOr<std::optional<fleet::Host>> parsed = fleet::ParseHost(line);
    absl::Status added = parsed.status();
    const std::optional<fleet::Host> host = parsed.value_or(std::nullopt);
    if (host.has_value()) added = fleet::AppendHost(*host, hosts);
    if (!added.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat(reader.Where(), ": ", std::string(added.message())));
    }
  }
  if (hosts.size() > before) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(name, " lists no hosts"));
}

std::string TextOfFile(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// Workers elsewhere cannot reach a controller that listens on 127.0.0.1 only.
absl::Status CheckReach(const Address& controller, const std::vector<fleet::Host>& hosts,
                        const fleet::SshOptions& ssh) {
  if (!IsLocal(controller)) return absl::OkStatus();
  const absl::StatusOr<std::string> seen = fleet::AddressSeenBy(hosts, ssh, HooksOfCommand());
  if (!seen.ok()) return seen.status();
  if (controller.tcp() && IsLocal(Address{*seen, 0, ""})) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster at ", controller.ForPeople(),
      " accepts only workers on this machine. To use other hosts: fanmill down, then fanmill up "
      "HOST...; its batches continue"));
}

void AddWorkerSettings(CommandSpec& app, fleet::WorkerSettings& worker) {
  app.AddOption("--setup", worker.setup,
                "run these commands in a login shell before each worker starts, for example "
                "'module load x; . env/bin/activate'")
      ->Check(NotEmpty)
      ->ValueName("COMMANDS");
  const auto pass_on = [&](const char* name, Option::Takes takes, const char* value,
                           const char* text) {
    Option* option = app.Add(name, takes, text)->Check(NotEmpty)->ValueName(value);
    option->store = [&worker, name](const Option::Values& values) {
      for (const std::string& each : values) {
        worker.options.insert(worker.options.end(), {name, each});
      }
    };
  };
  pass_on("--spill-dir", Option::Takes::kOneValue, "DIR",
          "directory on each host for the temporary files of large outputs");
  pass_on("--spool-bytes", Option::Takes::kOneValue, "SIZE",
          "space in each worker for results that the sink does not have yet");
  pass_on("--tool", Option::Takes::kManyValues, "NAME=COMMAND",
          "let each worker offer the handler NAME, which runs this tool");
}

}  // namespace

void HostOptions::AddTo(CommandSpec& app) {
  app.AddOption("HOST", words, "other machines that run a worker, as ssh names them")
      ->ValueName("");
  app.AddOption("--hosts", file,
                "read further hosts from FILE (-: stdin): HOST [slots=N] on each line, # begins a "
                "comment")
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
  AddWorkerSettings(app, worker);
}

absl::StatusOr<std::vector<fleet::Host>> HostOptions::Read() const {
  std::vector<fleet::Host> hosts;
  for (const std::string& word : words) {
    const absl::StatusOr<std::optional<fleet::Host>> parsed = fleet::ParseHost(word);
    if (!parsed.ok()) return parsed.status();
    const std::optional<fleet::Host>& host = *parsed;
    if (!host.has_value()) {
      return absl::InvalidArgumentError("a HOST is empty; is a shell variable unset?");
    }
    if (absl::Status added = fleet::AppendHost(*host, hosts); !added.ok()) return added;
  }
  if (!file.empty()) {
    if (absl::Status read = ReadHostFile(file, hosts); !read.ok()) return read;
  }
  for (fleet::Host& host : hosts) {
    if (host.slots == 0) host.slots = slots;
  }
  return hosts;
}

fleet::SshOptions HostOptions::Ssh(const fleet::ClusterRecord& record) const {
  fleet::SshOptions options;
  options.fanout = fanout;
  const std::string recorded = record.ssh();
  if (!recorded.empty()) options.command = recorded;
  if (!ssh.empty()) options.command = ssh;
  return options;
}

void AddStateOption(CommandSpec& app, std::string& state) {
  state = UsualState();
  auto* option = app.AddOption("--state", state, "directory of the cluster")
                     ->Variable("FANMILL_STATE")
                     ->ShowDefault()
                     ->Check(NotEmpty)
                     ->ValueName("DIR");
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
  return record;
}

fleet::LaunchHooks HooksOfCommand() {
  return {[] { return SignalSeen() != 0; }, [](const std::string& line) { Say(line); }};
}

int StartHosts(fleet::ClusterRecord& record, const fleet::SshOptions& ssh,
               const std::vector<fleet::Host>& hosts, client::Cluster& cluster, Duration patience) {
  const auto missing = [](const absl::Status& why) {
    const int code = Complain(why);
    return std::max<int>(code, kExitNoReceipt);  // the cluster itself is running
  };
  absl::StatusOr<Address> controller = ParseAddress(record.address(), kControlPort);
  if (!controller.ok()) return missing(controller.status());
  if (absl::Status usable = fleet::CheckSsh(ssh); !usable.ok()) return missing(usable);
  if (absl::Status reach = CheckReach(*controller, hosts, ssh); !reach.ok()) return missing(reach);
  const absl::StatusOr<std::string> id = record.Id();
  if (!id.ok()) return missing(id.status());
  absl::StatusOr<fleet::ProgramFolder> program =
      fleet::PackWorker(fleet::OwnFolder() + "/fanmill-worker");
  if (!program.ok()) return missing(program.status());
  // On record first: whatever happens from here on, `fanmill down` looks for their workers.
  absl::Status recorded = record.SetSsh(ssh.command);
  std::vector<std::string> first_time;
  for (const fleet::Host& host : hosts) {
    recorded.Update(record.PutHost(host));
    const auto& reached = record.reached_hosts();
    if (std::ranges::find(reached, host.name, &fleet::Host::name) != reached.end()) continue;
    first_time.push_back(host.name);
    recorded.Update(record.PutReachedHost(host));
  }
  if (!recorded.ok()) return missing(recorded);
  const fleet::HostPlan plan{ssh, *id, *controller, TextOfFile(record.KeyFile()),
                             *std::move(program)};
  fleet::HostStart start(plan, cluster, HooksOfCommand());
  const absl::StatusOr<size_t> failed = start.Run(hosts, patience);
  for (const std::string& name : start.unreached()) {
    if (std::ranges::find(first_time, name) == first_time.end()) continue;
    recorded.Update(record.DropReachedHost(name));
  }
  recorded.Update(fleet::UpdateHostFailures(record.state(), start.outcomes()));
  if (!failed.ok()) return missing(failed.status());
  if (!recorded.ok()) return missing(recorded);
  if (*failed == 0) return kExitOk;
  Say("if ssh works and a worker does not become ready, fanmill doctor finds the cause");
  return kExitNoReceipt;
}

}  // namespace fanmill::cli
