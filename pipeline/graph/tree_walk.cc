// Answers one query of a FileTree.
#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <ranges>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/transfer/listing.h"
#include "pipeline/graph/file_tree.h"

namespace fanmill::pipeline {

// One query. It follows the pattern part by part, and then lists the contents of each match.
class FileTree::Walk {
 public:
  Walk(FileTree& tree, const Query& query) : tree_(tree), query_(query) {}

  Found Run() {
    const bool is_absolute = pattern_.is_absolute();
    const bool is_outside = is_absolute || std::ranges::count(parts_, "..") > 0;
    const std::string top = is_absolute ? "/" : "";
    places_.push_back({is_outside ? &tree_.outside_[is_absolute ? 1 : 0] : &tree_.root_, top, top});
    while (!places_.empty() && found_.error.empty()) {
      Place place = std::move(places_.back());
      places_.pop_back();
      Visit(place);
    }
    for (const Place& place : unclaimed_) {
      if (tree_.logs_.contains(place.real)) {
        if (place.is_named)
          Fail(place, "it is a log, which is never an input; let its task write and return a file");
      } else if (const std::optional<int> omitted = WhyOmitted(place); !omitted) {
        Emit(place);
        if (place.entry->type == Type::kFile) {
          found_.sources.push_back(place.entry);
          if (!place.is_named && folder_.IsRemote(place.real) && !IsKnownSource(place))
            found_.unknown_objects.push_back(place.real);
          if (MayBeOldProduct(place)) found_.orphan = place.path;
          if (place.links > 0 && !is_outside) found_.sources.push_back(&tree_.At(place.path));
        } else if (place.entry->type != Type::kFolder) {
          Fail(place, "it is a broken link, a device, a FIFO or a socket");
        }
      } else if (place.entry->type != Type::kFolder && IsMissed(place)) {
        found_.omitted.emplace(place.real, *omitted);
      } else if (tree_.record_.StageOfFile(place.real) >= int64_t{query_.stage}) {
        found_.hidden.push_back(place.real);
      }
    }
    std::ranges::reverse(found_.paths);  // They are then sorted in most cases.
    if (!std::ranges::is_sorted(found_.paths)) std::ranges::sort(found_.paths);
    found_.paths.erase(std::unique(found_.paths.begin(), found_.paths.end()), found_.paths.end());
    return std::move(found_);
  }

 private:
  using Part = PathPattern::Part;
  using Wants = Query::Wants;

  struct Place {
    Entry* entry;
    std::string path;
    std::string real;         // the path behind the links within the folder
    size_t part = 0;          // the next part of the pattern
    size_t match = SIZE_MAX;  // the length of the path that has matched all parts
    bool is_named = true;     // No wildcard and no folder has led here.
    int folder_stage = -1;    // the stage that has returned a folder above it
    int links = 0;
    bool is_ignored = false;  // by .fanmillignore, or below such a folder
    bool is_target = false;   // of a link
  };

  void Visit(Place& place) {
    Entry& entry = *place.entry;
    const bool has_matched = place.part == parts_.size();
    if (has_matched && place.match == SIZE_MAX) place.match = place.path.size();
    const bool takes_file =
        has_matched && (place.path.size() > place.match || !query_.pattern.ends_with('/'));
    const bool is_product = entry.task != kNoNode && entry.stage < query_.stage;
    if (is_product && VisitProduct(place, takes_file)) return;
    const Type type = TypeOf(place);
    if (entry.is_link && !entry.has_products && VisitLink(place)) return;
    if (type == Type::kFolder && !entry.has_products && VisitByMainName(place)) return;
    if (!is_product && entry.task != kNoNode && has_matched &&
        (entry.is_promised || type != Type::kFolder)) {
      const bool is_users = type == Type::kFile && takes_file &&
                            tree_.record_.StageOfFile(place.real) == Record::kSource;
      const bool is_exposed = query_.is_in_place && takes_file && entry.stage > query_.stage &&
                              place.match == place.path.size();
      if (place.is_named || is_users || is_exposed) {
        found_.later_producer = entry.task;
        found_.error = PathText(place.path);
      }
      if (type != Type::kFolder) return;
    }
    if (type != Type::kFolder && entry.children.empty()) {
      if (takes_file && (type != Type::kMissing || place.is_target))
        unclaimed_.push_back(std::move(place));
      return;
    }
    if (!has_matched) return FollowPattern(place);
    if (query_.wants == Wants::kFiles) return;
    PushChildren(place);
    if (is_product) {
      stages_.insert(entry.stage);
      found_.producers.push_back(entry.task);
      Emit(place);
    } else if (!place.path.empty() && type == Type::kFolder && entry.is_empty &&
               entry.children.empty()) {
      unclaimed_.push_back(place);
    }
  }

  // Returns false for a folder.
  bool VisitProduct(Place& place, bool takes_file) {
    const Entry& entry = *place.entry;
    if (entry.type == Type::kFolder && !entry.is_promised) {
      place.folder_stage = entry.stage;
      return false;
    }
    const bool is_value = takes_file && query_.wants != Wants::kContents;
    if (takes_file) stages_.insert(entry.stage);
    if (takes_file) found_.producers.push_back(entry.task);
    if (entry.is_promised && !is_value) found_.deciding.push_back(entry.task);
    if (entry.is_promised || entry.type != Type::kLink || is_value) {
      if (takes_file) Emit(place);
      if (!takes_file && tree_.temporaries_.contains(&entry))
        tree_.entered_.insert(tree_.temporaries_[&entry]);
      if (takes_file && !is_value) tree_.AddIfTemporary(entry, place.path, found_);
    } else {
      GoTo(place, tree_.links_[&entry]);
    }
    return true;
  }

  // A source may be a link to products. Returns false if it leaves the folder, or is a leftover.
  bool VisitLink(Place& place) {
    if (tree_.record_.StageOfFile(place.real) >= 0) return false;
    const std::string& folder = tree_.pipeline_.folder;
    const std::filesystem::path link = PathIn(folder, place.real);
    std::error_code error;
    std::string path = LinkTargetAt(link);
    if (!path.starts_with('/')) {
      const std::filesystem::path real = canonical(link.parent_path(), error) / link.filename();
      path = "/" + PathBehindLink(real.relative_path().string(), path).value_or("..");
    }
    if (error || !IsWithin(path, folder)) return false;
    const absl::StatusOr<std::string> target = CleanPath("./" + path.substr(folder.size()));
    if (!target.ok() || target->empty()) return false;
    ContinueAt(place, *target);
    return true;
  }

  // A path outside the pipeline's folder may lead to a folder of products.
  bool VisitByMainName(Place& place) {
    const bool is_outside = place.real.starts_with('/') || place.real.starts_with("../");
    if (!(tree_.folders_.has_links() || (is_outside && place.is_named)) ||
        std::ranges::count(parts_ | std::views::drop(place.part), "..") > 0 ||
        tree_.record_.StageOfFile(place.real) >= 0)
      return false;
    const std::optional<std::string> name = tree_.folders_.NameOf(place.real);
    if (!name || FolderOf(*name) == place.real) return false;
    ContinueAt(place, std::string(FolderOf(*name)));
    return true;
  }

  void ContinueAt(Place& place, const std::string& target) {
    std::string& pattern = found_.behind_links.emplace_back(WithEscapes(target));
    for (size_t part = place.part; part < parts_.size(); ++part)
      pattern = JoinPath(pattern, parts_[part]);
    if (pattern.empty()) pattern = "./";
    GoTo(place, target);
  }

  void GoTo(Place& place, const std::string& target) {
    if (++place.links > kLinksMax) return Fail(place, "its links form a loop");
    if (folder_.IsRemote(target)) return Fail(place, "a link cannot lead into a remote folder");
    place.real = target;
    place.is_target = true;
    place.entry = &tree_.At(target);
    places_.push_back(place);
  }

  void FollowPattern(Place& place) {
    for (; pattern_.PartAt(place.part) == Part::kAnyFolders; ++place.part) {
      if (!spanned_.emplace(place.path, place.part).second) return;
      PushChildren(place);
      place.is_named = false;
    }
    if (pattern_.PartAt(place.part) == Part::kWildcard) return PushChildren(place);
    // One listing costs less than a call for each of many names.
    if (place.entry->children.size() == kNamesBeforeListing && !folder_.IsRemote(place.real))
      List(place, false);
    const auto [child, is_new] = place.entry->children.try_emplace(pattern_.NameAt(place.part));
    Place below = Below(place, *child, place.part + 1);
    if (is_new && TypeOf(below) == Type::kMissing) {
      place.entry->children.erase(child);
    } else if (below.is_named || !IsExcluded(below)) {
      places_.push_back(std::move(below));
    }
  }

  void PushChildren(const Place& place) {
    List(place);
    const auto children = tree_.Matches(*place.entry, pattern_, place.part);
    if (places_.empty()) places_.reserve(children.size());
    for (const auto& [child, part] : children) {
      if (child->first == "..") continue;  // Another pattern has named it.
      Place below = Below(place, *child, part);
      below.is_named = false;
      if (!IsExcluded(below)) places_.push_back(std::move(below));
    }
  }

  static Place Below(const Place& place, Child& child, size_t part) {
    return {&child.second,
            JoinPath(place.path, child.first),
            JoinPath(place.real, child.first),
            part,
            place.match,
            place.is_named,
            place.folder_stage,
            place.links,
            place.is_ignored};
  }

  // .fanmillignore hides a product only from a task that gets the whole folder.
  bool IsExcluded(Place& place) {
    if (!starts_in_remote_ && folder_.IsRemote(place.real)) return true;
    const auto excludes = [&](const PathPattern& glob) {
      if (!glob.Excludes(place.path, true)) return false;
      return glob.Excludes(place.path, false) || !place.entry->children.empty() ||
             TypeOf(place) == Type::kFolder;
    };
    if (std::ranges::any_of(query_.excluded, excludes)) return true;
    place.is_ignored = place.is_ignored || std::ranges::any_of(query_.ignored, excludes);
    const Entry& entry = *place.entry;
    return place.is_ignored &&
           (!entry.has_products || entry.stage >= query_.stage || query_.pattern == "./");
  }

  // Returns nothing for a source, and otherwise the value for Omitted.
  std::optional<int> WhyOmitted(const Place& place) const {
    const bool is_folder = place.entry->type == Type::kFolder;
    if (is_folder && place.is_named) return std::nullopt;
    const int recorded = RecordedStage(place);
    if (recorded >= 0 || (is_folder && tree_.record_.HadTemporary(place.real))) return kRecorded;
    if (place.is_named || place.entry->is_source) return std::nullopt;
    if (recorded == Record::kOfRemovedStage) {
      const Record::File* const file = tree_.record_.FindFile(place.real);
      const std::string folder(FolderOf(place.real));
      if (file != nullptr && file->kind != rows::File::PRODUCT) return kRecorded;
      if (!stages_.empty() && query_.pattern != "./" &&
          (folder.empty() || tree_.At(folder).has_products))
        return kRecorded;
    }
    const auto fitting = std::ranges::find_if(stages_, [&](int stage) {
      const auto fits = [&](const StageGlob& glob) {
        return is_folder ? MayOverlap(glob.parts(), PartsOfPath(WithEscapes(place.real)))
                         : glob.Fits(place.real, tree_.depths_[stage]);
      };
      return stage == place.folder_stage || std::ranges::any_of(tree_.returns_[stage], fits);
    });
    std::optional<int> maker = query_.allows_empty ? EmptyStageOf(place) : std::nullopt;
    if (fitting != stages_.end()) maker = *fitting;
    if (!maker) return std::nullopt;
    if (recorded == Record::kOfRemovedStage) return kRecorded;
    return IsKnownSource(place) && !ComesByName(place) ? std::nullopt : maker;
  }

  bool IsKnownSource(const Place& place) const {
    return place.entry->type == Type::kFile &&
           (tree_.record_.FindFile(place.real) != nullptr ||
            tree_.record_.FindFile(place.path) != nullptr || tree_.named_.contains(place.path) ||
            query_.is_named(place.path));
  }

  // Returns true if the tasks get the file anyway. Their keys then do not depend on the record.
  bool ComesByName(const Place& place) const {
    const auto named = tree_.named_.find(place.path);
    return query_.wants == Wants::kContents && named != tree_.named_.end() &&
           named->second.contains(query_.stage);
  }

  // A stage that is not above may still return the file, and a new product may have removed it.
  bool IsMissed(const Place& omitted) const {
    return (omitted.is_named ||
            (RecordedStage(omitted) < int64_t{query_.stage} && !ComesByName(omitted))) &&
           folder_.Has(omitted.real);
  }

  bool MayBeOldProduct(const Place& source) const {
    if (RecordedStage(source) == Record::kOfRemovedStage) return true;
    return !source.entry->is_source && (EmptyStageOf(source) || source.folder_stage >= 0);
  }

  // Returns a stage above that has no products, but could have returned the file.
  std::optional<int> EmptyStageOf(const Place& file) const {
    for (size_t stage = 0; stage < std::min<size_t>(query_.stage, tree_.returns_.size()); ++stage) {
      if (tree_.depths_[stage] == 0 && !file.is_named && IsInFolderOf(stage, file)) return stage;
    }
    return std::nullopt;
  }

  bool IsInFolderOf(size_t stage, const Place& place) const {
    return std::ranges::any_of(tree_.returns_[stage], [&](const StageGlob& glob) {
      return glob.folder() == FolderOf(place.real) && glob.Fits(place.real);
    });
  }

  // A task may have returned the file through a link to its folder, or its stage may have a new
  // name.
  int RecordedStage(const Place& place) const {
    const Record& record = tree_.record_;
    const char* const end = place.entry->type == Type::kFolder ? "/" : "";
    int stage = record.StageOfFile(place.real + end);
    if (stage == Record::kSource && place.links > 0 && !place.is_target)
      stage = record.StageOfFile(place.path + end);
    if (stage != Record::kOfRemovedStage || place.is_named) return stage;
    const auto fits = [&](const StageGlob& glob) { return glob.Fits(place.path); };
    for (int each = 0; each < std::ssize(tree_.returns_); ++each) {
      if (record.RecordedTasks(each) == 0
              ? std::ranges::any_of(tree_.returns_[each], fits)
              : each < int64_t{query_.stage} && IsInFolderOf(each, place))
        return each;
    }
    return stage;
  }

  void Emit(const Place& place) {
    if (query_.wants != Wants::kContents)
      return found_.paths.push_back(place.match == 0 ? "." : place.path.substr(0, place.match));
    found_.paths.push_back(place.entry->type == Type::kFolder ? place.path + "/" : place.path);
  }

  Type TypeOf(const Place& place) {
    if (place.entry->type != Type::kUnknown) return place.entry->type;
    const absl::Status read = tree_.ReadType(place.real, *place.entry);
    if (!read.ok()) Fail(place, std::string(read.message()));
    return read.ok() ? place.entry->type : Type::kMissing;
  }

  void List(const Place& place, bool is_needed = true) {
    const absl::Status read = tree_.ReadNames(place.real, *place.entry);
    if (!read.ok() && is_needed) Fail(place, std::string(read.message()));
  }

  void Fail(const Place& place, const std::string& why) {
    if (!found_.error.empty()) return;
    found_.error = absl::StrCat("cannot read ", PathText(place.path), ": ", why,
                                place.is_named ? "" : "; leave it out with 'exclude'");
  }

  static constexpr int kLinksMax = 40;
  static constexpr size_t kNamesBeforeListing = 256;

  FileTree& tree_;
  const ProjectFolder& folder_ = tree_.record_.folder();
  const Query& query_;
  const PathPattern pattern_{query_.pattern, kStageRules};
  const Words& parts_ = pattern_.parts();
  // A local folder or glob leaves the remote folders out.
  const bool starts_in_remote_ =
      RemoteFolderOfPattern(tree_.pipeline_.remotes, query_.pattern) != nullptr;
  std::vector<Place> places_;
  std::vector<Place> unclaimed_;                      // files and empty folders
  std::set<int> stages_;                              // whose products it takes
  std::set<std::pair<std::string, size_t>> spanned_;  // by a part **
  Found found_;
};

// Most queries name one product, which needs no walk.
FileTree::Found FileTree::Find(const Query& query) {
  const auto product = products_.find(query.pattern);
  const Entry* const entry = product == products_.end() ? nullptr : product->second;
  if (entry == nullptr || entry->stage >= query.stage ||
      !(entry->is_promised || entry->type == Type::kFile))
    return Walk(*this, query).Run();
  Found found;
  found.paths = {query.pattern};
  found.producers = {entry->task};
  if (query.wants == Query::Wants::kContents) AddIfTemporary(*entry, query.pattern, found);
  return found;
}

}  // namespace fanmill::pipeline
