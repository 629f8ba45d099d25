#include "lib/flags/option_text.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace fanmill {
namespace {

// "[BATCH...]"
std::string UsageOfPositional(const Option& option) {
  if (!option.usage.empty()) return option.usage;
  const std::string name = option.Name() + (Repeats(option) ? "..." : "");
  return option.is_required ? name : absl::StrCat("[", name, "]");
}

std::vector<const Option*> OwnOptionsOf(const CommandSpec& app, const std::string& group) {
  std::vector<const Option*> own;
  for (const auto& option : app.options) {
    if (option->group == group && !option->IsPositional()) own.push_back(option.get());
  }
  return own;
}

}  // namespace

std::string FullNameOf(const CommandSpec& app, const char* between) {
  if (app.parent == nullptr) return app.name;
  return absl::StrCat(FullNameOf(*app.parent, between), between, app.name);
}

std::string BriefOf(const CommandSpec& app) {
  const std::string& about = app.about;
  return about.substr(0, std::min(about.find(".\n"), about.size() - about.ends_with('.')));
}

std::string UsageOf(const CommandSpec& app) {
  std::string usage = FullNameOf(app, " ");
  if (!app.subcommands.empty()) usage += " COMMAND";
  usage += " [OPTIONS]";
  for (const Option* option : PositionalsOf(app)) {
    absl::StrAppend(&usage, " ", UsageOfPositional(*option));
  }
  return usage;
}

std::vector<std::string> ChoicesOf(const Option& option) {
  std::vector<std::string> words = absl::StrSplit(option.value_name, '|');
  std::erase(words, "NAME");  // stands for any other word
  return words.size() > 1 ? words : std::vector<std::string>();
}

std::vector<const Option*> ExcludedBy(const Option& option) {
  std::vector<const Option*> sorted = option.excluded;
  std::sort(sorted.begin(), sorted.end(),
            [](const Option* a, const Option* b) { return a->Name() < b->Name(); });
  return sorted;
}

bool Repeats(const Option& option) { return option.takes == Option::Takes::kManyValues; }

std::string TextOf(const Option& option, Detail detail) {
  std::vector<std::string> notes;
  if (!option.IsPositional()) {  // of others the usage tells that
    if (option.is_required) notes.push_back("required");
    if (Repeats(option)) notes.push_back("repeatable");
  }
  if (detail == Detail::kFull && !option.range.empty()) notes.push_back(option.range);
  if (!option.default_text.empty()) notes.push_back("default: " + option.default_text);
  if (!option.variable.empty()) notes.push_back("environment: " + option.variable);
  const auto name = [](std::string* out, const Option* each) { *out += each->Name(); };
  if (const auto excluded = ExcludedBy(option); detail == Detail::kFull && !excluded.empty()) {
    notes.push_back("not with " + absl::StrJoin(excluded, ", ", name));
  }
  const std::string& text = option.text;
  return notes.empty() ? text : absl::StrCat(text, " (", absl::StrJoin(notes, "; "), ")");
}

std::vector<const Option*> OptionsOf(const CommandSpec& app, const std::string& group) {
  std::vector<const Option*> options = OwnOptionsOf(app, group);
  if (group != kClusterOptions || app.parent == nullptr || !app.lists_cluster_options) {
    return options;
  }
  for (const Option* above : OwnOptionsOf(*app.parent, group)) {
    const bool shadowed = app.FindOption(above->Name()) != nullptr;
    if (!shadowed) options.push_back(above);
  }
  return options;
}

std::vector<const Option*> OptionsOf(const CommandSpec& app) {
  std::vector<const Option*> all;
  for (const char* group : kOptionGroups) {
    for (const Option* option : OptionsOf(app, group)) all.push_back(option);
  }
  return all;
}

std::string SimilarOption(const CommandSpec& app, const std::string& typed) {
  if (!typed.starts_with("--")) return "";
  const std::string begin = WithoutHyphens(typed.substr(0, typed.find('=')));
  std::vector<std::string> similar;
  for (const Option* option : OptionsOf(app)) {
    for (const std::string& name : option->names) {
      if (WithoutHyphens(name).starts_with(begin)) similar.push_back(name);
    }
  }
  return similar.size() == 1 ? similar[0] : "";
}

std::string WithoutHyphens(std::string name) {
  if (!name.starts_with("--")) return name;
  name.erase(std::remove(name.begin() + 2, name.end(), '-'), name.end());
  return name;
}

std::vector<const Option*> PositionalsOf(const CommandSpec& app) {
  std::vector<const Option*> positionals;
  for (const auto& option : app.options) {
    if (option->IsPositional()) positionals.push_back(option.get());
  }
  return positionals;
}

std::vector<const CommandSpec*> ListedCommandsOf(const CommandSpec& app) {
  std::vector<const CommandSpec*> listed;
  for (const auto& command : app.subcommands) {
    if (command->heading != kUnlisted) listed.push_back(command.get());
  }
  return listed;
}

std::vector<CommandGroup> CommandsOf(const CommandSpec& app) {
  std::vector<CommandGroup> groups;
  for (const CommandSpec* command : ListedCommandsOf(app)) {
    if (groups.empty() || groups.back().heading != command->heading) {
      groups.push_back({std::string(command->heading), {}});
    }
    groups.back().commands.push_back(command);
  }
  return groups;
}

}  // namespace fanmill
