#include "pipeline/graph/file_tree.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_join.h"
#include "batch/options/software.h"
#include "lib/core/status_macros.h"

namespace fanmill::pipeline {

FileTree::FileTree(const Definition& pipeline, const Record& record)
    : pipeline_(pipeline), record_(record) {
  At(PartOf(pipeline.shown, Placeholder::Part::kLast)).is_source = true;
  for (const Settings& settings : pipeline.settings) {
    for (const std::string& path : cli::SoftwareBelowDirectory(settings.spec))
      software_.insert(path);
  }
  for (const Stage& stage : pipeline.stages) {
    for (const std::string& word : stage.ties.Inputs())
      named_[CleanPath(WithoutEscapes(word)).value_or("")].insert(returns_.size());
    std::vector<StageGlob>& globs = returns_.emplace_back();
    for (const std::string& word : stage.ties.returned) {
      const std::string glob = absl::StrJoin(globs.emplace_back(stage, word).parts(), "/");
      if (const auto real = folders_.RealPattern(word.ends_with('/') ? glob + "/" : glob))
        globs.emplace_back(stage, *real);
    }
  }
}

void FileTree::Accept(const Found& found) {
  for (Entry* source : found.sources) source->is_source = true;
  if (orphan_.empty()) orphan_ = found.orphan;
  omitted_.insert(found.omitted.begin(), found.omitted.end());
  for (const std::string& path : found.hidden) omitted_.emplace(path, kRecorded);
}

std::optional<NodeId> FileTree::Promise(NodeId task, uint32_t stage, const std::string& path) {
  if (IsSoftware(path)) return kNoNode;
  if (const auto log = logs_.find(path); log != logs_.end()) return log->second;
  Entry& entry = At(path, true);
  if (entry.is_source || (entry.task != kNoNode && entry.task != task)) return entry.task;
  entry.task = task;
  entry.stage = stage;
  entry.is_promised = true;
  depths_[stage] = std::max(depths_[stage], DepthOf(path));
  return std::nullopt;
}

std::optional<NodeId> FileTree::Add(NodeId task, uint32_t stage, const FileAt& product) {
  Entry& entry = At(product.path);
  if (product.is_folder() && entry.task != kNoNode && entry.task != task) {  // Tasks share folders.
    if (entry.is_promised || entry.stage <= stage) return std::nullopt;
    entry.task = task;
  }
  if (const std::optional<NodeId> rival = Promise(task, stage, product.path)) return rival;
  entry.is_promised = false;
  entry.type = product.is_folder()    ? Type::kFolder
               : product.link.empty() ? Type::kFile
                                      : Type::kLink;
  if (entry.type == Type::kLink)
    links_[&entry] = PathBehindLink(product.path, product.link).value_or(product.path);
  return std::nullopt;
}

std::optional<NodeId> FileTree::PromiseLog(NodeId task, const std::string& path) {
  const std::optional<NodeId> rival = OwnerOf(path);
  if (!rival) logs_[folders_.RealPath(path).value_or(path)] = task;
  return rival;
}

std::optional<NodeId> FileTree::OwnerOf(const std::string& path) {
  const std::string real = folders_.RealPath(path).value_or(path);
  if (IsSoftware(real) || IsWithin(real, ".fanmill")) return kNoNode;
  if (const auto log = logs_.find(real); log != logs_.end()) return log->second;
  const Entry* entry = &root_;
  for (const std::string& part : PartsOfPath(real)) {
    const auto child = entry->children.find(part);
    if (child == entry->children.end()) return std::nullopt;
    entry = &child->second;
  }
  return entry->is_source || entry->task != kNoNode ? std::optional(entry->task) : std::nullopt;
}

void FileTree::AddIfTemporary(const Entry& entry, const std::string& path, Found& found) const {
  const auto name = temporaries_.find(&entry);
  if (name != temporaries_.end()) found.temporaries.emplace(path, name->second);
}

bool FileTree::IsSoftware(const std::string& path) const {
  return std::ranges::any_of(software_,
                             [&](const std::string& each) { return IsWithin(path, each); });
}

absl::Status FileTree::ReadType(const std::string& path, Entry& entry) const {
  using Kind = PathFacts::Kind;
  ASSIGN_OR_RETURN(const PathFacts facts, record_.folder().Stat(path));
  entry.is_link = facts.is_link;
  RETURN_IF_ERROR(facts.fault);
  entry.type = facts.kind == Kind::kFolder            ? Type::kFolder
               : facts.kind == Kind::kFile            ? Type::kFile
               : facts.kind == Kind::kOther           ? Type::kOther
               : record_.folder().IsAboveRemote(path) ? Type::kFolder
                                                      : Type::kMissing;
  return absl::OkStatus();
}

absl::Status FileTree::ReadNames(const std::string& path, Entry& folder) const {
  if (folder.is_listed || folder.type != Type::kFolder) return absl::OkStatus();
  const ProjectFolder& files = record_.folder();
  ASSIGN_OR_RETURN(std::vector<ListedName> names, files.Names(path));
  for (ListedName& listed : names) {
    Entry& child = folder.children[std::move(listed.name)];
    if (child.type == Type::kUnknown && listed.is_regular) child.type = Type::kFile;
  }
  folder.is_empty = names.empty() && !files.IsRemote(path) && !files.IsAboveRemote(path);
  folder.is_listed = true;
  return absl::OkStatus();
}

// A folder gets an index when its globs have wasted about as much time as the index costs.
std::vector<std::pair<FileTree::Child*, size_t>> FileTree::Matches(Entry& folder,
                                                                   const PathPattern& pattern,
                                                                   size_t at) {
  constexpr size_t kSmallFolder = 64;
  constexpr size_t kScansPerIndex = 100;
  auto& children = folder.children;
  const char* const glob =
      pattern.PartAt(at) == PathPattern::Part::kWildcard ? pattern.parts()[at].c_str() : nullptr;
  const std::string start = glob == nullptr ? "" : LiteralStart(glob);
  const std::string_view end = LiteralEnd(glob == nullptr ? "" : glob);
  Search unkept;
  Search& search = glob != nullptr && children.size() > kSmallFolder ? searches_[&folder] : unkept;
  std::vector<std::pair<Child*, size_t>> matches;
  const auto take = [&](Child& child) {
    if (!child.first.ends_with(end)) return false;
    const std::optional<size_t> behind = pattern.Advance(at, child.first);
    if (behind) matches.emplace_back(&child, *behind);
    return behind.has_value();
  };
  if (search.misses > kScansPerIndex * children.size()) {
    std::vector<std::string_view> names;
    names.reserve(children.size());
    for (const Child& child : children) names.emplace_back(child.first);
    search = {0, NameIndex(names)};
  }
  if (search.index && search.index->size() == children.size()) {  // No name leaves a folder.
    for (const std::string_view name : search.index->Candidates(glob)) take(*children.find(name));
    return matches;
  }
  for (auto next = children.lower_bound(start);
       next != children.end() && next->first.starts_with(start); ++next) {
    if (!take(*next)) ++search.misses;
  }
  return matches;
}

FileTree::Entry& FileTree::At(const std::string& path, bool is_product) {
  if (const auto known = products_.find(path); known != products_.end()) return *known->second;
  Entry* entry = &root_;
  for (std::string& part : PartsOfPath(path)) {
    entry = &entry->children[std::move(part)];
    entry->has_products |= is_product;
  }
  if (is_product && !IsOpen(path) && path.find('\\') == std::string::npos) products_[path] = entry;
  return *entry;
}

}  // namespace fanmill::pipeline
