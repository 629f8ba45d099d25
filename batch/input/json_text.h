// One line of JSON, cut into its parts as they stand there, so that a number keeps its every digit.
#ifndef FANMILL_BATCH_INPUT_JSON_TEXT_H_
#define FANMILL_BATCH_INPUT_JSON_TEXT_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace fanmill::cli {

struct JsonPart {
  std::string_view key;  // of an object's member, as it stands there: with its quotes
  std::string_view value;
};

struct JsonText {
  enum class Kind { kObject, kArray, kString, kOther };

  Kind kind = Kind::kOther;
  std::vector<JsonPart> parts;  // members or elements; of all else the whole alone
};

// Returns nothing if the line is not one JSON value. With `takes_nan`, a number may also be NaN,
// Infinity or -Infinity, as Python writes them.
std::optional<JsonText> CutJson(std::string_view line, bool takes_nan);

// Does the same for a part of such a line, which needs no further check.
JsonText CutValidJson(std::string_view value);

// A string's text without quotes and escapes, any other value as it stands there. The result lies
// in the value, or in `decoded`.
std::string_view JsonValue(std::string_view value, std::string& decoded);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_JSON_TEXT_H_
