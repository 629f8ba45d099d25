// Reads a joblog of Fanmill or of GNU parallel. The header decides which column has which fact. The
// file may have been saved by an editor or a spreadsheet, or consist of several logs.
#ifndef FANMILL_BATCH_INPUT_JOBLOG_READER_H_
#define FANMILL_BATCH_INPUT_JOBLOG_READER_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "lib/core/instant.h"

namespace fanmill::cli {

inline constexpr size_t kJoblogLineBytesMax = 16 << 20;

struct LoggedTask {
  std::string command;  // as a shell reads it
  Duration run{0};
  bool ok = false;
};

// Calls `on_task` for each task of the log, and stops at its first error. It skips a last line
// without an end that is incomplete, because a killed program leaves one. An empty file has no
// tasks. `name` is the name of the file in errors.
absl::Status ReadJoblog(int fd, const std::string& name,
                        absl::FunctionRef<absl::Status(const LoggedTask&)> on_task);

// Splits a command at the blanks outside of quotes, and removes the quotes. It expands nothing, so
// two commands have the same words if they differ only in their style of quoting.
std::vector<std::string> UnquotedWords(std::string_view command);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_JOBLOG_READER_H_
