#include "pipeline/graph/globs.h"

#include <fnmatch.h>

#include <algorithm>
#include <set>

#include "absl/functional/function_ref.h"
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

constexpr char kAnyPath[] = "*/**/";

// Returns true if each of the stage's `values` is one whole part of a path.
bool HasPlainValues(const Stage& stage) {
  return std::ranges::all_of(stage.options.command, [](const std::string& value) {
    return IsCleanPath(value) && value.find('/') == std::string::npos;
  });
}

// Returns a glob for all texts of the placeholder.
std::string GlobOfPlaceholder(const Stage& stage, std::string_view inside, std::string each) {
  const std::string_view part = inside.substr(WithoutPart(inside).size());
  if (part == "/" || part == "/.") return "*";
  if (each.empty() || each.find("**") != std::string::npos) return kAnyPath;
  if (!NamesFileOfEach(stage, inside))
    return !WithoutPart(inside).empty() && part != "//" && HasPlainValues(stage) ? "*" : kAnyPath;
  if (each.ends_with('/')) each.pop_back();
  if (part == "//") return PartOf(each, Placeholder::Part::kFolder);
  return part == "." ? JoinPath(FolderOf(each), "*") : each;
}

// Does the same for some values of `each`, and keeps all that their glob shows of their names.
std::string GlobOfValues(const Stage& stage, std::string_view inside, const std::string& values) {
  if (!NamesFileOfEach(stage, inside)) return GlobOfPlaceholder(stage, inside, values);
  const std::string_view part = inside.substr(WithoutPart(inside).size());
  std::string name = PartOf(values, Placeholder::Part::kLast);
  const std::string start = name.substr(0, name.find_first_of("*?[\\"));
  std::string stem = start.substr(0, start.rfind('.')) + "*";
  if (const size_t any = values.find("/**"); any != std::string::npos)
    return part == "/" || part == "/." ? "*" : values.substr(0, any) + kAnyPath;
  if (values.starts_with("**")) return GlobOfPlaceholder(stage, inside, values);
  if (part == "/") return name;
  if (part == "/.") return stem;
  return part == "." ? JoinPath(FolderOf(values), stem) : GlobOfPlaceholder(stage, inside, values);
}

// Replaces each placeholder in the word by a text.
std::string WithGlobs(const std::string& word,
                      absl::FunctionRef<std::string(std::string_view inside)> glob_of) {
  std::string glob;
  size_t done = 0;
  for (const std::string_view inside : InBraces(word)) {
    if (inside.ends_with('\\')) continue;  // An escaped brace is text.
    const size_t begin = inside.data() - word.data() - 1;
    glob += word.substr(done, begin - done) + glob_of(inside);
    done = begin + inside.size() + 2;
  }
  return glob + word.substr(done);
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

bool NamesFileOfEach(const Stage& stage, std::string_view inside) {
  const std::string_view name = WithoutPart(inside);
  return !stage.has_lists() || name == "1" || (stage.options.header && name == kNameOfEach);
}

Words ValuesAmong(const Stage& stage, const Words& patterns) {
  const Words each = PartsOfPath(stage.each);
  std::set<std::string> values;
  for (const std::string& pattern : stage.each.empty() ? Words() : patterns) {
    const Words other = PartsOfPath(pattern);
    if (!MayOverlap(each, other)) continue;
    Words parts = each;
    for (size_t i = 0; i < std::min(each.size(), other.size()); ++i) {
      if (each[i] == "**" || other[i] == "**") break;
      if (LiteralStart(other[i]).size() > LiteralStart(each[i]).size()) parts[i] = other[i];
    }
    values.insert(parts.empty() ? "**" : absl::StrJoin(parts, "/"));
  }
  return {values.begin(), values.end()};
}

Words ProductsOfValues(const Stage& stage, const Words& values) {
  std::set<std::string> products;
  for (const std::string& glob : values) {
    for (const std::string& word : stage.ties.returned) {
      const Words parts = PartsOfPath(WithGlobs(
          word, [&](std::string_view inside) { return GlobOfValues(stage, inside, glob); }));
      products.insert(parts.empty() ? "./" : absl::StrJoin(parts, "/"));
    }
  }
  return {products.begin(), products.end()};
}

StageGlob::StageGlob(const Stage& stage, const std::string& word) {
  parts_ = PartsOfPath(WithGlobs(word, [&](std::string_view inside) {
    std::string values = GlobOfPlaceholder(stage, inside, stage.each);
    spans_folders_ = spans_folders_ || values != "*";
    return values;
  }));
  starred_ = absl::StrJoin(PartsOfPath(WithGlobs(word, [](std::string_view) { return "*"; })), "/");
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
