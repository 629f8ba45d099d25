// The definition of a command: its options and subcommands. The parser, --help, the manual pages
// and the shell completions all read it.
#ifndef FANMILL_LIB_FLAGS_COMMAND_SPEC_H_
#define FANMILL_LIB_FLAGS_COMMAND_SPEC_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace fanmill {

// The headings of options, the same in every command and in this order.
inline constexpr char kInputOptions[] = "Input";
inline constexpr char kExecutionOptions[] = "Execution";
inline constexpr char kFileOptions[] = "Files";
inline constexpr char kResourceOptions[] = "Resources";
inline constexpr char kOrderOptions[] = "Order";
inline constexpr char kOutputOptions[] = "Output";
inline constexpr char kFailureOptions[] = "Failures";
inline constexpr char kTimeOptions[] = "Time";
inline constexpr char kClusterOptions[] = "Cluster";
inline constexpr char kGeneralOptions[] = "General";
inline constexpr const char* kOptionGroups[] = {
    kInputOptions,  kExecutionOptions, kFileOptions, kResourceOptions, kOrderOptions,
    kOutputOptions, kFailureOptions,   kTimeOptions, kClusterOptions,  kGeneralOptions};
// The heading of options and subcommands that are accepted, but not listed.
inline constexpr char kUnlisted[] = "";

// Returns why the value is wrong, or "" if it is right. It may rewrite the value.
using ValueCheck = std::function<std::string(std::string& value)>;

struct CommandSpec;

// An option, or a positional argument. The setters return the option, so that calls form a chain.
struct Option {
  enum class Takes { kNothing, kOneValue, kManyValues };
  using Values = std::vector<std::string>;

  Option* Check(ValueCheck check);
  Option* Range(uint64_t least, uint64_t most);  // accepts only these decimal numbers
  Option* Excludes(Option* other);               // in both directions
  Option* Needs(const Option* other);
  Option* Required();
  Option* Variable(const char* name);  // of the environment: its value counts as given
  Option* Group(const char* heading);
  Option* ValueName(std::string name);
  Option* Default(std::string description);
  Option* ShowDefault();  // the value that the target had when the option was added
  Option* Usage(const char* words);

  bool IsPositional() const { return !names[0].starts_with('-'); }
  // Returns the first long name, or else the first name.
  const std::string& Name() const;

  std::vector<std::string> names;  // "-k", "--keep-order"; a positional has one, such as "FILE"
  std::string text;
  Takes takes = Takes::kNothing;
  std::string_view group;
  std::string value_name;  // "FILE", "text|jsonl"
  std::string range;       // of a number: "1 to 4096"
  std::string initial;
  std::string default_text;
  std::string variable;
  std::string usage;  // replaces the name of a positional in the line of usage
  bool is_required = false;
  std::vector<ValueCheck> checks;
  std::vector<const Option*> needed;
  std::vector<const Option*> excluded;

  // At most one of these three is set. `reply` returns a text that ends the program, as for
  // --version; `chosen` is the subcommand that was typed.
  std::function<void(const Values& values)> store;
  std::function<std::string(const CommandSpec& chosen, const std::string& value)> reply;
  const Option* alias_of = nullptr;

  bool is_given = false;  // set by Parse
};

struct CommandSpec {
  CommandSpec(std::string command_name, std::string description);
  CommandSpec(const CommandSpec&) = delete;
  CommandSpec& operator=(const CommandSpec&) = delete;
  ~CommandSpec();

  // `names` is a list such as "-k,--keep-order", or the name of a positional. Parse writes the
  // value to `to`.
  Option* AddOption(std::string_view names, std::string& to, std::string text = "");
  Option* AddOption(std::string_view names, std::vector<std::string>& to, std::string text = "");
  // REQUIRES: an option with numbers gets a Range, or a check that is as strict.
  template <typename Number>  // an unsigned integer, or an optional one
  Option* AddOption(std::string_view names, Number& to, std::string text = "") {
    Option* option = Add(names, Option::Takes::kOneValue, std::move(text));
    if constexpr (std::is_integral_v<Number>) option->initial = std::to_string(to);
    option->store = [&to](const Option::Values& values) { to = std::stoull(values[0]); };
    return option;
  }
  Option* AddFlag(std::string_view names, bool& to, std::string text = "");
  // Adds an option whose values count as those of `other`.
  Option* AddAlias(std::string_view names, const Option& other, std::string text = "");
  // Adds an option without a target.
  Option* Add(std::string_view names, Option::Takes takes, std::string text = "");

  // The subcommand gets --help. The options of this command are valid behind it too.
  CommandSpec* AddSubcommand(std::string command_name, std::string description = "");

  // These return nullptr if there is none with that name.
  Option* FindOption(std::string_view option_name) const;
  CommandSpec* FindSubcommand(std::string_view command_name) const;

  std::string name;
  std::string about;
  std::string footer;
  std::function<int()> run;  // does the work of a subcommand, and returns the exit code
  const CommandSpec* parent = nullptr;
  std::vector<std::unique_ptr<Option>> options;
  std::vector<std::unique_ptr<CommandSpec>> subcommands;

  // Options and subcommands take these settings over when they are added.
  std::string_view option_group = kGeneralOptions;
  std::string_view heading = "Commands";  // in the parent's list of subcommands
  bool lists_cluster_options = false;     // those of the parent, as its own
};

// Adds -h and --help.
void AddHelp(CommandSpec& command);

}  // namespace fanmill

#endif  // FANMILL_LIB_FLAGS_COMMAND_SPEC_H_
