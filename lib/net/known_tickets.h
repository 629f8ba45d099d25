// KnownTickets: a server's view of the file `people`, which follows each change. Thread-safe. R227
#ifndef FANMILL_LIB_NET_KNOWN_TICKETS_H_
#define FANMILL_LIB_NET_KNOWN_TICKETS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "lib/core/bearer.h"
#include "lib/core/instant.h"

namespace fanmill {

class KnownTickets {
 public:
  static constexpr Duration kUsualAge = Millis(500);

  struct Entry {
    std::shared_ptr<const Bearer> bearer;  // null: the key is unknown
    bool is_valid = false;
  };

  explicit KnownTickets(std::string folder) : folder_(std::move(folder)) {}

  // The answer is at most `age_max` old.
  Entry Find(std::string_view public_key, Duration age_max = kUsualAge);
  bool HasAny();

 private:
  void Refresh(Duration age_max);

  const std::string folder_;
  std::mutex mutex_;  // guards the rest
  Instant checked_{};
  std::tuple<uint64_t, int64_t, int64_t, int64_t>
      version_;  // the file's inode, size and time of change
  std::map<std::string, Entry, std::less<>> entries_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_KNOWN_TICKETS_H_
