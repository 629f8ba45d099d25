// fanmill demo: the Guide's batch on a cluster of its own, from nothing to the timing report and to
// the end by the kill signal. The main job of ./run.
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/base/stdout.h"
#include "cli/fleet/launch/child_process.h"
#include "cli/fleet/launch/launch.h"
#include "cli/output/follow.h"
#include "lib/client/await.h"
#include "lib/client/batch_writer.h"
#include "lib/core/random.h"
#include "lib/net/keys.h"
#include "lib/os/process.h"
#include "lib/report/timing_report.h"

namespace fanmill::cli {
namespace {

constexpr int kWorkers = 2;
constexpr uint32_t kSlots = 2;
constexpr int kTasks = 100;
constexpr uint64_t kLongestMillis = 100;
constexpr uint64_t kSeed = 1;  // the same tasks each time
constexpr char kShutdownPatience[] = "10s";
constexpr Duration kReadyPatience = Seconds(20);
constexpr Duration kLeavePatience = Seconds(10);
constexpr Duration kDrainPatience = Seconds(2);  // for each process if the demo is interrupted

// A cluster like that of `fanmill up`, but its processes end with this one, and its files too.
class DemoCluster {
 public:
  DemoCluster() = default;
  DemoCluster(const DemoCluster&) = delete;
  DemoCluster& operator=(const DemoCluster&) = delete;
  ~DemoCluster() {
    launch_.reset();
    // The workers, which started last, can still send their results.
    for (auto child = children_.rbegin(); child != children_.rend(); ++child) {
      child->Signal(SIGTERM);
      child->WaitUntilEnded(kDrainPatience);
    }
    children_.clear();
    std::error_code ignored;
    if (!folder_.empty()) std::filesystem::remove_all(folder_, ignored);
  }

  absl::Status Start() {
    const char* const temporary = std::getenv("TMPDIR");
    std::string folder =
        absl::StrCat(temporary == nullptr ? "/tmp" : temporary, "/fanmill-demo-XXXXXX");
    if (mkdtemp(folder.data()) == nullptr) {
      return absl::UnavailableError(
          absl::StrCat("cannot create a temporary folder like ", folder, ": ", ErrorText(errno)));
    }
    folder_ = folder;
    absl::StatusOr<fleet::ClusterRecord> record = fleet::ClusterRecord::Open(folder);
    if (!record.ok()) return record.status();
    record_ = *std::move(record);
    fleet::Plan plan;
    plan.state = folder;
    plan.listen = "127.0.0.1:0";
    plan.key_file = record_->KeyFile();
    plan.workers = kWorkers;
    plan.slots = kSlots;
    if (absl::Status made = MakeKeyFile(plan.key_file); !made.ok()) return made;
    launch_.emplace(
        *record_, plan,
        fleet::LaunchHooks{[] { return SignalSeen() != 0; }, Say, fleet::TiedStart(children_)});
    return launch_->Run(kReadyPatience);
  }

  absl::Status Check() const { return launch_->Check(); }  // not ok after a process has ended
  client::Cluster& client() { return launch_->cluster(); }
  ClusterOptions options() const { return {launch_->controller(), record_->KeyFile()}; }

  // Waits until all processes have left.
  absl::Status AwaitLeaving() const {
    const auto killed = fleet::AwaitEnds(record_->Running(), kLeavePatience);
    if (killed.empty()) return absl::OkStatus();
    return absl::UnavailableError(killed[0].name + " did not stop in time and was killed");
  }

 private:
  std::string folder_;
  std::optional<fleet::ClusterRecord> record_;
  std::vector<fleet::ChildProcess> children_;
  std::optional<fleet::Launch> launch_;
};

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
int RunBatch(DemoCluster& demo) {
  client::Cluster& cluster = demo.client();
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
  DemoCluster demo;
  Say(absl::StrCat("starting a cluster on this machine: controller, ventilator, sink, and ",
                   kWorkers, " workers with ", kSlots, " slots each"));
  if (absl::Status started = demo.Start(); !started.ok()) return Fail(started);
  Say(absl::StrCat("the cluster is ready (controller: ", demo.options().controller,
                   "); running the batch of the ZeroMQ Guide: ", kTasks,
                   " tasks that sleep for 1 to ", kLongestMillis, " ms"));
  const int ran = RunBatch(demo);
  if (SignalSeen() != 0 || ran == kExitUnable) return ran;
  Say("stopping the cluster with the kill signal");
  const int shut = ShutDown(demo.options(), true, kShutdownPatience);
  absl::Status left = demo.AwaitLeaving();
  if (!left.ok()) return Fail(left);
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
