// Compares patterns of paths with each other, before any file exists.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_GLOBS_H_
#define FANMILL_CLI_PIPELINE_GRAPH_GLOBS_H_

#include <optional>
#include <string>
#include <string_view>

#include "cli/pipeline/file/definition.h"

namespace fanmill::pipeline {

// Returns the text before the first wildcard, without escapes and without the slash of a folder.
std::string LiteralStart(std::string_view pattern);

// Returns true if the pattern's files are known only after its task.
inline bool IsOpen(std::string_view pattern) {
  return pattern.ends_with('/') || HasWildcard(pattern);
}

// Returns false only if no path can match both patterns, or lie below a match of each.
bool MayOverlap(const Words& parts, const Words& other_parts);

// A path of a stage, for all values that its placeholders may get.
class StageGlob {
 public:
  StageGlob(const Stage& stage, const std::string& word);

  const Words& parts() const { return parts_; }  // for MayOverlap
  // Returns true if the path matches with wildcards for the placeholders. A word without any
  // literal text, such as ".", fits nothing.
  bool Fits(const std::string& path) const;
  // If the word is open, and starts the same in many tasks, it has that LiteralStart.
  const std::optional<std::string>& shared_start() const { return shared_start_; }

 private:
  Words parts_;
  std::string starred_;
  bool spans_folders_ = false;  // A value may contain a slash.
  std::optional<std::string> shared_start_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_GLOBS_H_
