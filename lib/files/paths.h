// The paths of --send and the patterns of --return and --exclude: their placeholders, their limits,
// and the files that they match. No path leaves the folder to which it is relative.
#ifndef FANMILL_LIB_FILES_PATHS_H_
#define FANMILL_LIB_FILES_PATHS_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/command/placeholders.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

inline constexpr std::string_view kBytecodeFolder = "__pycache__";

// Returns the path in quotes, shortened and without control characters, for a message.
std::string PathText(std::string_view path);

// Returns the path without "." and empty parts, so "" for the folder itself. The error of a path
// that is empty, absolute or has ".." names it, and the cure.
absl::StatusOr<std::string> CleanPath(std::string_view path);
// Returns true if CleanPath returns this path, and it is not "".
bool IsCleanPath(std::string_view path);

std::string JoinPath(std::string_view folder, std::string_view name);  // Either may be "".
std::string_view FolderOf(std::string_view path);                      // "" for a single part
// Returns true if the path is the folder or lies below it. The folder "" contains all paths.
bool IsWithin(std::string_view path, std::string_view folder);
// Returns the clean path to which a link at `path` points. Returns nullopt if the target leaves the
// folder, or has ".." behind a name, which might be a link itself.
std::optional<std::string> PathBehindLink(std::string_view path, std::string_view target);

// Returns the folder that gets the batch's returned files, unless a reader names another one.
inline const std::string& ReturnFolderOf(const v1::Spec& spec) {
  return spec.files().return_to().empty() ? spec.cwd() : spec.files().return_to();
}

// Returns the parts of the path, without "." and empty ones.
std::vector<std::string> PartsOfPath(std::string_view path);
bool HasWildcard(std::string_view part);
// Returns the pattern that matches only this text. WithoutEscapes is the inverse.
std::string WithEscapes(std::string_view text);
std::string WithoutEscapes(std::string_view part);

bool HasPlaceholder(std::string_view word, const Recipe& recipe);

enum class ValuesAre { kPaths, kLiteralInPatterns };

// Returns the words with the task's values. A word with a placeholder of all values gives one
// result for each value.
std::vector<std::string> ExpandPaths(const google::protobuf::RepeatedPtrField<std::string>& words,
                                     const Recipe& recipe, std::string_view payload,
                                     uint64_t number, ValuesAre values_are);

// The differences between the uses of a pattern. A change of a rule would change the matches of
// released commands, and repeat the tasks of recorded pipelines.
struct WalkRules {
  bool spans_links = false;     // The part ** enters a link to a folder.
  bool spans_hidden = false;    // The part ** matches a name with a leading dot.
  bool matches_hidden = false;  // The other wildcards match such a name.
  bool ends_at_folder = false;  // "a/**" matches "a" itself, and not only the paths below it.
  // Returns true for a name that wildcards and the contents of folders leave out.
  bool (*leaves_out)(const std::string& name) = nullptr;
};

extern const WalkRules kEachRules;        // --each
extern const WalkRules kSendRules;        // --send, on the disk
extern const WalkRules kSendObjectRules;  // --send, in a remote folder
extern const WalkRules kStageRules;       // a stage's each, send and watch

// A pattern of paths, with *, ?, [] and \ as in a shell. The part ** matches any number of parts.
class PathPattern {
 public:
  enum class Match { kNo, kItself, kFolderAbove };
  enum class Part { kName, kWildcard, kAnyFolders, kEnd };

  // The pattern may be absolute or contain "..". The rules outlive it.
  PathPattern(std::string_view pattern, const WalkRules& rules);
  // For --return. A wildcard does not match a leading dot.
  static absl::StatusOr<PathPattern> Parse(std::string_view pattern);
  // For --exclude. A glob without an inner "/" matches at any depth.
  static PathPattern OfExclude(std::string_view glob);

  // A walk starts at the position 0, and has a match at kEnd. At kName, it needs no listing. At
  // kAnyFolders, it also goes on at the next position without a name.
  Part PartAt(size_t at) const;
  std::string NameAt(size_t at) const { return WithoutEscapes(parts_[at]); }
  // Returns the position behind a listed name, or nullopt if the pattern does not take the name. At
  // kEnd, it takes the contents of the matching folder.
  std::optional<size_t> Advance(size_t at, const std::string& name) const;

  // REQUIRES: the path is clean.
  Match Matches(std::string_view path) const;
  // Returns true if it matches the path itself. A glob that ends in "/" matches only a folder.
  bool Excludes(std::string_view path, bool is_folder) const;
  // Returns true if it asks for Python's compiled files by their name.
  bool NamesBytecode() const;
  bool has_wildcard() const { return literal_parts_ < parts_.size(); }
  // Returns the parts before the first wildcard as a path.
  std::string Literal() const;
  // Returns the folder that a task may expect to exist.
  std::string Folder() const;
  bool is_absolute() const { return is_absolute_; }
  const std::vector<std::string>& parts() const { return parts_; }
  const WalkRules& rules() const { return *rules_; }

 private:
  std::vector<std::string> parts_;
  size_t literal_parts_ = 0;
  bool is_folder_;  // It ends in "/".
  bool is_absolute_;
  const WalkRules* rules_;
};

bool AnyExcludes(std::span<const PathPattern> globs, std::string_view path, bool is_folder);

// Returns true if the pattern is valid, and matches the clean path or a folder above it.
bool PatternCovers(std::string_view pattern, std::string_view path);

// The paths that one task returns. R184
struct ReturnPatterns {
  // Returns true if the pattern matches the path, and nothing is excluded behind its literal start.
  bool Selects(const PathPattern& pattern, std::string_view path, bool is_folder) const;

  std::vector<PathPattern> after_success;
  std::vector<PathPattern> after_failure;
  std::vector<PathPattern> excluded;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_FILES_PATHS_H_
