// Makes a conda environment or a venv usable on this host. R209
#ifndef FANMILL_WORKER_SOFTWARE_ENVIRONMENT_SETUP_H_
#define FANMILL_WORKER_SOFTWARE_ENVIRONMENT_SETUP_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/files/content.h"
#include "lib/transfer/watch.h"
#include "worker/process/activation.h"

namespace fanmill {

// Creates the tree from the archives, and checks that its Python starts here. It fails as Unpack
// does.
absl::Status InstallEnvironment(const pb::Software& software,
                                const std::vector<std::string>& archives, const std::string& tree,
                                const TransferWatch& watch);

// `tree` is the spec's own folder, or the result of InstallEnvironment. `editables` has the
// variables of the other trees.
absl::StatusOr<Activation> ActivateEnvironment(const pb::Spec& spec, const std::string& tree,
                                               const Variables& editables,
                                               const TransferWatch& watch);

}  // namespace fanmill

#endif  // FANMILL_WORKER_SOFTWARE_ENVIRONMENT_SETUP_H_
