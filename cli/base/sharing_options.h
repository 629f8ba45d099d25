// The options with which a batch shares its workers: needs, the priority, the limit of running
// tasks, and the order between batches. lib/client/batch_terms.h checks their values.
#ifndef FANMILL_CLI_BASE_SHARING_OPTIONS_H_
#define FANMILL_CLI_BASE_SHARING_OPTIONS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/client/batch_terms.h"
#include "lib/client/cluster.h"
#include "lib/flags/command_spec.h"

namespace fanmill::cli {

struct SharingOptions {
  client::BatchTerms terms;
  std::vector<std::string> after;  // each is a list such as "12,15-20,last"
  std::vector<std::string> after_any;
  std::string after_each;

  // Adds --cpus, --memory, --need and --max-running, which also work on one machine.
  void AddTo(CommandSpec& app);
  // Adds --on, --not-on, --priority and the three options of order.
  void AddClusterOptionsTo(CommandSpec& app);

  bool HasOrder() const { return !after.empty() || !after_any.empty() || !after_each.empty(); }
  // Replaces the spec's order. It lists the cluster's batches only for `last` or a range.
  absl::Status Resolve(client::Cluster& cluster, pb::Spec& spec) const;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BASE_SHARING_OPTIONS_H_
