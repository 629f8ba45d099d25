#include "lib/daemon/option_text.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace fanmill {
namespace {

// "1 to 4096", where the value is a Number().
std::string RangeOf(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  const size_t colon = type.find(':');
  return colon == type.npos ? "" : type.substr(colon + 1);
}

// "[BATCH...]"
std::string UsageOfPositional(const CLI::Option& option) {
  if (!option.get_option_text().empty()) return option.get_option_text();
  const std::string name = option.get_name() + (Repeats(option) ? "..." : "");
  return option.get_required() ? name : absl::StrCat("[", name, "]");
}

// The parser's own default is the group of each --help.
std::string GroupOf(const CLI::Option& option) {
  return option.get_group() == "Options" ? kGeneralOptions : option.get_group();
}

std::vector<const CLI::Option*> OwnOptionsOf(const CLI::App& app, const std::string& group) {
  return app.get_options([&group](const CLI::Option* option) {
    return GroupOf(*option) == group && option->nonpositional();
  });
}

}  // namespace

void BeginGroup(CLI::App& app, const char* group) { app.option_defaults()->group(group); }

// The parser's mark for configuration files, which Fanmill does not have. Subcommands inherit it.
void UseClusterOptions(CLI::App& app, bool used) { app.configurable(used); }

std::string FullNameOf(const CLI::App& app, const char* between) {
  if (app.get_parent() == nullptr) return app.get_name();
  return absl::StrCat(FullNameOf(*app.get_parent(), between), between, app.get_name());
}

std::string BriefOf(const CLI::App& app) {
  const std::string about = app.get_description();
  return about.substr(0, std::min(about.find(".\n"), about.size() - about.ends_with('.')));
}

std::string UsageOf(const CLI::App& app) {
  std::string usage = FullNameOf(app, " ");
  if (!app.get_subcommands({}).empty()) usage += " COMMAND";
  usage += " [OPTIONS]";
  for (const CLI::Option* option : PositionalsOf(app)) {
    absl::StrAppend(&usage, " ", UsageOfPositional(*option));
  }
  return usage;
}

std::vector<std::string> NamesOf(const CLI::Option& option) {
  if (option.get_positional()) return {option.get_name()};
  std::vector<std::string> names;
  for (const std::string& name : option.get_snames()) names.push_back("-" + name);
  for (const std::string& name : option.get_lnames()) names.push_back("--" + name);
  return names;
}

// The parser's type name is that, and then what the option's checks are called, after colons.
std::string ValueOf(const CLI::Option& option) {
  if (option.get_items_expected_max() == 0) return "";
  const std::string type = option.get_type_name();
  return type.substr(0, type.find(':'));
}

std::vector<std::string> ChoicesOf(const CLI::Option& option) {
  std::vector<std::string> words = absl::StrSplit(ValueOf(option), '|');
  std::erase(words, "NAME");  // stands for any other word
  return words.size() > 1 ? words : std::vector<std::string>();
}

std::vector<const CLI::Option*> ExcludedBy(const CLI::Option& option) {
  const std::set<CLI::Option*> excluded = option.get_excludes();  // by address, which is no order
  std::vector<const CLI::Option*> sorted(excluded.begin(), excluded.end());
  std::sort(sorted.begin(), sorted.end(), [](const CLI::Option* a, const CLI::Option* b) {
    return a->get_name() < b->get_name();
  });
  return sorted;
}

bool Repeats(const CLI::Option& option) {
  return option.get_items_expected_max() >= CLI::detail::expected_max_vector_size;
}

std::string TextOf(const CLI::Option& option, Detail detail) {
  std::vector<std::string> notes;
  if (!option.get_positional()) {  // of others the usage tells that
    if (option.get_required()) notes.push_back("required");
    if (Repeats(option)) notes.push_back("repeatable");
  }
  const std::string range = detail == Detail::kFull ? RangeOf(option) : "";
  if (!range.empty()) notes.push_back(range);
  if (const std::string value = option.get_default_str(); !value.empty()) {
    notes.push_back("default: " + value);
  }
  if (const std::string variable = option.get_envname(); !variable.empty()) {
    notes.push_back("environment: " + variable);
  }
  const auto name = [](std::string* out, const CLI::Option* each) { *out += each->get_name(); };
  if (const auto excluded = ExcludedBy(option); detail == Detail::kFull && !excluded.empty()) {
    notes.push_back("not with " + absl::StrJoin(excluded, ", ", name));
  }
  const std::string& text = option.get_description();
  return notes.empty() ? text : absl::StrCat(text, " (", absl::StrJoin(notes, "; "), ")");
}

std::vector<const CLI::Option*> OptionsOf(const CLI::App& app, const std::string& group) {
  std::vector<const CLI::Option*> options = OwnOptionsOf(app, group);
  if (group != kClusterOptions || app.get_parent() == nullptr || !app.get_configurable()) {
    return options;
  }
  for (const CLI::Option* above : OwnOptionsOf(*app.get_parent(), group)) {
    const bool shadowed = app.get_option_no_throw(above->get_name()) != nullptr;
    if (!shadowed) options.push_back(above);
  }
  return options;
}

std::vector<const CLI::Option*> OptionsOf(const CLI::App& app) {
  std::vector<const CLI::Option*> all;
  for (const char* group : kOptionGroups) {
    for (const CLI::Option* option : OptionsOf(app, group)) all.push_back(option);
  }
  return all;
}

std::string SimilarOption(const CLI::App& app, const std::string& typed) {
  if (!typed.starts_with("--")) return "";
  const std::string begin = WithoutHyphens(typed.substr(0, typed.find('=')));
  std::vector<std::string> similar;
  for (const CLI::Option* option : OptionsOf(app)) {
    for (const std::string& name : NamesOf(*option)) {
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

std::vector<const CLI::Option*> PositionalsOf(const CLI::App& app) {
  return app.get_options([](const CLI::Option* option) { return option->get_positional(); });
}

bool IsListed(const CLI::App* subcommand) { return !subcommand->get_group().empty(); }

std::vector<CommandGroup> CommandsOf(const CLI::App& app) {
  std::vector<CommandGroup> groups;
  for (const CLI::App* command : app.get_subcommands(IsListed)) {
    if (groups.empty() || groups.back().heading != command->get_group()) {
      groups.push_back({command->get_group(), {}});
    }
    groups.back().commands.push_back(command);
  }
  return groups;
}

}  // namespace fanmill
