// The definitions of commands and options as text: the parts of which --help, the manual pages and
// the shell completions are made.
#ifndef FANMILL_LIB_DAEMON_OPTION_TEXT_H_
#define FANMILL_LIB_DAEMON_OPTION_TEXT_H_

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace fanmill {

// The headings of options, the same in every command and in this order.
inline constexpr char kInputOptions[] = "Input";
inline constexpr char kExecutionOptions[] = "Execution";
inline constexpr char kOutputOptions[] = "Output";
inline constexpr char kFailureOptions[] = "Failures";
inline constexpr char kTimeOptions[] = "Time";
inline constexpr char kClusterOptions[] = "Cluster";
inline constexpr char kGeneralOptions[] = "General";
// Options that are accepted and not listed. Without any group, an error would not name them.
inline constexpr char kUnlisted[] = "Unlisted";
inline constexpr const char* kOptionGroups[] = {kInputOptions,   kExecutionOptions, kOutputOptions,
                                                kFailureOptions, kTimeOptions,      kClusterOptions,
                                                kGeneralOptions};

// Options that are added to `app` from now on belong to this group, unless they name another one.
void BeginGroup(CLI::App& app, const char* group);

// Whether `app`, and subcommands that are added to it from now on, list the kClusterOptions of
// their parent as their own.
void UseClusterOptions(CLI::App& app, bool used);

// "fanmill run": what the user types. "fanmill-run": the name of its manual page.
std::string FullNameOf(const CLI::App& app, const char* between);

// The first sentence of the description, without its full stop.
std::string BriefOf(const CLI::App& app);

// "fanmill run [OPTIONS] ...". A positional with an option_text() shows that.
std::string UsageOf(const CLI::App& app);

// "-k", "--keep-order". A positional has one name.
std::vector<std::string> NamesOf(const CLI::Option& option);

// The placeholder of the value: "FILE", "text|jsonl". Empty if the option takes none.
std::string ValueOf(const CLI::Option& option);

// The possible values, if there are few: "text", "jsonl".
std::vector<std::string> ChoicesOf(const CLI::Option& option);

// The options that cannot be combined with this one.
std::vector<const CLI::Option*> ExcludedBy(const CLI::Option& option);

// Whether it may be given more than once.
bool Repeats(const CLI::Option& option);

// Returns the description of the option, its default and its environment variable. kFull adds the
// range of a number and the options that cannot be combined with it.
enum class Detail { kBrief, kFull };
std::string TextOf(const CLI::Option& option, Detail detail);

// The options that --help lists, in its order. Positionals are not among them.
std::vector<const CLI::Option*> OptionsOf(const CLI::App& app, const std::string& group);
std::vector<const CLI::Option*> OptionsOf(const CLI::App& app);

// Returns the listed option that `typed` may stand for: one that begins with it, or has more or
// fewer hyphens. Returns "" if there is none, or more than one.
std::string SimilarOption(const CLI::App& app, const std::string& typed);
// "--pipe-part" without its inner hyphens: xargs and GNU parallel accept both.
std::string WithoutHyphens(std::string name);
std::vector<const CLI::Option*> PositionalsOf(const CLI::App& app);

// Whether help, manual pages and completions list the subcommand. Fanmill itself calls the others,
// which have no group.
bool IsListed(const CLI::App* subcommand);

// The subcommands under their headings, both in the order of their definitions.
struct CommandGroup {
  std::string heading;
  std::vector<const CLI::App*> commands;
};
std::vector<CommandGroup> CommandsOf(const CLI::App& app);

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_OPTION_TEXT_H_
