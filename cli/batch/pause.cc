// fanmill pause and fanmill resume: stop and continue the start of a batch's tasks.
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/submit/steering.h"
#include "lib/client/await.h"
#include "lib/core/names.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

// The controller learns of the change from the ventilator within this time.
constexpr Duration kPauseShownDelayMax = Seconds(1);

struct PauseOptions {
  bool pause = true;  // false: resume
  std::vector<std::string> batches;
  bool others = false;

  const char* verb() const { return pause ? "pause" : "resume"; }
};

bool IsPausable(const client::BatchStatus& batch) {
  return !batch.ended() && !batch.is_cancelled();
}

absl::Status CheckPausable(client::Cluster& cluster, uint32_t batch, const char* verb) {
  const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
  if (!status.ok() || IsPausable(*status)) return status.status();
  const std::string end = absl::StrCat("has ended (", std::string(PhaseName(status->phase)), ")");
  return absl::FailedPreconditionError(absl::StrCat("batch ", batch, " ",
                                                    status->ended() ? end : "is being cancelled",
                                                    ": there is nothing to ", verb));
}

// A `fanmill status` right after this command shall show the change.
void AwaitPauseShown(client::Cluster& cluster, uint32_t batch, bool paused, Instant deadline) {
  for (client::EverLonger pause; Now() < deadline; WaitFor(pause.Next())) {
    const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
    if (!status.ok() || !IsPausable(*status) || status->progress.paused() == paused) return;
  }
}

std::string PauseOutcome(uint32_t batch, bool paused) {
  if (!paused) return absl::StrCat("batch ", batch, " continues");
  return absl::StrCat("batch ", batch, " is paused");
}

// The exit code is the first that is not 0.
int PauseOrResume(const ClusterOptions& options, const PauseOptions& wanted) {
  WatchSignals();
  auto connected = Connect(options);
  if (!connected.ok()) return Complain(connected.status());
  client::Cluster& cluster = **connected;
  const auto batches =
      FindBatches(cluster, wanted.batches, {.others = wanted.others, .changes = true}, IsPausable);
  if (!batches.ok()) return Complain(batches.status());
  int code = kExitOk;
  std::vector<Steering> accepted;
  for (const NamedBatch& named : *batches) {
    Steering steering(cluster, named.batch,
                      wanted.pause ? pb::SteerBatch::PAUSE : pb::SteerBatch::RESUME);
    absl::Status status = CheckPausable(cluster, named.batch, wanted.verb());
    if (status.ok()) status = steering.Request();
    if (absl::IsUnavailable(status) || absl::IsCancelled(status)) return Complain(status);
    if (status.ok()) {
      accepted.push_back(steering);
    } else if (!named.from_range || !absl::IsFailedPrecondition(status)) {
      const int refused = Complain(status);
      if (code == kExitOk) code = refused;
    }
  }
  for (Steering& steering : accepted) {
    const int awaited =
        steering.Await([&] { return PauseOutcome(steering.batch(), wanted.pause); });
    if (code == kExitOk) code = awaited;
    if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
  }
  const Instant deadline = Now() + kPauseShownDelayMax;
  for (const Steering& steering : accepted) {
    AwaitPauseShown(cluster, steering.batch(), wanted.pause, deadline);
  }
  return code;
}

void AddPauseOptions(CommandSpec& command, CommandLine& line, bool pause) {
  auto options = std::make_shared<PauseOptions>();
  options->pause = pause;
  AddBatchNames(command, options->batches, {.range = true})->Required();
  AddOthersFlag(command, options->others);
  command.run = [&line, options] { return PauseOrResume(line.cluster, *options); };
}

}  // namespace

void AddPause(CommandSpec& app, CommandLine& line) {
  CommandSpec* pause = app.AddSubcommand(
      "pause",
      "Start no more tasks of batches until fanmill resume.\n\n"
      "Running tasks finish, and other batches get the free slots. The command returns when no "
      "worker will start another task of the batches. A pause survives a restart of the cluster.");
  pause->footer =
      "  fanmill pause 12\n"
      "  fanmill pause 12-20                    # your unfinished batches among these\n\n"
      "Exit codes: 0 paused, 2 wrong usage or no such batch, 5 the batch has ended or Fanmill "
      "itself failed, 6 a worker did not confirm, 128+N ended by signal N.";
  AddPauseOptions(*pause, line, true);
}

void AddResume(CommandSpec& app, CommandLine& line) {
  CommandSpec* resume = app.AddSubcommand(
      "resume",
      "Continue batches after fanmill pause.\n\n"
      "A batch that is not paused stays as it is. For a batch that was submitted with --hold, use "
      "fanmill start. For a stopped fanmill run, use fanmill continue.");
  resume->footer =
      "  fanmill resume last\n\n"
      "Exit codes: 0 success, 2 wrong usage or no such batch, 5 the batch has ended or Fanmill "
      "itself failed, 128+N ended by signal N.";
  AddPauseOptions(*resume, line, false);
}

}  // namespace fanmill::cli
