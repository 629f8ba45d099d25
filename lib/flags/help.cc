#include "lib/flags/help.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/flags/option_text.h"
#include "lib/flags/text_blocks.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr size_t kColumns = 80;
constexpr size_t kItemIndent = 2;
constexpr size_t kShortName = 4;  // "-k, "; options without a short name are indented by as much
constexpr size_t kGap = 2;        // between a name and its text
constexpr size_t kCommandText = 14;
constexpr size_t kOptionText = 28;

std::string HeadingLine(const std::string& heading) { return absl::StrCat("\n", heading, ":\n"); }

// The text begins at its column: beside the name, or on the next line if the name is too long.
std::string ItemLines(const std::string& name, const std::string& text, size_t column) {
  std::string item = name;
  if (name.size() + kGap > column) absl::StrAppend(&item, "\n");
  size_t at = item.ends_with('\n') ? 0 : name.size();
  for (const std::string& line : WrapText(text, kColumns - column)) {
    absl::StrAppend(&item, std::string(column - at, ' '), line, "\n");
    at = 0;
  }
  return item;
}

std::string OptionLines(const Option& option) {
  const std::vector<std::string>& names = option.names;
  const bool only_long = names.front().starts_with("--");
  const size_t indent = only_long ? kItemIndent + kShortName : kItemIndent;
  const std::string value = option.IsPositional() ? "" : option.value_name;
  return ItemLines(absl::StrCat(std::string(indent, ' '), absl::StrJoin(names, ", "),
                                value.empty() ? "" : " ", value),
                   TextOf(option, Detail::kBrief), kOptionText);
}

std::string GroupLines(const std::string& heading, const std::vector<const Option*>& options) {
  if (options.empty()) return "";
  std::string section = HeadingLine(heading);
  for (const Option* option : options) absl::StrAppend(&section, OptionLines(*option));
  return section;
}

std::string CommandLines(const CommandGroup& group) {
  std::string section = HeadingLine(group.heading);
  for (const CommandSpec* command : group.commands) {
    const std::string name = std::string(kItemIndent, ' ') + command->name;
    absl::StrAppend(&section, ItemLines(name, BriefOf(*command), kCommandText));
  }
  return section;
}

std::string BlockLines(const std::string& text) {
  std::string blocks;
  for (const TextBlock& block : BlocksOf(text)) {
    if (block.heading.empty()) {
      absl::StrAppend(&blocks, "\n", absl::StrJoin(WrapText(block.text, kColumns), "\n"), "\n");
      continue;
    }
    absl::StrAppend(&blocks, HeadingLine(block.heading));
    for (const absl::string_view line : absl::StrSplit(block.text, '\n')) {
      absl::StrAppend(&blocks, std::string(kItemIndent, ' '), line, "\n");
    }
  }
  return blocks;
}

}  // namespace

std::string HelpOf(const CommandSpec& app) {
  std::string help = absl::StrCat("Usage: ", UsageOf(app), "\n", BlockLines(app.about));
  for (const CommandGroup& group : CommandsOf(app)) absl::StrAppend(&help, CommandLines(group));
  absl::StrAppend(&help, GroupLines("Arguments", PositionalsOf(app)));
  for (const char* group : kOptionGroups) {
    absl::StrAppend(&help, GroupLines(group, OptionsOf(app, group)));
  }
  return absl::StrCat(help, BlockLines(app.footer));
}

void AddVersionFlag(CommandSpec& app) {
  Option* flag = app.Add("--version", Option::Takes::kNothing, "show the version");
  flag->reply = [&app](const CommandSpec& chosen, const std::string& value) {
    return absl::StrCat(app.name, " ", Version(), "\n");
  };
}

}  // namespace fanmill
