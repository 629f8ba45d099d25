// Reads the stages of a TOML file. No other unit includes toml++.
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
#include "cli/input/text_check.h"
#include "cli/pipeline/file/keys.h"
#include "cli/pipeline/file/payload.h"
#include "cli/pipeline/file/toml_library.h"
#include "lib/os/process.h"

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

absl::Status CheckValueKeys(const Keys& keys, Stage& stage) {
  Words sources;
  for (const char* name : {"each", "values", "arg-file", "array"}) {
    if (!keys.List(name).empty()) sources.emplace_back(name);
  }
  if (sources.size() > 1) {
    return keys.Fault(sources[1],
                      absl::StrCat("the stage '", stage.name, "' has both '", sources[0], "' and '",
                                   sources[1], "'; keep one of them"));
  }
  stage.has_values = !sources.empty();
  for (const std::string name : {"csv", "colsep", "jsonl", "header"}) {
    const bool fits =
        !keys.List("arg-file").empty() || (name == "header" && !keys.List("values").empty());
    if (!fits && !keys.List(name).empty() && keys.Text(name) != "false")
      return keys.Fault(name, absl::StrCat("'", name, "' needs 'arg-file'"));
  }
  for (const std::string name :
       {"run", "send", "return", "watch", "expect", "log", "return-failed"}) {
    for (const std::string& word : keys.List(name)) {
      const std::vector<std::string_view> braces = InBraces(word);
      if (std::ranges::count(braces, "#") + std::ranges::count(braces, "%") > 0) {
        return keys.Fault(name, name +
                                    ": {#} and {%} differ from run to run, so a pipeline lacks "
                                    "them; use the task's values");
      }
      if (stage.has_values || name == "run" || braces.empty()) continue;
      return keys.Fault(
          name, absl::StrCat(name, ": ", PathText(word), " has a placeholder, but the stage '",
                             stage.name, "' has no values; add 'each' or 'values'"));
    }
  }
  return absl::OkStatus();
}

absl::Status AddStage(const toml::table& table, Definition& pipeline) {
  Keys keys(pipeline, table.source().begin.line);
  Stage stage;
  for (const auto& [name, node] : table) {
    Key key{std::string(name.str()), name.source().begin.line};
    key.type = ReadValue(node, key.words);
    stage.lines[key.name] = key.line;
    if (absl::Status added = keys.Add(std::move(key)); !added.ok()) return added;
  }
  if (absl::Status checked = keys.Check(); !checked.ok()) return checked;
  stage.name = keys.Text("name");
  stage.line = table.source().begin.line;
  stage.run = keys.Text("run");
  stage.each = keys.Text("each");
  stage.ties = keys.ties();
  if (const auto twin = std::ranges::find(pipeline.stages, stage.name, &Stage::name);
      twin != pipeline.stages.end()) {
    return keys.Fault("name", absl::StrCat("the stage '", stage.name, "' already exists in line ",
                                           twin->line, "; rename one of them"));
  }
  if (absl::Status checked = CheckValueKeys(keys, stage); !checked.ok()) return checked;
  // Cleaning would break a placeholder such as {//}, so each task cleans its own paths.
  Ties ties = stage.ties;
  std::string key = "each";
  absl::Status clean = stage.each.empty() ? absl::OkStatus() : CleanPattern("", false, stage.each);
  if (clean.ok()) clean = CleanTies(pipeline.folder, keys.has_scratch(), ties, key);
  if (!clean.ok()) return keys.Fault(key, absl::StrCat(key, ": ", clean.message()));

  const absl::StatusOr<Words> options = keys.Options();
  if (!options.ok()) return options.status();
  cli::BatchOptions& batch = pipeline.stages.emplace_back(std::move(stage)).options;
  absl::StatusOr<Settings> settings =
      keys.MakeSettings(pipeline.stages.size() - 1, *options, batch);
  if (!settings.ok()) return settings.status();
  RunPackedScript(1, *settings);
  pipeline.settings.push_back(*std::move(settings));
  batch.command = keys.List("values");
  return absl::OkStatus();
}

absl::Status CheckAfter(const Definition& pipeline) {
  for (size_t index = 0; index < pipeline.stages.size(); ++index) {
    const Stage& stage = pipeline.stages[index];
    for (const std::string& name : stage.ties.after) {
      const absl::StatusOr<uint32_t> earlier = pipeline.FindStage(name);
      if (earlier.ok() && *earlier < index) continue;
      return pipeline.Fault(
          stage.lines.at("after"),
          earlier.ok()
              ? absl::StrCat("after: the stage '", stage.name, "' cannot wait for '", name,
                             "'. To rule out a cycle, a stage waits only for stages above it")
              : absl::StrCat("after: ", earlier.status().message()));
    }
  }
  return absl::OkStatus();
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
  toml::table top;
  try {
    top = toml::parse(absl::StrReplaceAll(text, {{"\r\n", "\n"}}));
  } catch (const toml::parse_error& error) {
    return pipeline.Fault(
        error.source().begin.line,
        absl::StrCat("invalid TOML: ", error.what(),
                     text.starts_with('{') ? ". A file of JSON Lines must end in .jsonl" : ""));
  }
  for (const auto& [name, node] : top) {
    if (name == "stage" && node.is_array_of_tables()) continue;
    return pipeline.Fault(name.source().begin.line,
                          absl::StrCat("unexpected key ", PathText(name.str()),
                                       "; start each stage with the line [[stage]]"));
  }
  if (top.empty())
    return pipeline.Fault(1, "the file has no stage; start one with the line [[stage]]");
  for (const toml::node& table : *top["stage"].as_array()) {
    if (pipeline.stages.size() == kStagesMax) {
      return pipeline.Fault(table.source().begin.line,
                            absl::StrCat("a pipeline has at most ", kStagesMax,
                                         " stages; merge similar ones with 'values'"));
    }
    if (status = AddStage(*table.as_table(), pipeline); !status.ok()) return status;
  }
  return CheckAfter(pipeline);
}

}  // namespace fanmill::pipeline
