// Reads the tables of a TOML file. No other unit includes toml++.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "batch/input/text_check.h"
#include "lib/os/process.h"
#include "pipeline/file/stages.h"
#include "pipeline/file/toml_library.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kKeyPartsMax = 200;

// Appends the text of a string, a number or a boolean.
Key::Type ReadScalar(const toml::node& node, Words& words) {
  if (const auto* text = node.as_string()) {
    words.push_back(**text);
    return Key::Type::kText;
  }
  if (const auto* flag = node.as_boolean()) {
    words.emplace_back(**flag ? "true" : "false");
    return Key::Type::kFlag;
  }
  if (const auto* whole = node.as_integer()) words.push_back(absl::StrCat(**whole));
  if (const auto* real = node.as_floating_point()) {
    std::array<char, 32> digits = {};
    // Python writes the same digits, such as 0.0001 and 1e-05.
    const double size = std::abs(**real);
    const auto format =
        size >= 1e-4 && size < 1e16 ? std::chars_format::fixed : std::chars_format::general;
    std::string& text = words.emplace_back(
        digits.data(), std::to_chars(digits.begin(), digits.end(), **real, format).ptr);
    if (text.find_first_of(".en") == std::string::npos) text += ".0";
  }
  return node.is_number() ? Key::Type::kNumber : Key::Type::kOther;
}

Key::Type ReadList(const toml::array& list, Words& words) {
  Key::Type all = Key::Type::kTexts;
  for (const toml::node& node : list) {
    const Key::Type type = ReadScalar(node, words);
    if (type == Key::Type::kOther || words.back().starts_with(":::")) return Key::Type::kOther;
    if (type != Key::Type::kText) all = Key::Type::kMixedList;
  }
  return all;
}

Key::Type ReadValue(const toml::node& node, Words& words) {
  const toml::array* const list = node.as_array();
  if (list == nullptr) return ReadScalar(node, words);
  if (!list->is_homogeneous(toml::node_type::array)) return ReadList(*list, words);
  for (const toml::node& inner : *list) {
    if (!words.empty()) words.emplace_back(":::");
    if (inner.as_array()->empty() || ReadList(*inner.as_array(), words) == Key::Type::kOther)
      return Key::Type::kOther;
  }
  return Key::Type::kLists;
}

KeyTable ReadTable(const toml::table* table) {
  if (table == nullptr) return {};
  KeyTable read{table->source().begin.line, {}};
  for (const auto& [name, node] : *table) {
    Key& key = read.keys.emplace_back(Key{std::string(name.str()), name.source().begin.line});
    key.type = ReadValue(node, key.words);
  }
  return read;
}

// Returns the position behind the bare or quoted word at `at`, with the blanks around it.
size_t EndOfKeyPart(const std::string& text, size_t at) {
  while (absl::ascii_isblank(text[at])) ++at;
  if (const char quote = text[at]; quote == '"' || quote == '\'') {
    for (++at; at < text.size() && text[at] != quote;)
      at += quote == '"' && text[at] == '\\' ? 2 : 1;
    at = std::min(at + 1, text.size());
  }
  while (absl::ascii_isalnum(text[at]) || text[at] == '_' || text[at] == '-') ++at;
  while (absl::ascii_isblank(text[at])) ++at;
  return at;
}

// The library recurses once for each part of a dotted key, without a limit. This takes every dot
// for that of a key, so it need not know where strings and comments are.
absl::Status CheckDepth(const std::string& text, const Definition& pipeline) {
  std::vector<uint8_t> parts_behind(text.size() + 1);
  for (size_t at = text.size(); at-- > 0;) {
    if (text[at] != '.' || text[at + 1] == '.') continue;
    parts_behind[at] = 1 + parts_behind[EndOfKeyPart(text, at + 1)];
    if (parts_behind[at] <= kKeyPartsMax) continue;
    return pipeline.Fault(1 + std::count(text.data(), &text[at], '\n'),
                          absl::StrCat("dots join more than ", kKeyPartsMax, " words; split them"));
  }
  return absl::OkStatus();
}

// Unlike the standard, toml++ takes these characters for the indentation of a continued line.
void NoteDroppedSpace(std::string_view text, Definition& pipeline) {
  for (size_t at = 0; (at = text.find("\\\n", at)) != text.npos;) {
    at = std::min(text.find_first_not_of(" \t\n", at + 1), text.size());
    const std::string_view sign = text.substr(at, 3);
    if (sign.starts_with("\u00a0") || (sign >= "\u2000" && sign <= "\u200b") || sign == "\u202f" ||
        sign == "\u3000") {
      return pipeline.Note(static_cast<uint32_t>(std::ranges::count(text.substr(0, at), '\n')) + 1,
                           "within \"\"\", the special space at the start of this line is dropped; "
                           "to keep it, write its code, such as \\u00a0");
    }
  }
}

}  // namespace

absl::Status ReadToml(int fd, Definition& pipeline) {
  std::string text(kTomlBytesMax + 1, '\0');
  const ssize_t size = pread(fd, text.data(), text.size(), 0);
  if (size < 0) return pipeline.Fault(1, "cannot read the file: " + ErrorText(errno));
  text.resize(size);
  if (text.size() > kTomlBytesMax) {
    return pipeline.Fault(
        1, "the file is larger than the limit of 1 MiB; move its values to an 'arg-file'");
  }
  absl::Status status = cli::CheckIsText(text, pipeline.shown, false);
  if (status.ok()) status = CheckDepth(text, pipeline);
  if (!status.ok()) return status;
  text = absl::StrReplaceAll(text, {{"\r\n", "\n"}});
  NoteDroppedSpace(text, pipeline);
  toml::table top;
  try {
    top = toml::parse(text);
  } catch (const toml::parse_error& error) {
    return pipeline.Fault(
        error.source().begin.line,
        absl::StrCat("invalid TOML: ", error.what(),
                     text.starts_with('{') ? ". A file of JSON Lines must end in .jsonl"
                     : pipeline.shown.ends_with(".toml")
                         ? ""
                         : ". If this file is the goal, write --until before it"));
  }
  for (const auto& [name, node] : top) {
    if (name == "stage" && node.is_array_of_tables()) continue;
    if ((name == "params" || name == "defaults" || name == "remote") && node.is_table()) continue;
    return pipeline.Fault(
        name.source().begin.line,
        absl::StrCat(
            "unexpected key ", PathText(name.str()),
            "; start each stage with the line [[stage]], common keys "
            "with [defaults], remote folders with [remote], and parameters with [params]"));
  }
  if (!top.contains("stage"))
    return pipeline.Fault(1, "the file has no stage; start one with the line [[stage]]");
  std::vector<KeyTable> stages;
  for (const toml::node& table : *top["stage"].as_array()) {
    if (stages.size() == kStagesMax) {
      return pipeline.Fault(table.source().begin.line,
                            absl::StrCat("a pipeline has at most ", kStagesMax,
                                         " stages; merge similar ones with 'values'"));
    }
    stages.push_back(ReadTable(table.as_table()));
  }
  return AddStages(ReadTable(top["params"].as_table()), ReadTable(top["remote"].as_table()),
                   ReadTable(top["defaults"].as_table()), stages, pipeline);
}

}  // namespace fanmill::pipeline
