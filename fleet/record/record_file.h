// The text files in a cluster's directory. A missing file is the same as an empty one.
#ifndef FANMILL_FLEET_RECORD_RECORD_FILE_H_
#define FANMILL_FLEET_RECORD_RECORD_FILE_H_

#include <unistd.h>

#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/os/file.h"

namespace fanmill::fleet {

inline std::string RecordText(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

inline std::string FirstRecordLine(const std::string& path) {
  std::string line;
  std::ifstream file(path);
  std::getline(file, line);
  return line;
}

inline std::vector<std::string> RecordLines(const std::string& path) {
  std::vector<std::string> lines;
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) lines.push_back(line);
  return lines;
}

// Returns the text of a file with options of workers, in the present format. Up to 0.3.0, --cache*
// and --serve* had marks of their own. Commands without the lock read these files too, so each
// reader converts them, and the next writer stores the result.
inline std::string MigratedText(const std::string& path, const std::string& option_key = "") {
  const std::string key = "\n" + option_key + " ";
  return absl::StrReplaceAll("\n" + RecordText(path),
                             {{" #newer: ", " "}, {"\nnewer_option ", key}})
      .substr(1);
}

inline std::vector<std::string> MigratedLines(const std::string& path,
                                              const std::string& option_key = "") {
  return absl::StrSplit(MigratedText(path, option_key), '\n', absl::SkipEmpty());
}

// Replaces the file in one step. Deletes it if there are no lines.
inline absl::Status WriteRecordLines(const std::string& path,
                                     const std::vector<std::string>& lines) {
  if (!lines.empty()) return ReplaceFile(path, absl::StrJoin(lines, "\n") + "\n", false);
  unlink(path.c_str());
  return absl::OkStatus();
}

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_RECORD_RECORD_FILE_H_
