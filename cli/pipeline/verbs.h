// The verbs of `fanmill pipeline`. Each returns the exit code.
#ifndef FANMILL_CLI_PIPELINE_VERBS_H_
#define FANMILL_CLI_PIPELINE_VERBS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/terminal/command.h"
#include "pipeline/costs/capacity.h"
#include "pipeline/driver/run_folder.h"

namespace fanmill::pipeline {

struct Request {
  std::string shown = "pipeline.toml";
  std::string state;
  uint32_t slots = 0;
  Words offers;
  bool wait = false;
  bool json = false;
  bool dot = false;
  bool is_dry_run = false;
  std::string html;
  std::string timeout;

  rows::Order order;  // for a new run, with all variables
  RunFolder folder{""};
};

int Plan(const Request& request);
int Run(const Request& request);
int Submit(const Request& request);
int Status(const Request& request);
int Wait(const Request& request);
int Cancel(const Request& request);
int Report(const Request& request);
int Clean(const Request& request);

// The process that `submit` leaves behind. REQUIRES: its stdin has the folder's lock.
int Drive(const std::string& state, const RunFolder& folder);

// Returns a connection whose controller has replied. kFailedPrecondition: the cluster is down.
// Without a patience, it outlasts an outage as a Submission does.
absl::StatusOr<std::unique_ptr<client::Cluster>> Reach(const std::string& state,
                                                       const rows::Order& order,
                                                       std::optional<Duration> patience);
Fleet ReadyWorkers(const pb::CommandReply& status);
// Cancels the batches of the folder's log, and deletes the log. REQUIRES: the caller has the lock.
absl::Status CancelLogged(client::Cluster& cluster, const RunFolder& folder);

// Registers `pipeline`, and the unlisted command of the driver.
void AddCommands(CommandSpec& app, cli::CommandLine& line);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_VERBS_H_
