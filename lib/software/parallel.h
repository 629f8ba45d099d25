// Runs the parts of a long piece of work on several threads.
#ifndef FANMILL_LIB_SOFTWARE_PARALLEL_H_
#define FANMILL_LIB_SOFTWARE_PARALLEL_H_

#include <cstddef>

#include "absl/functional/function_ref.h"
#include "lib/transfer/watch.h"

namespace fanmill {

// Calls `part` for each index below `count`, and returns the first error. Each part gets a watch
// for its own thread; only the caller's thread calls `watch`, with the hashed bytes of all parts.
absl::Status RunParts(size_t count, const TransferWatch& watch,
                      absl::FunctionRef<absl::Status(size_t, const TransferWatch&)> part);

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_PARALLEL_H_
