#include "cli/pipeline/graph/globs.h"

#include <fnmatch.h>

#include <algorithm>

#include "absl/status/statusor.h"
#include "absl/strings/str_join.h"

namespace fanmill::pipeline {
namespace {

bool PartsMayOverlap(const std::string& one, const std::string& other) {
  if (!HasWildcard(one)) return fnmatch(other.c_str(), WithoutEscapes(one).c_str(), 0) == 0;
  if (!HasWildcard(other)) return fnmatch(one.c_str(), WithoutEscapes(other).c_str(), 0) == 0;
  const std::string start = LiteralStart(one);
  const std::string other_start = LiteralStart(other);
  return (start.starts_with(other_start) || other_start.starts_with(start)) &&
         (LiteralEnd(one).ends_with(LiteralEnd(other)) ||
          LiteralEnd(other).ends_with(LiteralEnd(one)));
}

// Returns a glob for all texts of the placeholder.
std::string GlobOfPlaceholder(std::string_view inside, std::string each) {
  const std::string_view part = inside.substr(WithoutPart(inside).size());
  if (part == "/" || part == "/.") return "*";
  if (each.empty() || each.find("**") != std::string::npos) return "*/**/";
  if (each.ends_with('/')) each.pop_back();
  if (part == "//") return PartOf(each, Placeholder::Part::kFolder);
  return part == "." ? JoinPath(FolderOf(each), "*") : each;
}

}  // namespace

std::string LiteralStart(std::string_view pattern) {
  if (pattern == "./") return "";
  for (size_t i = 0; i < pattern.size(); i += pattern[i] == '\\' ? 2 : 1) {
    if (HasWildcard(pattern.substr(i, 1))) return WithoutEscapes(pattern.substr(0, i));
  }
  return WithoutEscapes(pattern) + (pattern.ends_with('/') ? "" : "/");
}

bool MayOverlap(const Words& parts, const Words& other_parts) {
  for (size_t i = 0; i < std::min(parts.size(), other_parts.size()); ++i) {
    if (parts[i] == "**" || other_parts[i] == "**") return true;
    if (!PartsMayOverlap(parts[i], other_parts[i])) return false;
  }
  return true;
}

StageGlob::StageGlob(const Stage& stage, const std::string& word) {
  std::string glob;
  size_t done = 0;
  for (const std::string_view inside : InBraces(word)) {
    if (inside.ends_with('\\')) continue;  // An escaped brace is text.
    const std::string text = word.substr(done, inside.data() - word.data() - 1 - done);
    const std::string values = GlobOfPlaceholder(inside, stage.each);
    glob += text + values;
    starred_ += text + "*";
    spans_folders_ = spans_folders_ || values != "*";
    done += text.size() + inside.size() + 2;
  }
  parts_ = PartsOfPath(glob + word.substr(done));
  starred_ = absl::StrJoin(PartsOfPath(starred_ + word.substr(done)), "/");
  folder_ = FolderOf(LiteralStart(starred_));
}

bool StageGlob::Fits(const std::string& path, size_t depth) const {
  if (starred_.find_first_not_of("*/") == std::string::npos) return false;
  if (spans_folders_ && depth > DepthOf(starred_) &&
      fnmatch(starred_.c_str(), path.c_str(), FNM_LEADING_DIR) == 0)
    return true;
  const absl::StatusOr<PathPattern> pattern = PathPattern::Parse(starred_);
  return pattern.ok() && pattern->Matches(path) != PathPattern::Match::kNo;
}

}  // namespace fanmill::pipeline
