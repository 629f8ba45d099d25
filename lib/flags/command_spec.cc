#include "lib/flags/command_spec.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/printable.h"
#include "lib/flags/checks.h"

namespace fanmill {

Option* Option::Check(ValueCheck check) {
  checks.push_back(std::move(check));
  return this;
}

Option* Option::Range(uint64_t least, uint64_t most) {
  range = absl::StrCat(least, " to ", most);
  return Check([this, least, most](std::string& value) {
    if (ReadNumber(value, least, most)) return std::string();
    return absl::StrCat("'", Printable(value, kTypedBytesShown), "' is not a number from ", range);
  });
}

Option* Option::Excludes(Option* other) {
  excluded.push_back(other);
  other->excluded.push_back(this);
  return this;
}

Option* Option::Needs(const Option* other) {
  needed.push_back(other);
  return this;
}

Option* Option::Required() {
  is_required = true;
  return this;
}

Option* Option::Variable(const char* name) {
  variable = name;
  return this;
}

Option* Option::Group(const char* heading) {
  group = heading;
  return this;
}

Option* Option::ValueName(std::string name) {
  value_name = std::move(name);
  return this;
}

Option* Option::Default(std::string description) {
  default_text = std::move(description);
  return this;
}

Option* Option::ShowDefault() { return Default(initial); }

Option* Option::Usage(const char* words) {
  usage = words;
  return this;
}

const std::string& Option::Name() const {
  for (const std::string& name : names) {
    if (name.starts_with("--")) return name;
  }
  return names[0];
}

CommandSpec::CommandSpec(std::string command_name, std::string description)
    : name(std::move(command_name)), about(std::move(description)) {}

CommandSpec::~CommandSpec() = default;

Option* CommandSpec::AddOption(std::string_view names, std::string& to, std::string text) {
  Option* option = Add(names, Option::Takes::kOneValue, std::move(text));
  option->initial = to;
  option->store = [&to](const Option::Values& values) { to = values[0]; };
  return option;
}

Option* CommandSpec::AddOption(std::string_view names, std::vector<std::string>& to,
                               std::string text) {
  Option* option = Add(names, Option::Takes::kManyValues, std::move(text));
  option->store = [&to](const Option::Values& values) { to = values; };
  return option;
}

Option* CommandSpec::AddFlag(std::string_view names, bool& to, std::string text) {
  Option* option = Add(names, Option::Takes::kNothing, std::move(text));
  option->store = [&to](const Option::Values& values) { to = true; };
  return option;
}

Option* CommandSpec::AddAlias(std::string_view names, const Option& other, std::string text) {
  Option* option = Add(names, other.takes, std::move(text));
  option->value_name = other.value_name;
  option->alias_of = &other;
  return option;
}

Option* CommandSpec::Add(std::string_view names, Option::Takes takes, std::string text) {
  Option& option = *options.emplace_back(std::make_unique<Option>());
  for (size_t at = 0; at < names.size(); at += option.names.back().size() + 1) {
    option.names.emplace_back(names.substr(at, names.find(',', at) - at));
  }
  option.text = std::move(text);
  option.takes = takes;
  option.group = option_group;
  if (takes != Option::Takes::kNothing) option.value_name = "TEXT";
  return &option;
}

CommandSpec* CommandSpec::AddSubcommand(std::string command_name, std::string description) {
  CommandSpec& command = *subcommands.emplace_back(
      std::make_unique<CommandSpec>(std::move(command_name), std::move(description)));
  command.parent = this;
  command.option_group = option_group;
  command.heading = heading;
  command.lists_cluster_options = lists_cluster_options;
  AddHelp(command);
  return &command;
}

Option* CommandSpec::FindOption(std::string_view option_name) const {
  for (const auto& option : options) {
    if (std::ranges::find(option->names, option_name) != option->names.end()) return option.get();
  }
  return nullptr;
}

CommandSpec* CommandSpec::FindSubcommand(std::string_view command_name) const {
  for (const auto& command : subcommands) {
    if (command->name == command_name) return command.get();
  }
  return nullptr;
}

void AddHelp(CommandSpec& command) {
  command.Add("-h", Option::Takes::kNothing, "show a short help")->Group(kGeneralOptions);
  command.Add("--help", Option::Takes::kNothing, "show the complete help")->Group(kGeneralOptions);
}

}  // namespace fanmill
