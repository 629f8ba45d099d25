#include "lib/remote/pattern_walk.h"

#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"

namespace fanmill {
namespace {

class PatternWalk {
 public:
  PatternWalk(const FileSource& source, const PathPattern& pattern, const WalkOptions& options)
      : source_(source), pattern_(pattern), options_(options) {}

  absl::StatusOr<WalkResult> Run() {
    places_.push_back({pattern_.is_absolute() ? "/" : ""});
    while (!places_.empty()) {
      const Place place = std::move(places_.back());
      places_.pop_back();
      const absl::Status visited = Visit(place);
      if (absl::IsInvalidArgument(visited))
        return absl::InvalidArgumentError(
            absl::StrCat(PathText(place.path), ": ", visited.message()));
      RETURN_IF_ERROR(visited);
    }
    return std::move(result_);
  }

 private:
  using Kind = PathFacts::Kind;
  using Part = PathPattern::Part;

  struct Place {
    std::string path;
    size_t at = 0;  // the position in the pattern
    bool is_link = false;
    bool is_content = false;  // of a matching folder
    bool is_spanned = false;  // by **
  };

  absl::Status Visit(const Place& place) {
    if (place.is_link && place.is_spanned) {
      ASSIGN_OR_RETURN(const PathFacts facts, source_.Stat(place.path, true));
      if (facts.kind != Kind::kFolder || !pattern_.rules().spans_links) return absl::OkStatus();
      if (source_.LeadsBack(place.path)) {
        return absl::InvalidArgumentError(
            "this link leads back to a folder above it; remove it, or narrow the glob");
      }
    }
    const Part part = pattern_.PartAt(place.at);
    if (part == Part::kEnd) return Take(place);
    if (part == Part::kName) {
      places_.push_back({JoinPath(place.path, pattern_.NameAt(place.at)), place.at + 1});
      return absl::OkStatus();
    }
    if (part == Part::kAnyFolders) {
      if (!spanned_.emplace(place.path, place.at).second) return absl::OkStatus();
      places_.push_back({place.path, place.at + 1});
    }
    return PushChildren(place, part);
  }

  absl::Status Take(const Place& place) {
    ASSIGN_OR_RETURN(const PathFacts facts, source_.Stat(place.path, place.is_link));
    const bool is_folder = facts.kind == Kind::kFolder;
    if (place.is_content && AnyExcludes(options_.excluded, place.path, is_folder))
      return absl::OkStatus();
    if (facts.kind == Kind::kOther) result_.unusable.emplace(place.path, facts);
    if (facts.kind != Kind::kFile && !is_folder) return absl::OkStatus();
    RETURN_IF_ERROR(facts.fault);
    result_.matches.emplace(place.path, facts);
    return is_folder && options_.takes_contents ? PushChildren(place, Part::kEnd)
                                                : absl::OkStatus();
  }

  absl::Status PushChildren(const Place& place, Part part) {
    ASSIGN_OR_RETURN(const std::vector<ListedName> children, source_.Names(place.path));
    for (const ListedName& child : children) {
      const std::optional<size_t> next = pattern_.Advance(place.at, child.name);
      if (!next) continue;
      places_.push_back({JoinPath(place.path, child.name), *next, child.is_link, part == Part::kEnd,
                         part == Part::kAnyFolders});
    }
    return absl::OkStatus();
  }

  const FileSource& source_;
  const PathPattern& pattern_;
  const WalkOptions& options_;
  std::vector<Place> places_;
  std::set<std::pair<std::string, size_t>> spanned_;  // Several parts ** can reach the same place.
  WalkResult result_;
};

}  // namespace

absl::StatusOr<WalkResult> WalkPattern(const FileSource& source, const PathPattern& pattern,
                                       const WalkOptions& options) {
  return PatternWalk(source, pattern, options).Run();
}

}  // namespace fanmill
