// The options for the order between batches. Only a cluster can resolve their values.
#ifndef FANMILL_BATCH_OPTIONS_SHARING_OPTIONS_H_
#define FANMILL_BATCH_OPTIONS_SHARING_OPTIONS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/client/cluster.h"
#include "lib/flags/command_spec.h"

namespace fanmill::cli {

struct SharingOptions {
  std::vector<std::string> after;  // each is a list such as "12,15-20,last"
  std::vector<std::string> after_any;
  std::string after_each;
  bool allow_stale = false;

  void AddTo(CommandSpec& app);

  bool HasOrder() const { return !after.empty() || !after_any.empty() || !after_each.empty(); }
  // Returns an error if the batch cannot have this order.
  absl::Status CheckFor(const pb::Spec& spec) const;
  // Replaces the spec's order. It lists the cluster's batches only for `last` or a range.
  absl::Status Resolve(client::Cluster& cluster, pb::Spec& spec) const;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_SHARING_OPTIONS_H_
