#include "lib/details/error_line.h"

#include <algorithm>
#include <utility>

#include "lib/command/placeholders.h"
#include "lib/command/strict_shell.h"
#include "lib/command/values.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill {
namespace {

constexpr size_t kMarkNameBytesMax = 24;      // a value with a longer name goes by its number
constexpr size_t kMarkedValueBytesMax = 480;  // of all marks of a line; further ones are empty
constexpr std::string_view kCutSign = "...";
static_assert(kLineTextBytesMax + kCutSign.size() + kMarkedValueBytesMax +
                  kMarksPerLineMax * (kMarkNameBytesMax + sizeof("//") - 1 + 3) <=
              kErrorLineBytesMax);

constexpr std::pair<std::string_view, Placeholder::Part> kMarkedParts[] = {
    {"", Placeholder::Part::kWhole},
    {".", Placeholder::Part::kNoExtension},
    {"/", Placeholder::Part::kLast},
    {"/.", Placeholder::Part::kLastNoExtension},
    {"//", Placeholder::Part::kFolder}};

bool IsMarkByte(char c) { return c == kMarkBegin || c == kMarkValue || c == kMarkEnd; }

// Returns true if both bytes belong to one word, or to one number.
bool AreJoined(char a, char b) {
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  const auto is_letter = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           static_cast<unsigned char>(c) >= 0x80;
  };
  return (is_digit(a) && is_digit(b)) || (is_letter(a) && is_letter(b));
}

std::string MarkName(const v1::Spec& spec, size_t index, size_t count) {
  if (index < static_cast<size_t>(spec.names_size())) {
    const std::string& name = spec.names(static_cast<int>(index));
    const bool fits = !name.empty() && name.size() <= kMarkNameBytesMax && name != "*";
    if (fits && std::ranges::none_of(name, IsMarkByte)) return name;
    return std::to_string(index + 1);
  }
  return count == 1 ? "" : std::to_string(index + 1);
}

// Returns the longest value that begins at `at`, or null.
const OwnValue* OwnValueAt(std::string_view line, size_t at, const std::vector<OwnValue>& values) {
  if (at > 0 && AreJoined(line[at - 1], line[at])) return nullptr;
  const OwnValue* longest = nullptr;
  for (const OwnValue& value : values) {
    if (value.text.size() <= (longest == nullptr ? 0 : longest->text.size())) continue;
    if (!line.substr(at).starts_with(value.text)) continue;
    const size_t end = at + value.text.size();
    if (end == line.size() || !AreJoined(line[end - 1], line[end])) longest = &value;
  }
  return longest;
}

// Ends the line, but not inside a UTF-8 character.
std::string CutLine(std::string marked) {
  marked.resize(marked.size() - CutCharacterBytes(marked));
  return marked.append(kCutSign);
}

}  // namespace

std::vector<OwnValue> OwnValuesOf(const v1::Spec& spec, std::string_view payload) {
  std::vector<std::string_view> values = {payload};
  if (spec.packed()) values = UnpackValues(payload).value_or(std::vector<std::string_view>());
  std::vector<OwnValue> own;
  for (size_t i = 0; i < std::min(values.size(), kMarkedValuesMax); ++i) {
    if (values[i].size() > kErrorTailBytes) continue;
    const std::string name = MarkName(spec, i, values.size());
    for (const auto& [suffix, part] : kMarkedParts) {
      std::string text = PartOf(values[i], part);
      const bool is_new = part == Placeholder::Part::kWhole || text != values[i];
      if (is_new && text.find_first_not_of("./") != std::string::npos) {
        own.push_back({name + std::string(suffix), std::move(text)});
      }
    }
  }
  return own;
}

std::string MarkErrorLine(std::string_view err, const std::vector<OwnValue>& values) {
  std::string_view last = LastErrorLine(err);
  last.remove_prefix(last.rfind('\r') + 1);  // a progress bar has overwritten the text before it
  std::string line(last.substr(0, 2 * kErrorTailBytes));
  std::ranges::replace_if(line, IsMarkByte, '?');
  std::string marked;
  size_t text_bytes = 0;
  size_t marks = 0;
  size_t value_bytes = 0;
  for (size_t at = 0; at < line.size();) {
    const OwnValue* value = OwnValueAt(line, at, values);
    if (value == nullptr) {
      if (text_bytes++ == kLineTextBytesMax) return CutLine(std::move(marked));
      marked += line[at++];
      continue;
    }
    if (marks++ == kMarksPerLineMax) return marked.append(kCutSign);
    value_bytes += value->text.size();
    marked.append(1, kMarkBegin).append(value->name, 0, kMarkNameBytesMax + 2);
    marked += kMarkValue;
    if (value_bytes <= kMarkedValueBytesMax) marked += value->text;
    marked += kMarkEnd;
    at += value->text.size();
  }
  return marked;
}

std::string_view TakeLastLine(std::string_view& text) {
  text = text.substr(0, text.find_last_not_of("\n\r ") + 1);
  const size_t begin = text.rfind('\n') + 1;  // npos + 1: the first line
  const std::string_view line = text.substr(begin);
  text = text.substr(0, begin);
  return line;
}

std::string_view LastCommandLine(std::string_view err) {
  std::string_view own = WithoutScriptReports(err);
  const std::string_view line = TakeLastLine(own);
  return line.empty() ? TakeLastLine(err) : line;
}

size_t FindToolLines(std::string_view err) {
  return err.find(std::string(kToolLinesHead) + kToolLineMark);
}

std::string_view LastErrorLine(std::string_view err) {
  return LastCommandLine(err.substr(0, FindToolLines(err)));
}

}  // namespace fanmill
