#include "pipeline/graph/name_index.h"

#include <algorithm>
#include <cstring>
#include <span>

namespace fanmill::pipeline {
namespace {

// Returns texts that each match has, with a slash for the start and the end of the name.
std::vector<std::string> LiteralPieces(std::string_view glob) {
  std::vector<std::string> pieces = {"/"};
  for (size_t at = 0; at < glob.size(); ++at) {
    if (glob[at] == '*' || glob[at] == '?' || glob[at] == '[') {
      pieces.emplace_back();
      // A class ends at the last bracket or earlier.
      if (glob[at] == '[') at = glob.find_last_of("[]");
    } else {
      if (glob[at] == '\\' && at + 1 < glob.size()) ++at;
      pieces.back() += glob[at];
    }
  }
  pieces.back() += '/';
  return pieces;
}

}  // namespace

NameIndex::NameIndex(const std::vector<std::string_view>& names) : size_(names.size()) {
  for (const std::string_view name : names) {
    text_ += '\0';
    for (size_t at = 0; at <= name.size(); ++at) suffixes_.push_back(text_.size() + at);
    text_.append("/").append(name).append("/");
  }
  std::ranges::sort(suffixes_, [this](uint32_t one, uint32_t other) {
    return std::strcmp(&text_[one], &text_[other]) < 0;
  });
}

std::set<std::string_view> NameIndex::Candidates(std::string_view glob) const {
  const std::string_view text = text_;
  std::span<const uint32_t> rarest = suffixes_;
  for (const std::string& piece : LiteralPieces(glob)) {
    const auto compare = [&](uint32_t at) { return text.compare(at, piece.size(), piece); };
    const auto begin = std::ranges::lower_bound(suffixes_, 0, {}, compare);
    const auto end = std::ranges::upper_bound(suffixes_, 0, {}, compare);
    if (end - begin < std::ssize(rarest)) rarest = {begin, end};
  }
  std::set<std::string_view> names;
  for (const uint32_t at : rarest) {
    const size_t begin = text.rfind('/', at) + 1;
    names.insert(text.substr(begin, text.find('/', begin) - begin));
  }
  return names;
}

}  // namespace fanmill::pipeline
