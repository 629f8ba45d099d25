// LineReader: the lines of a file or pipe, without waiting for a slow writer longer than asked.
#ifndef FANMILL_BATCH_INPUT_LINE_READER_H_
#define FANMILL_BATCH_INPUT_LINE_READER_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "batch/input/input_rules.h"
#include "batch/input/value_source.h"
#include "lib/command/option_name.h"
#include "lib/core/instant.h"

namespace fanmill::cli {

// A line ends in a newline, with or without a carriage return before it, or in a NUL. In a text
// without any newline it ends in a carriage return. A text may begin with a byte order mark, which
// is not part of the first line.
enum class LineEnd { kNewline, kNul };

// Ends a message about a stray carriage return. With -s, tr also turns CR CR LF into one line end.
inline constexpr char kConvertReturns[] =
    "contains a carriage return. If lines end in it, convert them first: tr -s '\\r' '\\n' < FILE";

// How long a check waits for input that the first task does not need.
inline constexpr Duration kLookAheadPatience = Millis(200);

class LineReader {
 public:
  struct Line {
    std::string text;
    std::string_view end;  // as line_end() has returned it
  };

  // `name` is what errors call it. The descriptor stays the caller's.
  LineReader(int fd, std::string name, LineEnd end = LineEnd::kNewline,
             InputRules rules = kNewestRules, OptionName name_of = AsTyped);

  // Waits up to `timeout` for the next line, which comes without its end and is good until the
  // next call; a last line without one counts. A line of more than kTaskPayloadBytesMax bytes or
  // with a NUL byte is an error that names it, and so is a file that is no plain text. A signal
  // ends the wait early.
  absl::StatusOr<Got> Next(Duration timeout, std::string_view& line);
  // Makes Next return `lines` again, which follow the first `before` lines, and then `error` if it
  // is one. REQUIRES: they are the last lines that it has returned.
  void PutBack(uint64_t before, std::deque<Line> lines, absl::Status error = absl::OkStatus());
  uint64_t lines() const { return lines_; }  // returned so far
  // How the last line ended, for a cell that goes on behind it: "\n", "\r\n" or "\r". By the first
  // rules it is always "\n".
  std::string_view line_end() const { return line_end_; }
  InputRules rules() const { return rules_; }
  // Whether a line contains a carriage return, though not all lines end in it.
  bool HasStrayReturn(std::string_view line) const {
    return end_mark_ == '\n' && rules_ != InputRules::kFirst && line.find('\r') != line.npos;
  }
  std::string Where() const { return Where(lines_); }
  std::string Where(uint64_t line) const;  // "line 3 of stdin"
  const std::string& name() const { return name_; }
  OptionName name_of() const { return name_of_; }
  std::string NameOf(const std::string& option) const { return name_of_(option); }
  std::string ShellName() const;  // for a command in a message; FILE stands for stdin

 private:
  absl::StatusOr<Got> Take(size_t end, size_t next, std::string_view& line);
  bool IsEmptyText() const;
  bool HasReturnsOnly() const;
  absl::Status Read(Duration timeout);

  int fd_;
  std::string name_;
  char end_mark_;
  InputRules rules_;
  OptionName name_of_;
  std::unique_ptr<char[]> buffer_;  // untouched where nothing was read
  size_t begin_ = 0;                // of what was read and not returned
  size_t end_ = 0;
  size_t looked_ = 0;  // no end of a line in [begin_, looked_)
  bool ended_ = false;
  Duration stop_patience_ = Seconds(2);  // so long an end may wait for the signal behind it
  uint64_t lines_ = 0;
  std::string_view line_end_ = "\n";
  std::deque<Line> put_back_;
  absl::Status put_back_error_;
  std::string returned_;  // the last line that came from put_back_
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_LINE_READER_H_
