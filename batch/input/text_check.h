// Recognises files that are no plain text by how they begin, such as UTF-16, .gz and .xlsx.
#ifndef FANMILL_BATCH_INPUT_TEXT_CHECK_H_
#define FANMILL_BATCH_INPUT_TEXT_CHECK_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace fanmill::cli {

// Returns the name of an input as a word of a shell command. FILE stands for stdin.
std::string FileInCommand(const std::string& name);

// Returns an error if the input is no plain text: it names the format and the command that converts
// it. `name` is that of the file, or "stdin". Values that end in NUL may begin with any bytes, so
// two ASCII characters have to show that they are UTF-16.
absl::Status CheckIsText(std::string_view beginning, const std::string& name, bool ends_in_nul);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_TEXT_CHECK_H_
