// Settling: decides when the files of a running task form a consistent set. No program can know
// that for certain, so it follows the task's rhythm: each file has to rest for half of the time
// between its last two changes, and no process may have it open for writing. R294
#ifndef FANMILL_LIB_FILES_SETTLING_H_
#define FANMILL_LIB_FILES_SETTLING_H_

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "lib/core/instant.h"

namespace fanmill {

inline constexpr Duration kRestMax = Seconds(10);
// A file that stays open for so long, such as a database, counts as a log.
inline constexpr Duration kOpenAsLogAfter = Seconds(600);

class Settling {
 public:
  struct Sight {
    std::string path;
    uint64_t version;  // It differs after each change.
    Instant changed;
    bool is_open = false;  // for writing
  };

  // The rests halve for each `patience` in which the files have never rested together.
  Settling(Instant began, Duration patience)
      : patience_(patience), began_(began), last_new_(began) {}

  // Takes all files. Returns the time from which they are consistent unless they change, or kNever
  // while one is being written.
  Instant Look(Instant now, std::span<const Sight> files);
  // A log is valid at any length, so it delays no set.
  bool IsLog(const std::string& path) const;

 private:
  struct File {
    uint64_t version = 0;
    Instant changed{};
    Duration rest{0};
    Duration period{0};  // between its last two changes, or from the task's start to its first
    bool is_rewritten = false;
    Instant open_since = kNever;
    bool is_log = false;
  };

  Duration RestOfNew(Instant changed) const;
  // Returns until when the set waits for a file that usually follows the newest one.
  Instant AwaitsFollowerUntil() const;

  const Duration patience_;
  const Instant began_;
  std::map<std::string, File> files_;
  Instant last_new_;  // when the last new file appeared
  Duration new_rest_{0};
  Instant deletions_rest_{};
  Instant looked_{};
  Duration restless_{0};  // since the files have last rested, without the times of open ones
};

}  // namespace fanmill

#endif  // FANMILL_LIB_FILES_SETTLING_H_
