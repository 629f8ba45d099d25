#include "lib/flags/checks.h"

#include <algorithm>
#include <optional>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/duration_text.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"

namespace fanmill {
namespace {

std::string BytesText(uint64_t bytes) {
  return bytes < 1024 ? absl::StrCat(bytes) : FormatSize(bytes);
}

}  // namespace

bool ReadNumber(std::string& text, uint64_t least, uint64_t most) {
  uint64_t number = 0;
  if (!absl::SimpleAtoi(text, &number) || number < least || number > most) return false;
  text = absl::StrCat(number);
  return true;
}

ValueCheck Bytes(uint64_t least, uint64_t most) {
  return [least, most](std::string& text) {
    uint64_t bare = 0;
    const std::optional<uint64_t> bytes = absl::SimpleAtoi(text, &bare) ? bare : ParseSize(text);
    if (!bytes.has_value() || *bytes < least || *bytes > most) {
      return absl::StrCat("'", Printable(text, kTypedBytesShown), "' is ",
                          bytes.has_value() ? "out of range: write a size"
                                            : "not a size: write a number of bytes, or one with "
                                              "K, M, G or T, such as 64M,",
                          " from ", BytesText(least), " to ", BytesText(most));
    }
    text = absl::StrCat(*bytes);
    return std::string();
  };
}

Option* AddDuration(CommandSpec& app, const std::string& name, Duration& to, Duration least,
                    const std::string& text) {
  const auto check = [least](const std::string& typed) {
    const Duration duration = ParseDuration(typed).value_or(Duration::min());
    if (duration >= least) return std::string();
    return absl::StrCat("'", Printable(typed, kTypedBytesShown), "' is not a duration of at least ",
                        FormatDuration(least), "; write one such as 30s, 10m or 1h");
  };
  Option* option = app.Add(name, Option::Takes::kOneValue, text);
  option->store = [&to](const Option::Values& values) {
    to = ParseDuration(values[0]).value_or(to);
  };
  return option->Check(check)->ValueName("DURATION");
}

Option* OneOf(Option* option, const std::vector<std::string>& words) {
  const auto check = [words](const std::string& text) {
    if (std::find(words.begin(), words.end(), text) != words.end()) return std::string();
    return absl::StrCat("'", Printable(text, kTypedBytesShown), "' is not one of ",
                        absl::StrJoin(words, ", "));
  };
  return option->Check(check)->ValueName(absl::StrJoin(words, "|"));
}

std::string NotEmpty(const std::string& text) {
  return text.empty() ? "the value is empty; is a shell variable unset?" : "";
}

std::string FitsName(const std::string& text) {
  if (text.size() > kNameBytesMax) {
    return absl::StrCat("the name must have at most ", kNameBytesMax, " bytes");
  }
  return IsUtf8(text)
             ? ""
             : absl::StrCat("the name '", Printable(text, kTypedBytesShown), "' is not UTF-8 text");
}

std::string NamesFile(const std::string& text) {
  return text == "-" ? "a file name is needed here; for a stream, use /dev/stdout or /dev/stderr"
                     : NotEmpty(text);
}

}  // namespace fanmill
