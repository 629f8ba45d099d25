#include "lib/flags/help.h"

#include <algorithm>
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
constexpr ptrdiff_t kShortRowsMax = 23;
constexpr size_t kShortExamplesMax = 5;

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

std::string OptionLines(const Option& option, const std::string& text) {
  const std::vector<std::string>& names = option.names;
  const bool only_long = names.front().starts_with("--");
  const size_t indent = only_long ? kItemIndent + kShortName : kItemIndent;
  const std::string value = option.IsPositional() ? "" : option.value_name;
  return ItemLines(absl::StrCat(std::string(indent, ' '), absl::StrJoin(names, ", "),
                                value.empty() ? "" : " ", value),
                   text, kOptionText);
}

std::string GroupLines(const std::string& heading, const std::vector<const Option*>& options) {
  if (options.empty()) return "";
  std::string section = HeadingLine(heading);
  for (const Option* option : options)
    section += OptionLines(*option, TextOf(*option, Detail::kBrief));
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

std::string ExamplesOf(const CommandSpec& app) {
  for (const TextBlock& block : BlocksOf(app.about + "\n\n" + app.footer)) {
    if (block.heading == kExamplesHeading) return block.text;
  }
  return "";
}

std::string FirstExampleLines(const CommandSpec& app) {
  std::vector<std::string> lines = absl::StrSplit(ExamplesOf(app), '\n');
  lines.resize(std::min(lines.size(), kShortExamplesMax));
  return BlockLines("  " + absl::StrJoin(lines, "\n  "));
}

std::string CommandNameLines(const CommandSpec& app) {
  std::string section = HeadingLine("Commands");
  const auto name = [](std::string* out, const CommandSpec* command) { *out += command->name; };
  for (const CommandGroup& group : CommandsOf(app)) {
    section += ItemLines(std::string(kItemIndent, ' ') + group.heading,
                         absl::StrJoin(group.commands, ", ", name), kOptionText);
  }
  return section;
}

// Returns true if the word is a name of the option. A number may follow, as in -j8.
bool IsUseOf(const Option& option, const std::string& word) {
  return std::ranges::any_of(option.names, [&word](const std::string& name) {
    return word.starts_with(name) && word.find_first_not_of("0123456789", name.size()) == word.npos;
  });
}

ptrdiff_t RowsOf(const std::string& text) { return std::ranges::count(text, '\n'); }

// Returns all options if they fit, or else the first clauses of those that the examples use.
std::string MainOptionLines(const CommandSpec& app, ptrdiff_t rows) {
  std::vector<const Option*> options = OptionsOf(app);
  std::erase(options, app.FindOption("-h"));
  std::erase(options, app.FindOption("--help"));
  std::string section = GroupLines("Options", options);
  if (RowsOf(section) <= rows) return section;
  section = HeadingLine("Main options");
  const std::vector<std::string> words = absl::StrSplit(ExamplesOf(app), absl::ByAnyChar(" \n"));
  for (const std::string& word : words) {
    const auto used =
        std::ranges::find_if(options, [&word](const Option* each) { return IsUseOf(*each, word); });
    if (used == options.end()) continue;
    const std::string& text = (*used)->text;
    const std::string item =
        OptionLines(**used, text.substr(0, std::min(text.find("; "), text.find(". "))));
    if (RowsOf(section + item) > rows) break;
    section += item;
    options.erase(used);
  }
  return section;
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

std::string ShortHelpOf(const CommandSpec& app) {
  const std::string top =
      absl::StrCat("Usage: ", UsageOf(app), BlockLines(BriefOf(app) + "."), FirstExampleLines(app));
  const std::string last =
      absl::StrCat("\nFor the complete help, run: ", FullNameOf(app, " "), " --help\n");
  if (!app.subcommands.empty()) return top + CommandNameLines(app) + last;
  return top + MainOptionLines(app, kShortRowsMax - RowsOf(top + last)) + last;
}

void AddVersionFlag(CommandSpec& app) {
  Option* flag = app.Add("--version", Option::Takes::kNothing, "show the version");
  flag->reply = [&app](const CommandSpec& chosen, const std::string& value) {
    return absl::StrCat(app.name, " ", Version(), "\n");
  };
}

}  // namespace fanmill
