// The definitions of commands and options as text: the parts of which --help, the manual pages and
// the shell completions are made.
#ifndef FANMILL_LIB_FLAGS_OPTION_TEXT_H_
#define FANMILL_LIB_FLAGS_OPTION_TEXT_H_

#include <string>
#include <vector>

#include "lib/flags/command_spec.h"

namespace fanmill {

// "fanmill run": what the user types. "fanmill-run": the name of its manual page.
std::string FullNameOf(const CommandSpec& app, const char* between);

// The first sentence of the description, without its full stop.
std::string BriefOf(const CommandSpec& app);

// "fanmill run [OPTIONS] ...". A positional with a `usage` shows that.
std::string UsageOf(const CommandSpec& app);

// The possible values, if there are few: "text", "jsonl".
std::vector<std::string> ChoicesOf(const Option& option);

// The options that cannot be combined with this one.
std::vector<const Option*> ExcludedBy(const Option& option);

// Whether it may be given more than once.
bool Repeats(const Option& option);

// Returns the description of the option, its default and its environment variable. kFull adds the
// range of a number and the options that cannot be combined with it.
enum class Detail { kBrief, kFull };
std::string TextOf(const Option& option, Detail detail);

// The options that --help lists, in its order. Positionals are not among them.
std::vector<const Option*> OptionsOf(const CommandSpec& app, const std::string& group);
std::vector<const Option*> OptionsOf(const CommandSpec& app);

// Returns the listed option that `typed` may stand for: one that begins with it, or has more or
// fewer hyphens. Returns "" if there is none, or more than one.
std::string SimilarOption(const CommandSpec& app, const std::string& typed);
// "--pipe-part" without its inner hyphens: xargs and GNU parallel accept both.
std::string WithoutHyphens(std::string name);
std::vector<const Option*> PositionalsOf(const CommandSpec& app);

// Returns the subcommands that help, manual pages and completions list. Fanmill itself calls the
// others.
std::vector<const CommandSpec*> ListedCommandsOf(const CommandSpec& app);

// The subcommands under their headings, both in the order of their definitions.
struct CommandGroup {
  std::string heading;
  std::vector<const CommandSpec*> commands;
};
std::vector<CommandGroup> CommandsOf(const CommandSpec& app);

}  // namespace fanmill

#endif  // FANMILL_LIB_FLAGS_OPTION_TEXT_H_
