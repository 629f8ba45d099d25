// Reads the log of one of Fanmill's programs. Pure.
#ifndef FANMILL_FLEET_LAUNCH_LOG_LINES_H_
#define FANMILL_FLEET_LAUNCH_LOG_LINES_H_

#include <string>
#include <vector>

#include "absl/strings/str_split.h"

namespace fanmill::fleet {

struct LogLine {
  // Such as "started". Other output has no event: that of a setup or of Slurm, and the error with
  // which a program ends.
  std::string event;
  std::string text;  // the event's field "text", or else the whole line
};

// Omits blank lines.
inline std::vector<LogLine> ParseLog(const std::string& log) {
  std::vector<LogLine> lines;
  for (const auto piece : absl::StrSplit(log, '\n', absl::SkipWhitespace())) {
    const std::string line(piece);
    const auto field = [&line](const std::string& start, char end) {
      const size_t at = line.find(start, line.find("level="));
      const std::string rest = at == std::string::npos ? "" : line.substr(at + start.size());
      return rest.substr(0, rest.find(end));  // A full disk may have cut the line.
    };
    const std::string text = field(" text=\"", '"');
    lines.push_back({field(" event=", ' '), text.empty() ? line : text});
  }
  return lines;
}

// Returns true if the last line is no event.
inline bool EndsWithError(const std::string& log) {
  const std::vector<LogLine> lines = ParseLog(log);
  return !lines.empty() && lines.back().event.empty();
}

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_LAUNCH_LOG_LINES_H_
