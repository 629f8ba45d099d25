// Names of values, and the {name} of COMMAND that stand for them. Text in braces that was meant as
// a placeholder but is none is refused before anything runs: it would stay in each command as it
// is, and without another placeholder all values would follow it.
#ifndef FANMILL_BATCH_INPUT_NAMES_H_
#define FANMILL_BATCH_INPUT_NAMES_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "lib/command/option_name.h"
#include "lib/command/placeholders.h"

namespace fanmill::cli {

// Refuses placeholders of GNU parallel that Fanmill does not have, such as {..} and {= perl =}.
absl::Status CheckForeignPlaceholders(const Recipe& recipe, OptionName name_of);

// Refuses names that a batch cannot have: too many, too long, or not UTF-8.
absl::Status CheckNames(const std::vector<std::string>& names, OptionName name_of);

// Gives a column the name that stands in braces in `words` if the two look the same: blanks around
// a column's name cannot be seen, and an accent can be a part of its letter or a character of its
// own.
void AcceptLookAlikes(const std::vector<std::string>& words, std::vector<std::string>& names);

// Does the same for texts in braces that are no name yet, if just one column differs from the text
// only in letter case and in blanks around it.
void AcceptAnyCase(const std::vector<std::string>& words, std::vector<std::string>& names);

// Returns the names that the columns must have for COMMAND to be accepted, each once.
std::vector<std::string> NamesNeeded(Recipe recipe);

// Returns an error unless one column, and only one, has this name. `user` is what contains {name}:
// COMMAND or --expect.
absl::Status CheckName(const std::string& user, const std::string& name,
                       const std::vector<std::string>& names, OptionName name_of);

// The texts in braces in COMMAND that are no placeholders but may be meant as a name, without their
// /, . and so on. Leaves out texts without a letter, JSON such as {"id": 1}, and what awk programs
// contain: { print } and {print $1}.
std::vector<std::string> TextsInBraces(const Recipe& recipe);

// Refuses such a text if it is nearly one of the names, if it is written like one, or if COMMAND
// has no placeholder. One with blanks at both ends, such as { exit }, is code if it is not nearly a
// name.
enum class NamesOf { kColumns, kKeys };
absl::Status CheckTextsInBraces(const Recipe& recipe, const std::vector<std::string>& names,
                                NamesOf of, OptionName name_of);

// The same for the names of columns, which `recipe` has, and every other {name}.
absl::Status CheckColumns(const Recipe& recipe, OptionName name_of);

// Refuses such a text if it is a value of the first line, which then has names and no values.
absl::Status CheckForHeader(const Recipe& recipe, const std::vector<std::string_view>& values,
                            OptionName name_of);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_NAMES_H_
