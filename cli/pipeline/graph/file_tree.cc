#include "cli/pipeline/graph/file_tree.h"

#include <fnmatch.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "absl/strings/str_join.h"
#include "cli/base/software.h"
#include "lib/os/process.h"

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
  const ProjectFolder& files = record_.folder();
  struct stat status = {};
  if (files.IsRemote(path)) {
    if (absl::Status fault = files.Find(path).fault; !fault.ok()) return fault;
    status.st_mode = files.StampOf(path).mode;
  } else {
    const std::string whole = PathIn(pipeline_.folder, path);
    const bool exists = lstat(whole.c_str(), &status) == 0;
    entry.is_link = exists && S_ISLNK(status.st_mode);
    if ((entry.is_link ? stat(whole.c_str(), &status) != 0 : !exists) && errno != ENOENT &&
        errno != ENOTDIR)
      return absl::InvalidArgumentError(ErrorText(errno));
    if (!exists && files.IsAboveRemote(path)) status.st_mode = S_IFDIR;
  }
  entry.type = S_ISDIR(status.st_mode)   ? Type::kFolder
               : S_ISREG(status.st_mode) ? Type::kFile
               : status.st_mode == 0     ? Type::kMissing
                                         : Type::kOther;
  return absl::OkStatus();
}

absl::Status FileTree::ReadNames(const std::string& path, Entry& folder) const {
  if (folder.is_listed || folder.type != Type::kFolder) return absl::OkStatus();
  if (record_.folder().IsRemote(path)) {
    const absl::StatusOr<Words> names = record_.folder().NamesIn(path);
    for (const std::string& name : names.value_or(Words())) folder.children.try_emplace(name);
    folder.is_listed = names.ok();
    return names.status();
  }
  folder.is_empty = !record_.folder().IsAboveRemote(path);
  std::error_code error;
  for (std::filesystem::directory_iterator next(PathIn(pipeline_.folder, path), error), end;
       !error && next != end; next.increment(error)) {
    Entry& child = folder.children[next->path().filename()];
    std::error_code unknown;
    if (child.type == Type::kUnknown && !next->is_symlink(unknown) &&
        next->is_regular_file(unknown))
      child.type = Type::kFile;
    folder.is_empty = false;
  }
  folder.is_listed = !error || error.value() == ENOENT;  // A product's folder may be on its way.
  return folder.is_listed ? absl::OkStatus() : absl::InvalidArgumentError(ErrorText(error.value()));
}

// A folder gets an index when its globs have wasted about as much time as the index costs.
std::vector<FileTree::Child*> FileTree::Matches(Entry& folder, const char* glob) {
  constexpr size_t kSmallFolder = 64;
  constexpr size_t kScansPerIndex = 100;
  auto& children = folder.children;
  const std::string start = glob == nullptr ? "" : LiteralStart(glob);
  const std::string_view end = LiteralEnd(glob == nullptr ? "" : glob);
  Search unkept;
  Search& search = glob != nullptr && children.size() > kSmallFolder ? searches_[&folder] : unkept;
  std::vector<Child*> matches;
  const auto take = [&](Child& child) {
    const bool fits = glob == nullptr || (child.first.ends_with(end) &&
                                          fnmatch(glob, child.first.c_str(), FNM_PERIOD) == 0);
    if (fits) matches.push_back(&child);
    return fits;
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
