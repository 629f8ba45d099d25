#include "lib/flags/text_blocks.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace fanmill {
namespace {

constexpr size_t kIndent = 2;

// The heading of the indented lines that follow. Takes it from the blocks if the last one is it.
std::string TakeHeading(std::vector<TextBlock>& blocks) {
  const bool found =
      !blocks.empty() && blocks.back().heading.empty() && blocks.back().text.ends_with(':');
  if (!found) return kExamplesHeading;
  std::string heading = blocks.back().text;
  heading.pop_back();
  blocks.pop_back();
  return heading;
}

}  // namespace

std::vector<TextBlock> BlocksOf(const std::string& text) {
  std::vector<TextBlock> blocks;
  bool ended = true;
  for (const std::string& line : std::vector<std::string>(absl::StrSplit(text, '\n'))) {
    const std::string words(absl::StripAsciiWhitespace(line));
    if (words.empty()) {
      ended = true;
      continue;
    }
    const bool indented = line[0] == ' ';
    const bool continues =
        !ended && indented == !blocks.back().heading.empty() && !words.starts_with(kExitCodes);
    if (indented) {
      std::string kept = line.substr(std::min(kIndent, line.find_first_not_of(' ')));
      if (continues) {
        absl::StrAppend(&blocks.back().text, "\n", kept);
      } else {
        std::string heading = TakeHeading(blocks);
        blocks.push_back({std::move(heading), std::move(kept)});
      }
    } else if (continues) {
      absl::StrAppend(&blocks.back().text, " ", words);
    } else {
      blocks.push_back({"", words});
    }
    ended = false;
  }
  return blocks;
}

std::vector<std::string> WrapText(const std::string& text, size_t columns) {
  std::vector<std::string> lines;
  for (const absl::string_view word : absl::StrSplit(text, ' ', absl::SkipEmpty())) {
    if (lines.empty() || lines.back().size() + 1 + word.size() > columns) {
      lines.emplace_back(word);
    } else {
      absl::StrAppend(&lines.back(), " ", word);
    }
  }
  return lines;
}

}  // namespace fanmill
