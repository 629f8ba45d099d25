// fanmill start: releases a held batch.
#include <memory>
#include <string>

#include "batch/options/batch_names.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

int Start(const ClusterOptions& options, const std::string& name) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const absl::StatusOr<NamedBatch> named = FindBatch(**cluster, name);
  const absl::Status started = named.ok() ? (*cluster)->Start(named->batch) : named.status();
  return started.ok() ? kExitOk : Complain(started);
}

}  // namespace

void AddStart(CommandSpec& app, CommandLine& line) {
  auto batch = std::make_shared<std::string>();
  CommandSpec* start = app.AddSubcommand("start", "Start a batch that was submitted with --hold.");
  AddBatchName(*start, *batch)->Required();
  start->footer =
      "  batch=$(fanmill submit --hold -a jobs.txt -- ./job {})\n"
      "  fanmill start $batch";
  start->run = [&line, batch] { return Start(line.cluster, *batch); };
}

}  // namespace fanmill::cli
