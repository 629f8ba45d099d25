// Checks the terms on which a batch shares a cluster: its needs, its priority, its limit and its
// earlier batches. The command and the public library both use these checks, because a server drops
// an invalid spec without a reply. R162 to R170
#ifndef FANMILL_LIB_CLIENT_BATCH_TERMS_H_
#define FANMILL_LIB_CLIENT_BATCH_TERMS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/client/cluster.h"

namespace fanmill::client {

// The values of the options with these names. Zero or an empty value stands for an absent option.
struct BatchTerms {
  uint32_t cpus = 0;
  std::string memory;             // "8G", or "8G,32G"
  std::vector<std::string> need;  // each is "gpu", "gpu=2", or a list such as "gpu=2,licence"
  std::vector<std::string> on;    // each is a tag, or a list such as "ssd,h7"
  std::vector<std::string> not_on;
  int32_t priority = 0;
  uint32_t max_running = 0;
};

// Returns the name under which the user knows an option such as "--not-on", for an error.
using OptionName = std::string (*)(const std::string& option);
inline std::string AsTyped(const std::string& option) { return option; }

// Each option that is present replaces its part of the spec. The spec keeps its other parts.
// REQUIRES: the spec has its handler.
absl::Status WriteTerms(const BatchTerms& terms, pb::Spec& spec, OptionName name = AsTyped);

// Returns an error if the cluster would ignore a term of the spec, or if an earlier batch does not
// exist (kNotFound). The work does not depend on the number of batches in the cluster.
absl::Status RequireTerms(Cluster& cluster, const pb::Spec& spec, OptionName name = AsTyped);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_BATCH_TERMS_H_
