// fanmill-sink: writes down what became of every task.
#include <cstdint>
#include <string>

#include "lib/core/sink_limits.h"
#include "lib/daemon/daemon.h"
#include "lib/os/clock.h"
#include "lib/transfer/pieces.h"
#include "sink/ledger.h"

namespace fanmill {
namespace {

constexpr uint16_t kSinkPort = 21002;
constexpr uint16_t kFactsOffset = 3;

constexpr char kAbout[] =
    "The sink of a Fanmill cluster. It stores the results of all workers.\n\n"
    "It records the result of each task, reports it to the ventilator, decides when a batch has "
    "ended, and sends results to the commands that read them.";

constexpr char kExamples[] =
    "It uses two ports: the one of --listen (21002) and the third one above it (21005).\n\n"
    "  fanmill-sink                           # for a controller on this machine\n"
    "  fanmill-sink --controller 10.0.0.1 --key cluster.key\n"
    "  fanmill-sink --disk 200G               # use at most 200 GB\n\n"
    "Exit codes: 0 stopped on request, 2 wrong usage, 5 Fanmill itself failed (port in use, disk "
    "full).";

// A new sink on a smaller disk would soon stand still.
constexpr uint64_t kDiskFreeMin = 32 << 20;

// `disk_bytes`: of --disk; 0: it was not given.
absl::StatusOr<int> Serve(const DaemonFlags& flags, uint64_t disk_bytes, uint64_t keep_batches) {
  absl::StatusOr<std::unique_ptr<Daemon>> daemon = Daemon::Start(flags);
  if (!daemon.ok()) return daemon.status();
  const absl::StatusOr<std::string> results = (*daemon)->Bind(Channel::kResults, 0);
  if (!results.ok()) return results.status();
  const absl::StatusOr<std::string> facts = (*daemon)->Bind(Channel::kFacts, kFactsOffset);
  if (!facts.ok()) return facts.status();

  LedgerOptions options;
  (*daemon)->Introduce(options);
  options.controller = (*daemon)->controller();
  options.clock = {BootId(), UnixOffset, TimeAsleep};
  options.folder = (*daemon)->state().path();
  options.disk_bytes = disk_bytes;
  options.keep_batches = keep_batches;
  options.has_own_name = [](const pb::Piece& piece) { return UnpackPiece(piece).has_value(); };
  options.endpoints.set_results(*results);
  options.endpoints.set_facts(*facts);
  options.endpoints.set_has_flows(true);
  Ledger ledger(options);
  return (*daemon)->Run(ledger);
}

int Main(int argc, char** argv) {
  DaemonFlags flags;
  flags.common.program = "fanmill-sink";
  flags.role = "sink";
  flags.journal = "ledger";
  flags.disk_free_min = kDiskFreeMin;
  flags.port = kSinkPort;
  uint64_t keep_batches = LedgerOptions().keep_batches;
  CommandSpec app(flags.common.program, kAbout);
  app.footer = kExamples;
  AddControllerFlag(app, flags.common);
  AddDaemonFlags(app, flags);
  app.option_group = kOutputOptions;
  auto* disk =
      app.AddOption(
             "--disk", flags.journal_bytes,
             "disk space for results, such as 200G. When it is used up, the sink deletes the "
             "results that their owners have read, and then tasks wait for fanmill prune")
          ->Check(Bytes(kSinkDiskMin, kSinkDiskMax))
          ->ValueName("SIZE")
          ->Default("the whole disk of --state, up to 1 TiB");
  app.AddOption(
         "--keep", keep_batches,
         "keep results of the newest N ended batches, and delete the others even if they are "
         "unread")
      ->Range(1, kSinkBatchesMax)
      ->ValueName("N")
      ->Default("all that fit on disk");
  return RunDaemon(
      app, flags.common, argc, argv,
      [&] { return Serve(flags, disk->is_given ? flags.journal_bytes : 0, keep_batches); },
      flags.state);
}

}  // namespace
}  // namespace fanmill

int main(int argc, char** argv) { return fanmill::Main(argc, argv); }
