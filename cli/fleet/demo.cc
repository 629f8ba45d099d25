// fanmill demo: the Guide's batch on a cluster of its own, from nothing to the timing report and to
// the end by the kill signal. The main job of ./run.
#include <string>

#include "absl/strings/str_cat.h"
#include "batch/output/follow.h"
#include "cli/fleet/shutdown.h"
#include "fleet/launch/launch.h"
#include "fleet/temporary_cluster.h"
#include "lib/client/await.h"
#include "lib/client/batch_writer.h"
#include "lib/core/random.h"
#include "lib/report/timing_report.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr int kWorkers = 2;
constexpr uint32_t kSlots = 2;
constexpr int kTasks = 100;
constexpr uint64_t kLongestMillis = 100;
constexpr uint64_t kSeed = 1;  // the same tasks each time
constexpr char kShutdownPatience[] = "10s";
constexpr Duration kLeavePatience = Seconds(10);

// A status that may have several lines of a log in it.
int Fail(const absl::Status& status) {
  if (SignalSeen() != 0) {
    Say("interrupted: stopping the cluster");
    return kExitSignalBase + SignalSeen();
  }
  Say(std::string(status.message()));
  return kExitUnable;
}

// The Guide's: each task sleeps between 1 and 100 ms, drawn at random, and its cost is declared.
absl::StatusOr<uint32_t> SubmitGuidesBatch(client::Cluster& cluster) {
  pb::Spec spec = client::NewSpec("sleep");
  spec.set_name("the Guide's batch");
  spec.set_min_workers(kWorkers);
  auto writer = client::BatchWriter::Open(cluster, spec);
  if (!writer.ok()) return writer.status();
  Random random(kSeed);
  for (int i = 0; i < kTasks; ++i) {
    const Duration cost = Millis(static_cast<int64_t>(random.Uniform(kLongestMillis) + 1));
    absl::Status added = (*writer)->Add(absl::StrCat(cost.count()), cost);
    if (!added.ok()) return added;
  }
  if (absl::Status sealed = (*writer)->Seal(); !sealed.ok()) return sealed;
  return (*writer)->batch();
}

// Returns the exit code once the batch has ended and its report was printed.
int RunBatch(fleet::Launch& demo) {
  client::Cluster& cluster = demo.cluster();
  absl::StatusOr<uint32_t> batch = SubmitGuidesBatch(cluster);
  if (!batch.ok()) return Fail(batch.status());
  absl::Status health;
  const auto stop = [&demo, &health] { return !(health = demo.Check()).ok(); };
  Output nothing;
  absl::StatusOr<Followed> followed = Follow(cluster, *batch, nothing, {.stop = stop});
  if (!health.ok()) return Fail(health);
  if (!followed.ok()) return Fail(followed.status());
  if (!followed->ended) return Fail(absl::CancelledError("the batch did not end"));
  absl::StatusOr<pb::BatchReport> report = client::AwaitReport(cluster, *batch, true);
  if (!report.ok()) return Fail(report.status());
  const int printed = PrintOut(ToText(MakeTimingReport(*report)));
  return printed == kExitOk ? Conclude(*batch, *followed) : printed;
}

int Demo() {
  WatchSignals();
  TemporaryCluster demo;
  Say(absl::StrCat("starting a cluster on this machine: controller, ventilator, sink, and ",
                   kWorkers, " workers with ", kSlots, " slots each"));
  const absl::StatusOr<ClusterOptions> options = demo.StartHere(kWorkers, kSlots);
  if (!options.ok()) return Fail(options.status());
  Say(absl::StrCat("the cluster is ready (controller: ", options->controller,
                   "); running the batch of the ZeroMQ Guide: ", kTasks,
                   " tasks that sleep for 1 to ", kLongestMillis, " ms"));
  const int ran = RunBatch(demo.launch());
  if (SignalSeen() != 0 || ran == kExitUnable) return ran;
  Say("stopping the cluster with the kill signal");
  const int shut = ShutDown(*options, true, kShutdownPatience);
  if (const auto killed = fleet::AwaitEnds(demo.Running(), kLeavePatience); !killed.empty()) {
    return Fail(absl::UnavailableError(killed[0].name + " did not stop in time and was killed"));
  }
  if (shut == kExitOk) Say("no processes or files are left");
  return ran == kExitOk ? shut : ran;
}

}  // namespace

void AddDemo(CommandSpec& app, CommandLine& line) {
  CommandSpec* demo = app.AddSubcommand(
      "demo",
      "Show a small cluster at work.\n\n"
      "The command starts a controller, a ventilator, a sink and two workers on free ports of this "
      "machine and in a temporary folder. They run the batch of the ZeroMQ Guide: 100 tasks that "
      "sleep from 1 to 100 ms. The command then prints where the time went, stops the cluster and "
      "deletes the folder.");
  demo->footer = "  fanmill demo";
  demo->run = [] { return Demo(); };
}

}  // namespace fanmill::cli
