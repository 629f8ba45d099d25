// Reads a text through a source of values, such as TableSource, as if it were a file.
#ifndef FANMILL_TESTS_FUZZ_ROWS_H_
#define FANMILL_TESTS_FUZZ_ROWS_H_

#include <sys/mman.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "batch/input/line_reader.h"
#include "lib/core/check.h"
#include "lib/os/file.h"

namespace fanmill::fuzz {

using Rows = std::vector<std::vector<std::string>>;

inline FileDescriptor FileWith(std::string_view text) {
  FileDescriptor file(memfd_create("input", MFD_CLOEXEC));
  FANMILL_CHECK(WriteAllAt(file.get(), text, 0));
  return file;
}

// Returns the values of every task, or nothing if the source reports an error.
template <class Source, class Format>
std::optional<Rows> ReadRows(std::string_view text, const Format& format) {
  const FileDescriptor file = FileWith(text);
  Source source(cli::LineReader(file.get(), "input"), format);
  Rows rows;
  std::vector<std::string_view> values;
  while (true) {
    const absl::StatusOr<cli::Got> got = source.Next(Duration{0}, values);
    if (!got.ok()) return std::nullopt;
    if (*got == cli::Got::kEnd) return rows;
    if (*got == cli::Got::kOne) rows.emplace_back(values.begin(), values.end());
  }
}

}  // namespace fanmill::fuzz

#endif  // FANMILL_TESTS_FUZZ_ROWS_H_
