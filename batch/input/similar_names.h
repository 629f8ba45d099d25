// Names that look the same, or nearly so. Pure.
#ifndef FANMILL_BATCH_INPUT_SIMILAR_NAMES_H_
#define FANMILL_BATCH_INPUT_SIMILAR_NAMES_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace fanmill::cli {

// Whether they look the same, but for blanks around `name`. An accent may be a part of its letter
// or a character of its own (Unicode's NFC and NFD), and a blank may be a no-break space.
bool LooksLike(std::string_view text, std::string_view name);

// The same, but for blanks around both, and for the case of letters.
bool LooksLikeInAnyCase(std::string_view text, std::string_view name);

// Whether they are the same but for blanks and the case of ASCII letters.
bool IsSameName(std::string_view text, std::string_view name);

// Returns the name that was probably meant: it differs from the text in blanks, case, and up to two
// letters; up to one if it is short.
std::optional<std::string> MeantName(std::string_view text, const std::vector<std::string>& names);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_SIMILAR_NAMES_H_
