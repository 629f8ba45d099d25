// Checks the keys of a stage that are newer than pipelines themselves. R153
#ifndef FANMILL_CLI_PIPELINE_DRIVER_NEWER_KEYS_H_
#define FANMILL_CLI_PIPELINE_DRIVER_NEWER_KEYS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "lib/client/cluster.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"

namespace fanmill::pipeline {

// Returns an error if the cluster would ignore a key of the stage that has this spec.
inline absl::Status RequireNewerKeys(client::Cluster& cluster, const v1::Spec& spec) {
  absl::Status status;
  const auto require = [&](uint32_t revision, const char* what) {
    if (status.ok()) status = cluster.Require(revision, what);
  };
  if (spec.has_software()) require(kRevisionSoftware, "the keys 'software' and 'container'");
  if (!spec.software().mounts().empty()) require(kRevisionMounts, "the key 'mount'");
  if (!spec.secrets().empty()) require(kRevisionTeam, "the key 'secret'");
  if (spec.needs().pin()) require(kRevisionShares, "the key 'pin'");
  if (FindShare(spec.needs()) != nullptr) require(kRevisionShares, "a share in the key 'need'");
  return status;
}

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_DRIVER_NEWER_KEYS_H_
