// fanmill start: releases a held batch.

#include "cli/base/command.h"

namespace fanmill::cli {
namespace {

int Start(const ClusterOptions& options, uint32_t batch) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  if (absl::Status started = (*cluster)->Start(batch); !started.ok()) return Complain(started);
  return kExitOk;
}

}  // namespace

void AddStart(CommandSpec& app, CommandLine& line) {
  auto batch = std::make_shared<uint32_t>(0);
  CommandSpec* start = app.AddSubcommand("start", "Start a batch that was submitted with --hold.");
  AddBatchNumber(*start, *batch)->Required();
  start->footer =
      "  batch=$(fanmill submit --hold -a jobs.txt -- ./job {})\n"
      "  fanmill start $batch";
  start->run = [&line, batch] { return Start(line.cluster, *batch); };
}

}  // namespace fanmill::cli
