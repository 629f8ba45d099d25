// Compares patterns of paths with each other, before any file exists.
#ifndef FANMILL_PIPELINE_GRAPH_GLOBS_H_
#define FANMILL_PIPELINE_GRAPH_GLOBS_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "pipeline/file/definition.h"

namespace fanmill::pipeline {

// Returns the text before the first wildcard, without escapes. A pattern without a wildcard counts
// as a folder, so its text ends in a slash.
std::string LiteralStart(std::string_view pattern);
// Returns a text with which all matches of the part end.
inline std::string_view LiteralEnd(std::string_view part) {
  return part.substr(part.find_last_of("*?[]\\") + 1);
}

inline size_t DepthOf(std::string_view path) { return 1 + std::ranges::count(path, '/'); }
// Returns true if the pattern's files are known only after its task.
inline bool IsOpen(std::string_view pattern) {
  return pattern.ends_with('/') || HasWildcard(pattern);
}

// Returns false only if no path can match both patterns, or lie below a match of each.
bool MayOverlap(const Words& parts, const Words& other_parts);

// Returns true if the placeholder, such as "1/.", stands for the file of `each` or a part of it.
bool NamesFileOfEach(const Stage& stage, std::string_view inside);
// Returns globs for the values that the stage's `each` may find among the matches of the patterns.
Words ValuesAmong(const Stage& stage, const Words& patterns);
// Returns globs for all that the stage may return for such values.
Words ProductsOfValues(const Stage& stage, const Words& values);

// A path of a stage, for all values that its placeholders may get.
class StageGlob {
 public:
  StageGlob(const Stage& stage, const std::string& word);

  const Words& parts() const { return parts_; }          // for MayOverlap
  const std::string& folder() const { return folder_; }  // before any wildcard or placeholder
  // Returns true if the path matches with wildcards for the placeholders. A word without any
  // literal text, such as ".", fits nothing. A placeholder matches a slash only if the stage's
  // deepest product, with `depth` parts, is deeper than the word.
  bool Fits(const std::string& path, size_t depth = SIZE_MAX) const;

 private:
  Words parts_;
  std::string starred_;
  std::string folder_;
  bool spans_folders_ = false;  // A value may contain a slash.
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_GLOBS_H_
