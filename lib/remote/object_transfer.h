// Moves one file between this machine and its remote folder. The errors are those of ObjectStore.
// R222, R223
#ifndef FANMILL_LIB_REMOTE_OBJECT_TRANSFER_H_
#define FANMILL_LIB_REMOTE_OBJECT_TRANSFER_H_

#include <cstdint>
#include <string>

#include "lib/remote/object_store.h"

namespace fanmill {

inline constexpr char kHasOtherBytes[] = "it has other bytes";
inline constexpr char kHasChanged[] = "has changed since the batch was submitted";

// Downloads the object to a new file. kInvalidArgument: it no longer has the entry's bytes.
absl::Status FetchObject(const ObjectStore& store, const pb::FileEntry& file,
                         const std::string& local, const TransferWatch& watch);

// Hashes the product of task `number`, uploads it to the batch's staging folder, and turns its
// entry into that of an object. A sent object that has not changed gets no staged name.
absl::Status StageObject(const ObjectStore& store, uint32_t batch, uint64_t number,
                         const std::string& local, const TransferWatch& watch, pb::FileEntry& file);

// Returns ObjectLabel::content for these bytes.
uint64_t LabelOfContent(const pb::Content& content);

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_OBJECT_TRANSFER_H_
