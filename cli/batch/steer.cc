// The commands that change something: start, cancel, shutdown.
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/base/batch_options.h"
#include "cli/base/command.h"
#include "cli/base/receipts.h"
#include "lib/client/ever_longer.h"
#include "lib/core/count_text.h"
#include "lib/daemon/flags.h"
#include "lib/net/address.h"
#include "lib/net/listener.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr Duration kEndPatience = Seconds(2);
constexpr Duration kKnockEvery = Millis(5);
constexpr Duration kSilentMax = Seconds(1);
constexpr Duration kCancelPatience = Seconds(20);
constexpr size_t kUnfinishedShown = 10;  // batches; more are counted

int Start(const ClusterOptions& options, uint32_t batch) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  if (absl::Status started = (*cluster)->Start(batch); !started.ok()) return Complain(started);
  return kExitOk;
}

// Lists the batches that a shutdown leaves unfinished.
void ShowUnfinished(const std::vector<client::BatchStatus>& batches) {
  size_t unfinished = 0;
  for (const client::BatchStatus& batch : batches) {
    const uint64_t ended = batch.ok + batch.failed + batch.cancelled;
    if (ended >= batch.tasks || batch.phase == "draining") continue;
    if (++unfinished > kUnfinishedShown) continue;
    Say(absl::StrCat("batch ", batch.batch, " has ", CountText(batch.tasks - ended, "task"),
                     " left and continues when the cluster starts again. To drop it then: fanmill "
                     "cancel ",
                     batch.batch));
  }
  if (unfinished <= kUnfinishedShown) return;
  Say(absl::StrCat("further batches that continue then: ", unfinished - kUnfinishedShown));
}

// Waits until the controller has exited, so that the next one can use its address. Another program
// that takes the address at once looks like the old controller: the wait then ends with its limit.
void AwaitItsEnd(const ClusterOptions& options) {
  const absl::StatusOr<Address> controller = ParseAddress(options.controller, kControlPort);
  const Instant deadline = Now() + kEndPatience;
  while (controller.ok() && Now() < deadline && SomebodyListens(*controller)) WaitFor(kKnockEvery);
}

int AwaitCancel(client::Cluster& cluster, uint32_t batch) {
  std::vector<client::MemberStatus> workers;
  std::string waiting;
  const Instant begun = Now();
  bool said_waiting = false;
  client::EverLonger pause;
  while (Now() < begun + kCancelPatience) {
    absl::StatusOr<bool> confirmed = cluster.Cancel(batch, &workers, &waiting);
    if (!confirmed.ok()) return Complain(confirmed.status());
    if (*confirmed) {
      const bool all = workers.empty();
      Say(absl::StrCat("batch ", batch, " is cancelled",
                       all ? ": all its processes have stopped"
                           : ", but some workers did not confirm that it has stopped"));
      return Receipts().ShowMissing(workers, absl::StrCat("batch ", batch));
    }
    if (!waiting.empty() && Now() - begun > kSilentMax && !std::exchange(said_waiting, true)) {
      SayWaiting(batch, waiting);
    }
    WaitFor(pause.Next());
  }
  Say(absl::StrCat("batch ", batch, " is cancelled, but did not end within ",
                   kCancelPatience / Seconds(1), " s; to check it again: fanmill status ", batch));
  SayWaiting(batch, waiting);
  Receipts().ShowMissing(workers, absl::StrCat("batch ", batch));
  return kExitNoReceipt;
}

// The exit code is the first that is not 0.
int Cancel(const ClusterOptions& options, const std::vector<uint32_t>& batches) {
  WatchSignals();
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  for (const uint32_t batch : batches) {  // all at once; what each says is heard below
    std::vector<client::MemberStatus> workers;
    const absl::Status asked = (*cluster)->Cancel(batch, &workers).status();
    if (absl::IsUnavailable(asked)) return Complain(asked);
  }
  int code = kExitOk;
  for (const uint32_t batch : batches) {
    const int of_batch = AwaitCancel(**cluster, batch);
    if (code == kExitOk) code = of_batch;
    if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
  }
  return code;
}

}  // namespace

int ShutDown(ClusterOptions options, bool now, const std::string& timeout_text,
             std::vector<client::MemberStatus>* silent, const std::string& command) {
  absl::StatusOr<std::optional<Duration>> timeout = DurationOption("--timeout", timeout_text);
  if (!timeout.ok()) return Complain(timeout.status());
  const absl::Status found = FindCluster(options.controller, options.key);
  if (!found.ok()) return Complain(found);
  WatchSignals();
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const Instant deadline = timeout->has_value() ? After(Now(), **timeout) : kNever;
  Receipts receipts(now ? "" : command + " --now");
  std::vector<client::MemberStatus> members;
  std::vector<client::BatchStatus> unfinished;
  std::string waiting;
  bool asked = false;
  client::EverLonger pause;
  do {
    absl::StatusOr<bool> done = (*cluster)->Shutdown(now, &members, &waiting, &unfinished);
    if (absl::IsCancelled(done.status())) break;
    if (!done.ok()) return Complain(done.status());
    asked = true;
    receipts.Show(members, waiting);
    if (*done) {
      ShowUnfinished(unfinished);
      if (silent == nullptr) {
        AwaitItsEnd(options);
        return receipts.ShowMissing(members, "it");
      }
      *silent = receipts.Missing(members);
      return kExitOk;
    }
    WaitFor(pause.Next());
  } while (Now() < deadline && SignalSeen() == 0);
  if (SignalSeen() == 0) return receipts.ShowMissing(members, "it", "; the shutdown continues");
  if (asked) Say("the shutdown continues without this command");
  return kExitSignalBase + SignalSeen();
}

void AddSteer(CommandSpec& app, CommandLine& line) {
  struct Options {
    uint32_t batch = 0;
    std::vector<uint32_t> batches;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* start = app.AddSubcommand("start", "Start a batch that was submitted with --hold.");
  AddBatchNumber(*start, options->batch)->Required();
  start->footer =
      "  batch=$(fanmill submit --hold -a jobs.txt -- ./job {})\n"
      "  fanmill start $batch";
  start->run = [&line, options] { return Start(line.cluster, options->batch); };
  CommandSpec* cancel = app.AddSubcommand(
      "cancel",
      "Stop batches.\n\n"
      "Running tasks are stopped, and waiting tasks do not start. Existing results stay available "
      "until the sink needs their space. The command returns when every worker has confirmed that "
      "it no longer runs any of the tasks.");
  AddBatchNumbers(*cancel, options->batches)->Required();
  cancel->footer =
      "  fanmill cancel 3 4\n\n"
      "Exit codes: 0 cancelled, 2 wrong usage or no such batch, 5 Fanmill itself failed, 6 a "
      "worker did not confirm, 128+N ended by signal N.";
  cancel->run = [&line, options] { return Cancel(line.cluster, options->batches); };
}

void AddShutdown(CommandSpec& app, CommandLine& line) {
  struct Options {
    bool now = false;
    std::string timeout;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* shutdown =
      app.AddSubcommand("shutdown",
                        "Stop the whole cluster.\n\n"
                        "Running tasks finish first. Batches that have tasks left continue when "
                        "the cluster starts again, also with tasks that --now stopped; the "
                        "command lists these batches. It returns when every process of the "
                        "cluster has confirmed that it has stopped.");
  shutdown->option_group = kExecutionOptions;
  shutdown->AddFlag("--now", options->now, "also stop the running tasks");
  AddTimeout(*shutdown, options->timeout,
             "return after this long in any case; the shutdown continues");
  shutdown->footer =
      "  fanmill shutdown\n"
      "  fanmill shutdown --now --timeout 30s\n\n"
      "Exit codes: 0 all processes stopped, 2 wrong usage, 5 Fanmill itself failed, 6 a process "
      "did not confirm, 128+N ended by signal N.";
  shutdown->run = [&line, options] {
    return ShutDown(line.cluster, options->now, options->timeout);
  };
}

}  // namespace fanmill::cli
