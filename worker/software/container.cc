#include "worker/software/container.h"

namespace fanmill {

absl::StatusOr<Activation> PrepareContainer(const pb::Spec& spec, const std::string& image,
                                            UseImageTree use_tree, const TransferWatch& watch) {
  return absl::UnimplementedError("containers");
}

}  // namespace fanmill
