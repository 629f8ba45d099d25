// NewLines: finds the lines of a report that the last one lacked. It ignores digits, because counts
// and times change all the time.
#ifndef FANMILL_FLEET_JOBS_NEW_LINES_H_
#define FANMILL_FLEET_JOBS_NEW_LINES_H_

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"

namespace fanmill::fleet {

inline std::string WithoutDigits(std::string text) {
  std::erase_if(text, absl::ascii_isdigit);
  return text;
}

class NewLines {
 public:
  std::vector<std::string> Take(const std::vector<std::string>& lines) {
    const std::set<std::string> before = std::exchange(last_, {});
    std::vector<std::string> added;
    for (const std::string& line : lines) {
      if (!before.contains(WithoutDigits(line))) added.push_back(line);
      last_.insert(WithoutDigits(line));
    }
    return added;
  }

 private:
  std::set<std::string> last_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_NEW_LINES_H_
