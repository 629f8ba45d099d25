// The hint for a confined task that has met a closed path. Only root can read the kernel's record
// of refusals, so the hint follows from the task's errors. R302
#ifndef FANMILL_LIB_COMMAND_CONFINED_HINT_H_
#define FANMILL_LIB_COMMAND_CONFINED_HINT_H_

#include <algorithm>
#include <string>
#include <string_view>

namespace fanmill {

// These are the words of the C library, Python, Node and Java.
inline bool ShowsRefusedPath(std::string_view errors) {
  constexpr const char* kWords[] = {"ermission denied", "PermissionError", "EACCES",
                                    "AccessDenied"};
  return std::ranges::any_of(
      kWords, [errors](const char* words) { return errors.find(words) != std::string_view::npos; });
}

inline std::string ConfinedHint(const std::string& owner) {
  return "the tasks of a ticket run as the worker's user, but cannot open that user's home, write "
         "to /tmp, or create a file beside a closed folder; send the files, or use $HOME or "
         "$TMPDIR. The administrator can open a folder with fanmill up --open DIR, or lift the "
         "limits with fanmill trust " +
         owner;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_CONFINED_HINT_H_
