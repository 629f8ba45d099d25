// Warnings: logs a warning the first time, and again whenever its count has doubled, so that no
// peer can fill the log.
#ifndef FANMILL_RELAY_WARNINGS_H_
#define FANMILL_RELAY_WARNINGS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "lib/core/instant.h"

namespace fanmill::relay {

class Warnings {
 public:
  // `event`: its name and fields, such as "refused peer=10.0.0.7".
  void Log(const std::string& event, std::string_view text);

 private:
  static constexpr size_t kKindsMax = 1024;  // further kinds share one count
  static constexpr Duration kCountFor = Seconds(3600);

  std::map<std::string, uint64_t> counts_;
  Instant reset_at_{};
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_WARNINGS_H_
