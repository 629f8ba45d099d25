// Reads the replies of rclone, and decides what its errors mean. These functions have no state.
#ifndef FANMILL_LIB_REMOTE_REPLIES_H_
#define FANMILL_LIB_REMOTE_REPLIES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lib/files/remote.h"

namespace fanmill {

struct ObjectFacts {
  bool HasVersion(uint64_t other_size, int64_t other_time_s) const {
    return size == other_size && time_s == other_time_s;
  }

  std::string path = {};
  bool is_folder = false;
  uint64_t size = 0;
  int64_t time_s = 0;      // 0: the server reports no size or no time
  ObjectLabel label = {};  // A listing has none.
};

struct RcloneReply {
  std::string error;          // empty: none
  std::string skipped_error;  // in the statistics of a request
  std::vector<ObjectFacts> objects;
  bool has_answer = false;  // It has a list or an item, which may be empty.
  bool can_move = false;    // This field and the next one describe a store.
  bool has_buckets = false;
};

// Returns nullopt unless the reply is whole and well-formed.
std::optional<RcloneReply> ParseRcloneReply(const std::string& json);
// Takes the reply to core/version.
bool IsRecentRclone(const std::string& json);

struct StoreError {
  enum class Kind {
    kNoObject,
    kNoFolder,   // or no bucket
    kBadObject,  // It is archived, or the store refuses its name.
    kDamaged,    // in the transfer
    kDiskFull,   // on this machine
    kOtherRegion,
    kOutage,
    kBadKey,       // The credentials are missing or unknown, perhaps because they have expired.
    kUnexplained,  // The refusal of a HEAD request has no text.
    kRefused,
  };

  static StoreError Of(const std::string& text);

  Kind kind;
  std::string cause;          // short, and without the ids of requests
  bool is_about_key = false;  // Renewed credentials may end it.
};

std::string JsonString(const std::string& text);

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_REPLIES_H_
