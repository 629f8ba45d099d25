#include "batch/input/jsonl_source.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::cli {
namespace {

constexpr Duration kLookAgain = Seconds(1);

// Files that were joined may have a byte order mark in any line (RFC 8259, 8.1).
std::string_view Stripped(std::string_view line, InputRules rules) {
  constexpr std::string_view kSpace = " \t\r";
  if (rules != InputRules::kFirst) line = WithoutByteOrderMark(line);
  const size_t begin = line.find_first_not_of(kSpace);
  if (begin == std::string_view::npos) return {};
  return line.substr(begin, line.find_last_not_of(kSpace) + 1 - begin);
}

std::optional<JsonText> CutLine(std::string_view line, InputRules rules) {
  return CutJson(line, rules >= InputRules::kThird);
}

// jq writes NaN as null, and before version 1.7 it reads every number as a double.
std::string ArrayAdvice(const LineReader& lines) {
  const std::string file = lines.ShellName();
  return absl::StrCat(
      ". ", lines.NameOf("--jsonl"),
      " needs one line for each task. Convert an array that has NaN or integers of more "
      "than 15 digits with: python3 -c 'import json, sys; [print(json.dumps(x)) for x in "
      "json.load(sys.stdin.buffer)]' < ",
      file, " and any other array with: jq -c '.[]' ", file);
}

// Returns the next line that is not blank.
absl::StatusOr<Got> NextFilled(LineReader& lines, Duration timeout, std::string_view& line) {
  do {
    line = {};
    absl::StatusOr<Got> got = lines.Next(timeout, line);
    const bool is_long = line.size() > kTaskPayloadBytesMax;
    line = Stripped(line, lines.rules());
    if (is_long && line.starts_with('[')) {
      return absl::InvalidArgumentError(absl::StrCat(lines.Where(), " is an array of more than ",
                                                     kTaskPayloadBytesMax, " bytes",
                                                     ArrayAdvice(lines)));
    }
    if (!got.ok() || *got != Got::kOne) return got;
  } while (line.empty());
  return Got::kOne;
}

}  // namespace

absl::StatusOr<Got> ReadAhead(LineReader& lines, FirstJson& first) {
  std::string_view line;
  absl::StatusOr<Got> got = Got::kNothingYet;
  while (got.ok() && *got == Got::kNothingYet) got = NextFilled(lines, kLookAgain, line);
  if (!got.ok() || *got == Got::kEnd) return got;
  const std::optional<JsonText> text = CutLine(line, lines.rules());
  if (text && text->kind == JsonText::Kind::kObject) {
    std::string decoded;
    for (const JsonPart& part : text->parts) first.keys.emplace_back(JsonValue(part.key, decoded));
  }
  if (line.starts_with('[')) first.advice = ArrayAdvice(lines);
  lines.PutBack(lines.lines() - 1, {{std::string(line), lines.line_end()}});
  return Got::kOne;
}

JsonlSource::JsonlSource(LineReader lines, JsonlWanted wanted)
    : lines_(std::move(lines)), wanted_(std::move(wanted)) {}

absl::StatusOr<Got> JsonlSource::Next(Duration timeout, std::vector<std::string_view>& values) {
  std::string_view line;
  const absl::StatusOr<Got> got = NextFilled(lines_, timeout, line);
  if (got.ok() && *got == Got::kEnd && std::exchange(is_lone_array_, false)) {
    wanted_.on_lone_array(absl::StrCat(lines_.name(), " is one JSON array, which makes one task",
                                       ArrayAdvice(lines_)));
  }
  if (!got.ok() || *got != Got::kOne) return got;
  is_lone_array_ =
      std::exchange(is_first_, false) && wanted_.on_lone_array && line.starts_with('[');
  if (is_lone_array_) {
    line = first_line_ = line;  // the check reads on
    if (absl::Status meant = CheckLoneArray(line); !meant.ok()) return meant;
  }
  values.clear();
  decoded_.clear();
  if (absl::Status taken = TakeLine(line, values); !taken.ok()) return taken;
  const bool has_nul = std::any_of(values.begin(), values.end(), [](std::string_view value) {
    return value.find('\0') != std::string_view::npos;
  });
  if (has_nul)
    return Wrong("a string contains a NUL character, which a program argument cannot contain");
  return Got::kOne;
}

// An input that is one array of objects is hardly meant as one task.
absl::Status JsonlSource::CheckLoneArray(std::string_view line) {
  const std::optional<JsonText> text = CutLine(line, lines_.rules());
  const auto is_object = [](const JsonPart& part) { return part.value.starts_with('{'); };
  if (!text || text->parts.empty() || !std::ranges::all_of(text->parts, is_object)) {
    return absl::OkStatus();
  }
  const uint64_t before = lines_.lines();
  std::string_view next;
  const absl::StatusOr<Got> got = lines_.Next(kLookAheadPatience, next);
  if (got.ok() && *got == Got::kEnd) {
    return absl::InvalidArgumentError(absl::StrCat(
        lines_.name(), " is one JSON array of objects (if it is one task, add an empty line to it)",
        ArrayAdvice(lines_)));
  }
  std::deque<LineReader::Line> read;
  if (got.ok() && *got == Got::kOne) read.push_back({std::string(next), lines_.line_end()});
  lines_.PutBack(before, std::move(read), got.status());
  return absl::OkStatus();
}

absl::Status JsonlSource::TakeLine(std::string_view line, std::vector<std::string_view>& values) {
  // By the first rules, a line with a byte order mark is one value, with its mark.
  const bool is_whole = lines_.rules() == InputRules::kFirst && line.starts_with(kByteOrderMark);
  const std::optional<JsonText> text = is_whole ? JsonText() : CutLine(line, lines_.rules());
  if (!text && lines_.HasStrayReturn(line))
    return Wrong(absl::StrCat("the line ", kConvertReturns));
  if (!text && !IsUtf8(line)) {
    return Wrong(
        "not valid JSON, which must be UTF-8. Convert the file first, for example with iconv -f "
        "WINDOWS-1252 -t UTF-8");
  }
  if (!text && line.starts_with('[') && !line.ends_with(']')) {
    return Wrong("not valid JSON by itself: it begins an array, but does not end it" +
                 ArrayAdvice(lines_));
  }
  if (!text) {
    return Wrong(
        "not valid JSON. Each line must be one complete JSON value, such as an object, and numbers "
        "must not exceed 1.8e308. To write each value on one line: jq -c . " +
        lines_.ShellName());
  }
  if (wanted_.is_text) {
    values.push_back(line);
  } else if (!wanted_.keys.empty()) {
    for (const std::string& key : wanted_.keys) {
      const absl::StatusOr<std::string_view> value = Find(*text, key);
      if (!value.ok()) return value.status();
      values.push_back(*value);
    }
  } else if (text->kind == JsonText::Kind::kArray) {
    if (text->parts.size() >= kValuesPerTaskMax) {
      return Wrong(absl::StrCat("the array has ", text->parts.size(), " elements; the maximum is ",
                                kValuesPerTaskMax - 1));
    }
    for (const JsonPart& part : text->parts) values.push_back(Keep(part.value));
  } else {
    values.push_back(text->kind == JsonText::Kind::kString ? Keep(line) : line);
  }
  if (wanted_.last_key.empty()) return absl::OkStatus();
  const absl::StatusOr<std::string_view> last = Find(*text, wanted_.last_key);
  if (last.ok()) values.push_back(*last);
  return last.status();
}

// The last of this key, as most readers of JSON have it.
absl::StatusOr<std::string_view> JsonlSource::Find(const JsonText& text, const std::string& key) {
  if (text.kind != JsonText::Kind::kObject) {
    const bool is_list = text.kind == JsonText::Kind::kArray;
    return Wrong(absl::StrCat("not a JSON object, so there is no {", key, "}",
                              is_list ? ArrayAdvice(lines_) : ""));
  }
  for (auto part = text.parts.rbegin(); part != text.parts.rend(); ++part) {
    if (JsonValue(part->key, key_) == key) return Keep(part->value);
  }
  const std::string keys = absl::StrJoin(
      text.parts, ", ", [](std::string* out, const JsonPart& part) { out->append(part.key); });
  return Wrong(absl::StrCat("the object has no key \"", key, "\"; ",
                            keys.empty() ? "it is empty" : "its keys are " + keys));
}

std::string_view JsonlSource::Keep(std::string_view json) {
  std::string& decoded = decoded_.emplace_back();
  return JsonValue(json, decoded);
}

absl::Status JsonlSource::Wrong(const std::string& what) const {
  return absl::InvalidArgumentError(absl::StrCat(Where(), ": ", what));
}

}  // namespace fanmill::cli
