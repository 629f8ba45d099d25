// Prepares the image of a batch on this host. R209
#ifndef FANMILL_WORKER_SOFTWARE_CONTAINER_H_
#define FANMILL_WORKER_SOFTWARE_CONTAINER_H_

#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/files/content.h"
#include "lib/transfer/watch.h"
#include "worker/process/activation.h"

namespace fanmill {

// Returns the image's folder in the cache, which stays as long as the batch. If the host has no
// intact one, `fill` first creates it at the given path, under a lock.
using UseImageTree = absl::FunctionRef<absl::StatusOr<std::string>(
    absl::FunctionRef<absl::Status(const std::string& path)> fill)>;

// `image` is a name, or an absolute path on this host. `homes` is a path for the homes of the
// tasks, which the caller deletes after the batch; if it is empty, they get none. It may take long.
absl::StatusOr<Activation> PrepareContainer(const pb::Spec& spec, const std::string& image,
                                            const std::string& homes, UseImageTree use_tree,
                                            const TransferWatch& watch);

// Returns the temporary home of the slot, which counts from 1, or "".
std::string ContainerHome(const Activation& software, uint32_t slot);
// It skips hidden names, which hold caches, and empty files, which may be mount points.
std::vector<std::string> FilesInContainerHome(const std::string& home);

}  // namespace fanmill

#endif  // FANMILL_WORKER_SOFTWARE_CONTAINER_H_
