// The error line of a failed attempt: the last line of its stderr, in which the task's own values
// are marked. Without the marks, "a.jpg: bad header" and "b.jpg: bad header" are two causes. R141
#ifndef FANMILL_LIB_DETAILS_ERROR_LINE_H_
#define FANMILL_LIB_DETAILS_ERROR_LINE_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "proto/fanmill.pb.h"

namespace fanmill {

// A mark is: kMarkBegin, the name of a placeholder without its braces, kMarkValue, the value,
// kMarkEnd. An empty value is unknown, or differs between attempts.
inline constexpr char kMarkBegin = '\x01';
inline constexpr char kMarkValue = '\x02';
inline constexpr char kMarkEnd = '\x03';

inline constexpr size_t kErrorTailBytes = 4096;   // the end of stderr that is searched for the line
inline constexpr size_t kLineTextBytesMax = 300;  // outside the marks; the line is cut there
inline constexpr size_t kMarksPerLineMax = 8;     // likewise
inline constexpr size_t kMarkedValuesMax = 64;    // further values of a task stay unmarked

struct OwnValue {
  std::string name;  // of its placeholder: "", "2", "photo", "photo/."
  std::string text;
};

// Returns the values in a payload, and their parts such as {/} and {.}.
std::vector<OwnValue> OwnValuesOf(const v1::Spec& spec, std::string_view payload);

// Returns the error line of `err`, at most kErrorLineBytesMax bytes. A value is marked only where
// it is no part of a longer word or number. Of overlapping values, the first and longest wins.
std::string MarkErrorLine(std::string_view err, const std::vector<OwnValue>& values = {});

// Returns the last line that is not empty, and removes it from the text.
std::string_view TakeLastLine(std::string_view& text);
// Returns the last line of a command's stderr. A report of the strict shell counts only if there is
// no other line, because the failed command's own message tells more. R288
std::string_view LastCommandLine(std::string_view err);
// Returns where the worker's quote of a tool's last lines begins, or npos.
size_t FindToolLines(std::string_view err);
// Returns the last line of a task's stderr, without such a quote.
std::string_view LastErrorLine(std::string_view err);

}  // namespace fanmill

#endif  // FANMILL_LIB_DETAILS_ERROR_LINE_H_
