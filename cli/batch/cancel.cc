// fanmill cancel: stops batches, and waits for the receipts of the workers.
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/base/receipts.h"
#include "lib/client/await.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr Duration kSilentMax = Seconds(1);
constexpr Duration kCancelPatience = Seconds(20);

int AwaitCancel(client::Cluster& cluster, uint32_t batch) {
  client::Members workers;
  std::string waiting;
  const Instant begun = Now();
  bool said_waiting = false;
  client::EverLonger pause;
  while (Now() < begun + kCancelPatience) {
    const absl::StatusOr<pb::CommandReply> reply = cluster.Cancel(batch);
    if (!reply.ok()) return Complain(reply.status());
    workers = reply->members();
    waiting = client::FirstWaiting(*reply);
    if (reply->done()) {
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
    const absl::Status asked = (*cluster)->Cancel(batch).status();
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

void AddCancel(CommandSpec& app, CommandLine& line) {
  auto batches = std::make_shared<std::vector<uint32_t>>();
  CommandSpec* cancel = app.AddSubcommand(
      "cancel",
      "Stop batches.\n\n"
      "Running tasks are stopped, and waiting tasks do not start. Existing results stay available "
      "until the sink needs their space. The command returns when every worker has confirmed that "
      "it no longer runs any of the tasks.");
  AddBatchNumbers(*cancel, *batches)->Required();
  cancel->footer =
      "  fanmill cancel 3 4\n\n"
      "Exit codes: 0 cancelled, 2 wrong usage or no such batch, 5 Fanmill itself failed, 6 a "
      "worker did not confirm, 128+N ended by signal N.";
  cancel->run = [&line, batches] { return Cancel(line.cluster, *batches); };
}

}  // namespace fanmill::cli
