#include "lib/details/line_pattern.h"

#include <algorithm>
#include <utility>

#include "lib/details/error_line.h"

namespace fanmill {
namespace {

constexpr char kNumberName[] = "*";
constexpr char kMarkBytes[] = {kMarkBegin, kMarkValue, kMarkEnd, '\0'};
// In a flat line. No text contains these bytes.
constexpr char kAnyValue = kMarkBegin;
constexpr char kAnyNumber = kMarkValue;

bool IsWordByte(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

// Removes the text before the next mark byte from `rest`, and returns it.
std::string_view TakeUnmarked(std::string_view& rest) {
  const std::string_view text = rest.substr(0, rest.find_first_of(kMarkBytes));
  rest.remove_prefix(text.size());
  return text;
}

// Removes a word, or else one byte, from `rest`, and returns it. REQUIRES: `rest` is not empty.
std::string_view TakeWord(std::string_view& rest) {
  const auto bytes = static_cast<size_t>(std::ranges::find_if_not(rest, IsWordByte) - rest.begin());
  const std::string_view word = rest.substr(0, std::max<size_t>(bytes, 1));
  rest.remove_prefix(word.size());
  return word;
}

bool TakeByte(std::string_view& rest, char byte) {
  if (!rest.starts_with(byte)) return false;
  rest.remove_prefix(1);
  return true;
}

}  // namespace

LinePattern::LinePattern(std::string_view marked) {
  std::string text;
  for (text = TakeUnmarked(marked); !marked.empty(); text += TakeUnmarked(marked)) {
    std::string_view rest = marked;
    const bool begins = TakeByte(rest, kMarkBegin);
    const std::string_view name = TakeUnmarked(rest);
    const bool has_value = TakeByte(rest, kMarkValue);
    const std::string_view value = TakeUnmarked(rest);
    if (!begins || !has_value || !TakeByte(rest, kMarkEnd)) {
      text += '?';
      marked.remove_prefix(1);
      continue;
    }
    AddText(std::exchange(text, {}));
    const bool is_number = name == kNumberName && value.empty();
    parts_.push_back(
        {is_number ? Kind::kNumber : Kind::kValue, std::string(value), std::string(name)});
    marked = rest;
  }
  AddText(text);
}

void LinePattern::AddText(std::string_view text) {
  while (!text.empty()) {
    const std::string_view word = TakeWord(text);
    if (word.find_first_of("0123456789") != std::string_view::npos) {
      parts_.push_back({Kind::kNumber, std::string(word), kNumberName});
    } else if (!parts_.empty() && parts_.back().kind == Kind::kText) {
      parts_.back().text += word;
    } else {
      parts_.push_back({Kind::kText, std::string(word)});
    }
  }
}

// Returns the line with one byte in the place of each open or hidden part.
template <class IsHidden>
std::string LinePattern::Flat(IsHidden is_hidden) const {
  std::string flat;
  for (const Part& part : parts_) {
    if (part.text.empty() || is_hidden(part.kind)) {
      flat += part.kind == Kind::kValue ? kAnyValue : kAnyNumber;
    } else {
      flat += part.text;
    }
  }
  return flat;
}

std::string LinePattern::Key() const {
  return Flat([](Kind kind) { return kind == Kind::kValue; });
}

std::string LinePattern::LooseKey() const {
  return Flat([](Kind kind) { return kind != Kind::kText; });
}

void LinePattern::Generalise(const LinePattern& other) {
  for (size_t i = 0; i < std::min(parts_.size(), other.parts_.size()); ++i) {
    if (parts_[i].kind == Kind::kText) continue;
    if (parts_[i].text != other.parts_[i].text) parts_[i].text.clear();
    // If two values of a task are equal, the mark names the first one. So {2} is right beside {1}.
    parts_[i].name = std::max(parts_[i].name, other.parts_[i].name);
  }
}

bool LinePattern::Covers(const LinePattern& other) const {
  const std::string flat = Flat([](Kind) { return false; });
  std::string_view rest = flat;
  for (const Part& part : other.parts_) {
    if (part.kind == Kind::kValue && TakeByte(rest, kAnyValue)) continue;
    // A value in the place of a number is a number that happens to equal the value.
    const bool may_be_number =
        part.kind == Kind::kNumber || (part.kind == Kind::kValue && !part.text.empty());
    if (may_be_number && TakeByte(rest, kAnyNumber)) continue;
    if (part.text.empty()) return false;
    for (std::string_view text = part.text; !text.empty();) {
      const std::string_view word = TakeWord(text);
      // A random name may lack a digit by chance.
      if (IsWordByte(word.front()) && TakeByte(rest, kAnyNumber)) continue;
      if (!rest.starts_with(word)) return false;
      rest.remove_prefix(word.size());
    }
  }
  return rest.empty();
}

size_t LinePattern::OpenPieces() const {
  return static_cast<size_t>(
      std::ranges::count_if(parts_, [](const Part& part) { return part.text.empty(); }));
}

bool LinePattern::HasOpenNumber() const {
  return std::ranges::any_of(
      parts_, [](const Part& part) { return part.kind == Kind::kNumber && part.text.empty(); });
}

std::string LinePattern::Marked() const {
  std::string marked;
  for (const Part& part : parts_) {
    const bool is_mark = part.kind == Kind::kValue || part.text.empty();
    marked += is_mark ? kMarkBegin + part.name + kMarkValue + part.text + kMarkEnd : part.text;
  }
  return marked;
}

std::string LinePattern::Text() const {
  std::string text;
  for (const Part& part : parts_) text += part.text.empty() ? "{" + part.name + "}" : part.text;
  return text;
}

std::string LinePattern::Placeholders() const {
  LinePattern open = *this;
  for (Part& part : open.parts_) {
    if (part.kind == Kind::kValue) part.text.clear();
  }
  return open.Text();
}

}  // namespace fanmill
