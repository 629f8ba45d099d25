// Cuts the description and the footer of a command into blocks, for --help and for manual pages.
// The texts need no markup:
//
//   A paragraph ends at an empty line, whatever lines it stands on.
//
//   A heading:
//     indented lines below it stay as they are
#ifndef FANMILL_LIB_FLAGS_TEXT_BLOCKS_H_
#define FANMILL_LIB_FLAGS_TEXT_BLOCKS_H_

#include <string>
#include <vector>

namespace fanmill {

inline constexpr char kExamplesHeading[] = "Examples";
inline constexpr char kExitCodes[] = "Exit codes: ";  // begins the paragraph that lists them

struct TextBlock {
  std::string heading;  // of indented lines: kExamplesHeading if the text has none. Else empty
  std::string text;     // a paragraph on one line, or lines without their indentation
};

std::vector<TextBlock> BlocksOf(const std::string& text);

// Lines of at most `columns` bytes. A longer word gets a line of its own and stays whole.
std::vector<std::string> WrapText(const std::string& text, size_t columns);

}  // namespace fanmill

#endif  // FANMILL_LIB_FLAGS_TEXT_BLOCKS_H_
