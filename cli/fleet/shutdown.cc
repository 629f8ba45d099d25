// fanmill shutdown: stops the whole cluster.
#include "cli/fleet/shutdown.h"

#include <unistd.h>

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_options.h"
#include "lib/client/await.h"
#include "lib/client/batch_writer.h"
#include "lib/client/connection.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/net/address.h"
#include "lib/net/listener.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/receipts.h"

namespace fanmill::cli {
namespace {

constexpr Duration kEndPatience = Seconds(2);
constexpr Duration kRestartPatience = Seconds(60);  // for a controller that has died or stalled
constexpr Duration kKnockEvery = Millis(5);
constexpr size_t kUnfinishedShown = 10;  // batches; more are counted

// Returns " of OWNER", or "" if the batch counts as the caller's.
std::string OfOtherOwner(const pb::BatchProgress& batch, const std::string& caller) {
  if (batch.owner().empty() || batch.owner() == caller) return "";
  return " of " + Printable(batch.owner(), kTypedBytesShown);
}

// Lists the batches that a shutdown leaves unfinished.
void ShowUnfinished(const std::vector<client::BatchStatus>& batches, const std::string& caller) {
  size_t unfinished = 0;
  for (const auto& [batch, phase] : batches) {
    const uint64_t ended = client::EndedOf(batch);
    if (ended >= batch.tasks() || phase == pb::DRAINING) continue;
    if (++unfinished > kUnfinishedShown) continue;
    // The counts may be older than the start of a gang's parts.
    const char* const exception =
        batch.has_gang() ? ", unless the shutdown has stopped one of its parts" : "";
    Say(absl::StrCat("batch ", batch.batch(), OfOtherOwner(batch, caller), " has ",
                     CountText(batch.tasks() - ended, "task"),
                     " left and continues when the cluster starts again", exception,
                     ". To drop it then: fanmill cancel ", batch.batch()));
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

}  // namespace

bool ConfirmShutdown(const ClusterOptions& options) {
  // Only an interactive shell makes a command the leader of the terminal's process group.
  if (tcgetpgrp(STDIN_FILENO) != getpid() || isatty(STDERR_FILENO) == 0) return true;
  const auto cluster = Connect(options);
  if (!cluster.ok()) return true;  // The shutdown reports the error, and refuses a ticket.
  if ((*cluster)->connection().HasTicket()) return true;
  (*cluster)->SetPatience(kEndPatience);
  const std::string caller = client::OwnName(**cluster);
  size_t count = 0;
  for (const auto& [batch, phase] :
       client::BatchesOf((*cluster)->Status().value_or(pb::CommandReply()))) {
    const std::string owner = OfOtherOwner(batch, caller);
    if (IsEnd(phase) || owner.empty() || ++count > kUnfinishedShown) continue;
    Say(absl::StrCat("batch ", batch.batch(), owner, " is unfinished"));
  }
  if (count == 0) return true;
  if (count > kUnfinishedShown)
    Say(absl::StrCat("further such batches: ", count - kUnfinishedShown));
  if (Confirm("stop the cluster?")) return true;
  Say("the cluster keeps running");
  return false;
}

int ShutDown(ClusterOptions options, bool now, const std::string& timeout_text,
             client::Members* silent, const std::string& command,
             const std::function<void()>& repair) {
  const absl::StatusOr<Duration> timeout = DurationOption("--timeout", timeout_text);
  if (!timeout.ok()) return Complain(timeout.status());
  WatchSignals();
  auto cluster = Connect(options, OnSignal::kStopWaiting, [&repair] {
    if (repair) repair();
    return false;
  });
  if (!cluster.ok()) return Complain(cluster.status());
  options.controller = (*cluster)->connection().options().controller;
  const Instant deadline = After(Now(), *timeout);
  Receipts receipts(now ? "" : command + " --now");
  bool asked = false;
  const auto last = client::ShutDownAndAwait(**cluster, now, [&](const pb::CommandReply& reply) {
    asked = true;
    if (repair) (*cluster)->SetPatience(kRestartPatience);
    receipts.Show(reply.members(), client::FirstWaiting(reply));
    return Now() < deadline;
  });
  if (absl::IsCancelled(last.status()) && asked) Say("the shutdown continues without this command");
  if (!last.ok()) return Complain(last.status());
  if (!last->done()) return receipts.ShowMissing(last->members(), "it", "; the shutdown continues");
  ShowUnfinished(client::BatchesOf(*last), client::OwnName(**cluster));
  if (silent != nullptr) {
    *silent = receipts.Missing(last->members());
    return kExitOk;
  }
  AwaitItsEnd(options);
  return receipts.ShowMissing(last->members(), "it");
}

void AddShutdown(CommandSpec& app, CommandLine& line) {
  struct Options {
    bool now = false;
    std::string timeout;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* shutdown =
      app.AddSubcommand("shutdown",
                        "Stop any cluster via its controller; --now sends the kill signal.\n\n"
                        "Running tasks finish first. Batches that have tasks left continue when "
                        "the cluster starts again, also with tasks that --now stopped; the "
                        "command lists these batches. It returns when every process of the "
                        "cluster has confirmed that it has stopped.\n\n"
                        "It needs only the controller's address and key. For a cluster of fanmill "
                        "up, use fanmill down, which also cleans up the hosts.");
  shutdown->option_group = kExecutionOptions;
  shutdown->AddFlag("--now", options->now, "also stop the running tasks");
  AddTimeout(*shutdown, options->timeout,
             "return after this long in any case; the shutdown continues");
  shutdown->footer =
      "  fanmill shutdown\n"
      "  fanmill shutdown --now --timeout 30s\n\n"
      "Exit codes: 0 all processes stopped, 2 wrong usage, 5 Fanmill itself failed, 6 a process "
      "did not confirm, 128+N ended by signal N.";
  shutdown->run = [&line, options]() -> int {
    if (!ConfirmShutdown(line.cluster)) return kExitUnable;
    return ShutDown(line.cluster, options->now, options->timeout);
  };
}

}  // namespace fanmill::cli
