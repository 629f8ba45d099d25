// Reads the lists of the files that a batch has returned so far, without the files.
#ifndef FANMILL_LIB_CLIENT_RETURNED_LISTS_H_
#define FANMILL_LIB_CLIENT_RETURNED_LISTS_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/client/result_reader.h"

namespace fanmill::client {

// The only error of a list is kDataLoss.
using TakeList = absl::FunctionRef<void(const ResultHead&, const absl::StatusOr<pb::FileList>&)>;

// Calls `take` for each further result of the reader.
absl::Status ReadReturnedLists(Cluster& cluster, uint32_t batch, ResultReader& reader,
                               TakeList take);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_RETURNED_LISTS_H_
