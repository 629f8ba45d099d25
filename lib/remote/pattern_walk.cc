#include "lib/remote/pattern_walk.h"

#include <optional>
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
    for (const std::string& link : links_) {
      const auto match = result_.matches.find(link);
      ASSIGN_OR_RETURN(const PathFacts facts, match != result_.matches.end()
                                                  ? match->second
                                                  : source_.Stat(link, /*is_link=*/true));
      if (facts.kind == Kind::kFolder) result_.unfollowed.insert(link);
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
  };

  absl::Status Visit(const Place& place) {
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
      std::string path = JoinPath(place.path, child.name);
      if (child.is_link && part == Part::kAnyFolders && !pattern_.rules().spans_links) {
        links_.push_back(std::move(path));
      } else {
        places_.push_back({std::move(path), *next, child.is_link, part == Part::kEnd});
      }
    }
    return absl::OkStatus();
  }

  const FileSource& source_;
  const PathPattern& pattern_;
  const WalkOptions& options_;
  std::vector<Place> places_;
  std::set<std::pair<std::string, size_t>> spanned_;  // Several parts ** can reach the same place.
  std::vector<std::string> links_;                    // at which ** has stopped
  WalkResult result_;
};

}  // namespace

absl::StatusOr<WalkResult> WalkPattern(const FileSource& source, const PathPattern& pattern,
                                       const WalkOptions& options) {
  return PatternWalk(source, pattern, options).Run();
}

}  // namespace fanmill
