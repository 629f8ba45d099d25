#include "lib/files/paths.h"

#include <fnmatch.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/command/values.h"
#include "lib/core/printable.h"

namespace fanmill {
namespace {

constexpr size_t kPathBytesMax = 4000;  // Linux takes 4,096, with the folder before it.
constexpr size_t kPathBytesInMessage = 200;
constexpr std::string_view kAnyFoldersPart = "**";

bool IsWildcard(char c) { return c == '*' || c == '?' || c == '['; }

bool IsOfAllValues(const Piece& piece) {
  const auto* placeholder = std::get_if<Placeholder>(&piece);
  return placeholder != nullptr && placeholder->of == Placeholder::Of::kAllValues;
}

bool IsGitFolder(const std::string& name) { return name == std::string_view(".git"); }

// A partial file is a returned file that has not arrived whole. Replaced files of the user stay
// here too.
bool IsGitFolderOrOwnFile(const std::string& name) {
  return IsGitFolder(name) || name == ".fanmill" || name.starts_with(".fanmill-replaced") ||
         fnmatch(".fanmill-*-[0-9]*", name.c_str(), 0) == 0;
}

// These change while a pipeline runs, so its tasks would never be reused.
bool IsStateOfTools(const std::string& name) {
  if (!name.starts_with('.')) return name == kBytecodeFolder;
  return IsGitFolder(name) || name == ".fanmill" || name.starts_with(".fanmill-");
}

constexpr WalkRules kReturnRules = {.spans_hidden = true, .ends_at_folder = true};
constexpr WalkRules kExcludeRules = {
    .spans_hidden = true, .matches_hidden = true, .ends_at_folder = true};

}  // namespace

const WalkRules kEachRules = {.spans_links = true};
const WalkRules kSendRules = {.leaves_out = IsGitFolderOrOwnFile};
const WalkRules kSendObjectRules = {.leaves_out = IsGitFolder};
const WalkRules kStageRules = {.spans_links = true, .leaves_out = IsStateOfTools};

std::vector<std::string> PartsOfPath(std::string_view path) {
  std::vector<std::string> parts;
  parts.reserve(std::ranges::count(path, '/') + 1);
  while (!path.empty()) {
    const std::string_view part = path.substr(0, path.find('/'));
    if (!part.empty() && part != ".") parts.emplace_back(part);
    path.remove_prefix(std::min(part.size() + 1, path.size()));
  }
  return parts;
}

bool HasWildcard(std::string_view part) {
  for (size_t i = 0; i < part.size(); i += part[i] == '\\' ? 2 : 1) {
    if (IsWildcard(part[i])) return true;
  }
  return false;
}

std::string WithEscapes(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (c == '\\' || IsWildcard(c)) escaped += '\\';
    escaped += c;
  }
  return escaped;
}

std::string WithoutEscapes(std::string_view part) {
  std::string text;
  for (size_t i = 0; i < part.size(); ++i) {
    if (part[i] == '\\' && i + 1 < part.size()) ++i;
    text += part[i];
  }
  return text;
}

std::string PathText(std::string_view path) {
  return absl::StrCat("'", Printable(path, kPathBytesInMessage), "'");
}

absl::StatusOr<std::string> CleanPath(std::string_view path) {
  const auto wrong = [path](const char* why) {
    return absl::InvalidArgumentError(absl::StrCat("the path ", PathText(path), " ", why));
  };
  if (path.empty()) return wrong("is empty");
  if (path.size() > kPathBytesMax) return wrong("has more than 4000 bytes");
  if (path.find('\0') != std::string_view::npos) return wrong("contains a NUL byte");
  if (path.starts_with('/')) {
    return wrong("is absolute; write it relative to this folder, or to that of --cwd");
  }
  const std::vector<std::string> parts = PartsOfPath(path);
  if (std::ranges::find(parts, "..") != parts.end()) {
    return wrong("contains '..'; name a folder above it with --cwd, and write it relative to that");
  }
  return absl::StrJoin(parts, "/");
}

bool IsCleanPath(std::string_view path) {
  if (path.size() > kPathBytesMax || path.find('\0') != std::string_view::npos) return false;
  for (size_t at = 0; at <= path.size();) {
    const std::string_view part = path.substr(at, path.find('/', at) - at);
    if (part.empty() || part == "." || part == "..") return false;
    at += part.size() + 1;
  }
  return true;
}

std::string JoinPath(std::string_view folder, std::string_view name) {
  const bool needs_slash = !folder.empty() && !name.empty() && !folder.ends_with('/');
  return std::string(folder).append(needs_slash ? "/" : "").append(name);
}

std::string_view FolderOf(std::string_view path) {
  const size_t slash = path.rfind('/');
  return path.substr(0, slash == std::string_view::npos ? 0 : slash);
}

bool IsWithin(std::string_view path, std::string_view folder) {
  return path.starts_with(folder) &&
         (folder.empty() || folder.ends_with('/') || path == folder || path[folder.size()] == '/');
}

std::optional<std::string> PathBehindLink(std::string_view path, std::string_view target) {
  if (target.empty() || target.starts_with('/') || target.size() > kPathBytesMax ||
      target.find('\0') != std::string_view::npos) {
    return std::nullopt;
  }
  std::string_view folder = FolderOf(path);
  std::string below;
  for (const std::string& part : PartsOfPath(target)) {
    if (part != "..") {
      below = JoinPath(below, part);
    } else if (below.empty() && !folder.empty()) {
      folder = FolderOf(folder);
    } else {
      return std::nullopt;
    }
  }
  return JoinPath(folder, below);
}

bool HasPlaceholder(std::string_view word, const Recipe& recipe) {
  return std::ranges::any_of(ParseWord(word, recipe), [](const Piece& piece) {
    return std::holds_alternative<Placeholder>(piece);
  });
}

std::vector<std::string> ExpandPaths(const google::protobuf::RepeatedPtrField<std::string>& words,
                                     const Recipe& recipe, std::string_view payload,
                                     uint64_t number, ValuesAre values_are) {
  std::vector<std::string_view> values = {payload};
  if (recipe.packed) values = UnpackValues(payload).value_or(std::vector<std::string_view>());
  const auto text_of = [&](const Piece& piece, size_t turn) -> std::string {
    const auto* placeholder = std::get_if<Placeholder>(&piece);
    if (placeholder == nullptr) return std::get<std::string>(piece);
    if (placeholder->of == Placeholder::Of::kTaskNumber) return std::to_string(number);
    const size_t index = IsOfAllValues(piece) ? turn : placeholder->index;
    const std::string text = index < values.size() ? PartOf(values[index], placeholder->part) : "";
    return values_are == ValuesAre::kPaths ? text : WithEscapes(text);
  };
  std::vector<std::string> paths;
  for (const std::string& word : words) {
    const std::vector<Piece> pieces = ParseWord(word, recipe);
    const size_t turns = std::ranges::any_of(pieces, IsOfAllValues) ? values.size() : 1;
    for (size_t turn = 0; turn < turns; ++turn) {
      std::string& path = paths.emplace_back();
      for (const Piece& piece : pieces) path += text_of(piece, turn);
    }
  }
  return paths;
}

PathPattern::PathPattern(std::string_view pattern, const WalkRules& rules)
    : parts_(PartsOfPath(pattern)),
      literal_parts_(std::ranges::find_if(parts_, HasWildcard) - parts_.begin()),
      is_folder_(pattern.ends_with('/')),
      is_absolute_(pattern.starts_with('/')),
      rules_(&rules) {
  if (!rules.ends_at_folder && !parts_.empty() && parts_.back() == kAnyFoldersPart)
    parts_.emplace_back("*");
}

absl::StatusOr<PathPattern> PathPattern::Parse(std::string_view pattern) {
  const absl::Status clean = CleanPath(WithoutEscapes(pattern)).status();
  if (!clean.ok()) return clean;
  return PathPattern(pattern, kReturnRules);
}

PathPattern PathPattern::OfExclude(std::string_view glob) {
  const bool is_anchored = glob.substr(0, glob.find_last_not_of('/')).find('/') != glob.npos;
  return {std::string(is_anchored ? "" : "**/").append(glob), kExcludeRules};
}

PathPattern::Part PathPattern::PartAt(size_t at) const {
  if (at == parts_.size()) return Part::kEnd;
  if (parts_[at] == kAnyFoldersPart) return Part::kAnyFolders;
  return at >= literal_parts_ && HasWildcard(parts_[at]) ? Part::kWildcard : Part::kName;
}

std::optional<size_t> PathPattern::Advance(size_t at, const std::string& name) const {
  if (at < parts_.size() && parts_[at] == kAnyFoldersPart) {
    if (!rules_->spans_hidden && name.starts_with('.')) return std::nullopt;
  } else if (at < parts_.size()) {
    if (fnmatch(parts_[at].c_str(), name.c_str(), rules_->matches_hidden ? 0 : FNM_PERIOD) != 0)
      return std::nullopt;
    ++at;
  }
  if (rules_->leaves_out != nullptr && rules_->leaves_out(name)) return std::nullopt;
  return at;
}

// `reached` has the positions that the path has reached so far.
PathPattern::Match PathPattern::Matches(std::string_view path) const {
  const auto with_empty_runs = [this](std::vector<bool> reached) {
    for (size_t i = 0; i < parts_.size(); ++i) {
      if (reached[i] && parts_[i] == kAnyFoldersPart) reached[i + 1] = true;
    }
    return reached;
  };
  std::vector<bool> reached(parts_.size() + 1);
  reached[0] = true;
  reached = with_empty_runs(reached);
  bool is_below = false;
  for (const std::string& name : PartsOfPath(path)) {
    is_below = is_below || reached.back();
    std::vector<bool> next(reached.size());
    for (size_t i = 0; i < parts_.size(); ++i) {
      if (!reached[i]) continue;
      if (const std::optional<size_t> behind = Advance(i, name)) next[*behind] = true;
    }
    reached = with_empty_runs(std::move(next));
  }
  if (reached.back()) return Match::kItself;
  return is_below ? Match::kFolderAbove : Match::kNo;
}

bool PathPattern::Excludes(std::string_view path, bool is_folder) const {
  return (is_folder || !is_folder_) && Matches(path) == Match::kItself;
}

bool PathPattern::NamesBytecode() const {
  return std::ranges::any_of(parts_, [](std::string_view part) {
    return part == kBytecodeFolder || part.ends_with(".pyc");
  });
}

std::string PathPattern::Literal() const {
  std::string path;
  for (size_t i = 0; i < literal_parts_; ++i) path = JoinPath(path, WithoutEscapes(parts_[i]));
  return path;
}

std::string PathPattern::Folder() const {
  const std::string literal = Literal();
  return has_wildcard() || is_folder_ ? literal : std::string(FolderOf(literal));
}

bool AnyExcludes(std::span<const PathPattern> globs, std::string_view path, bool is_folder) {
  return std::ranges::any_of(
      globs, [&](const PathPattern& glob) { return glob.Excludes(path, is_folder); });
}

bool ReturnPatterns::Selects(const PathPattern& pattern, std::string_view path,
                             bool is_folder) const {
  if (pattern.Matches(path) == PathPattern::Match::kNo) return false;
  for (const size_t named = pattern.Literal().size(); path.size() > named; path = FolderOf(path)) {
    if (AnyExcludes(excluded, path, is_folder)) return false;
    if (path.substr(path.rfind('/') + 1) == kBytecodeFolder && !pattern.NamesBytecode())
      return false;
    is_folder = true;
  }
  return true;
}

bool PatternCovers(std::string_view pattern, std::string_view path) {
  const absl::StatusOr<PathPattern> parsed = PathPattern::Parse(pattern);
  return parsed.ok() && parsed->Matches(path) != PathPattern::Match::kNo;
}

}  // namespace fanmill
