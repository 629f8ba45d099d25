#include "lib/remote/object_index.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/files/paths.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/parallel.h"

namespace fanmill {
namespace {

using EntryKind = PathFacts::Kind;

constexpr uint32_t kAskedSinglyMax = 32;

absl::Status FaultOfObject(const std::string& path, const ObjectFacts& facts) {
  if (facts.size > kFileBytesMax)
    return absl::InvalidArgumentError("it is larger than the limit of 1 TiB");
  if (facts.time_s != 0) return CheckObjectName(path);
  return absl::InvalidArgumentError(
      "its server reports no size or no time, so a change would go unnoticed; download it in a "
      "stage or a task of its own");
}

// Some programs mark a folder by an empty object of its name.
absl::Status FaultOfTwins(uint64_t size) {
  return size == 0
             ? absl::OkStatus()
             : absl::InvalidArgumentError("it is both an object and a folder; rename one of them");
}

}  // namespace

absl::Status ObjectIndex::Foresee(std::span<const std::string> patterns, Reach reach,
                                  const TransferWatch& watch) {
  if (Plan(patterns, reach).empty()) return absl::OkStatus();
  const std::lock_guard lock(asking_);
  for (Asks asks; !(asks = Plan(patterns, reach)).empty();) {
    if (absl::Status asked = RequestAll(asks, watch); !asked.ok()) return asked;
    for (const auto& [path, ask] : asks) asked_[path] = ask;
  }
  return absl::OkStatus();
}

absl::StatusOr<PathFacts> ObjectIndex::Find(const std::string& path, const TransferWatch& watch) {
  while (true) {
    std::unique_lock lock(mutex_);
    if (const PathFacts& entry = At(path).entry; entry.kind != EntryKind::kUnknown) return entry;
    lock.unlock();
    if (!IsCleanPath(path)) return PathFacts{EntryKind::kMissing};
    const std::string pattern = WithEscapes(path);
    if (absl::Status asked = Foresee({&pattern, 1}, Reach::kMatches, watch); !asked.ok())
      return asked;
  }
}

absl::StatusOr<std::vector<std::string>> ObjectIndex::NamesIn(const std::string& folder,
                                                              const TransferWatch& watch) {
  if (IsOnWeb(*RemoteFolderOf(store_.remotes(), folder)))
    return absl::InvalidArgumentError("a web server has no listings; name each file");
  const std::string pattern = WithEscapes(folder) + "/*";
  if (absl::Status asked = Foresee({&pattern, 1}, Reach::kMatches, watch); !asked.ok())
    return asked;
  const std::lock_guard lock(mutex_);
  const Node& node = At(folder);
  if (!node.odd_key.ok()) return node.odd_key;
  std::vector<std::string> names;
  for (const auto& [name, child] : node.children) {
    if (child.entry.kind != EntryKind::kMissing && name != kReplacedFolder) names.push_back(name);
  }
  return names;
}

EntryKind ObjectIndex::KnownKindOf(const std::string& path) {
  const std::lock_guard lock(mutex_);
  return At(path).entry.kind;
}

void ObjectIndex::Set(const std::string& path, const std::optional<ObjectFacts>& facts) {
  const std::lock_guard lock(mutex_);
  Node& node = At(path) = {};
  Close(node, true);
  if (!facts) return;
  node.entry = {};
  Add(path, *facts);
}

absl::Status ObjectIndex::Refresh(const TransferWatch& watch) {
  const std::lock_guard asking(asking_);
  std::unique_lock lock(mutex_);
  root_ = {};
  lock.unlock();
  return RequestAll(asked_, watch);
}

// A listing serves the names in its folder, and costs less than many requests for them. A public
// folder may have none.
ObjectIndex::Asks ObjectIndex::Plan(std::span<const std::string> patterns, Reach reach) {
  const std::lock_guard lock(mutex_);
  Asks asks;
  for (const std::string& pattern : patterns) PlanOne(pattern, reach, asks);
  std::map<std::string, uint32_t> singles;
  for (const auto& [path, ask] : asks) {
    if (ask == Ask::kStat && lists_for_names_ && !IsPublic(*RemoteFolderOf(store_.remotes(), path)))
      ++singles[std::string(FolderOf(path))];
  }
  for (const auto& [folder, count] : singles) {
    if (At(folder).asked + count > kAskedSinglyMax)
      asks[folder] = std::max(asks[folder], Ask::kList);
  }
  std::erase_if(asks, [&](const auto& each) {
    const auto above = asks.find(std::string(FolderOf(each.first)));
    return above != asks.end() && above->second > each.second;
  });
  return asks;
}

void ObjectIndex::PlanOne(const std::string& text, Reach reach, Asks& asks) {
  using enum PathPattern::Part;
  const RemoteFolder* const top = RemoteFolderOfPattern(store_.remotes(), text);
  if (top == nullptr) return;
  const PathPattern pattern(text, kEachRules);  // The rules of a stage reach no further.
  const bool has_listings = !IsOnWeb(*top);
  if (!has_listings) At(top->path()).entry.kind = EntryKind::kFolder;
  std::vector<std::pair<std::string, size_t>> rest = {
      {top->path(), PartsOfPath(top->path()).size()}};
  while (!rest.empty()) {
    const auto [path, position] = std::move(rest.back());
    rest.pop_back();
    const PathPattern::Part part = pattern.PartAt(position);
    const Node& node = At(path);
    const auto ask = [&asks, has_listings, &at = path](Ask wanted) {
      if (has_listings || wanted == Ask::kStat) asks[at] = std::max(asks[at], wanted);
    };
    const bool is_unknown = node.entry.kind == EntryKind::kUnknown;

    if (part == kEnd && is_unknown && !node.is_no_file && path != top->path()) {
      ask(Ask::kStat);
    } else if (node.is_listed_deeply || (node.is_listed && !node.has_folders)) {
      continue;
    } else if (part == kEnd ? reach == Reach::kContents && node.entry.size == 0
                            : part == kAnyFolders) {
      ask(Ask::kDeepList);
    } else if (part == kEnd) {
      if (is_unknown) ask(Ask::kList);
    } else if (!node.is_listed && (part == kWildcard || reach == Reach::kFolders)) {
      ask(Ask::kList);
    } else if (part == kName) {
      rest.emplace_back(JoinPath(path, pattern.NameAt(position)), position + 1);
    } else {
      const std::string& glob = pattern.parts()[position];
      const std::string start = glob.substr(0, glob.find_first_of("*?[\\"));
      for (auto next = node.children.lower_bound(start);
           next != node.children.end() && next->first.starts_with(start); ++next) {
        if (next->second.entry.kind != EntryKind::kFolder) continue;
        if (const std::optional<size_t> behind = pattern.Advance(position, next->first))
          rest.emplace_back(JoinPath(path, next->first), *behind);
      }
    }
  }
}

absl::Status ObjectIndex::RequestAll(const Asks& asks, const TransferWatch& watch) {
  const std::vector<std::pair<std::string, Ask>> all(asks.begin(), asks.end());
  const auto request = [&](size_t i, const TransferWatch& own) {
    return Request(all[i].first, all[i].second, own);
  };
  return RunParts(all.size(), watch, request, kRequestsAtOnceMax);
}

absl::Status ObjectIndex::Request(const std::string& path, Ask ask, const TransferWatch& watch) {
  const RemoteFolder& top = *RemoteFolderOf(store_.remotes(), path);
  if (ask != Ask::kStat) {
    const auto objects = store_.List(path, ask == Ask::kDeepList, watch);
    if (!objects.ok() && !absl::IsInvalidArgument(objects.status())) return objects.status();
    const std::lock_guard lock(mutex_);
    At(path).odd_key.Update(objects.status());
    for (size_t i = 0; objects.ok() && i < objects->size(); ++i)
      Add(path + "/" + (*objects)[i].path, (*objects)[i]);
    Node& node = At(path);
    const bool may_be_file =
        node.entry.kind == EntryKind::kUnknown && !node.is_no_file && path != top.path();
    Close(node, ask == Ask::kDeepList);
    if (may_be_file) node.entry.kind = EntryKind::kUnknown;
    return absl::OkStatus();
  }
  const absl::Status named = CheckObjectName(path);
  const absl::StatusOr<ObjectFacts> facts = named.ok() ? store_.Stat(path, watch) : named;
  const bool is_own_fault =
      FaultOf(facts.status()) == FileFault::kTask || FaultOf(facts.status()) == FileFault::kObject;
  if (!facts.ok() && !is_own_fault && !absl::IsNotFound(facts.status())) return facts.status();
  const std::lock_guard lock(mutex_);
  ++At(std::string(FolderOf(path))).asked;
  if (facts.ok() || is_own_fault) Add(path, facts.value_or(ObjectFacts()));
  Node& node = At(path);
  node.is_no_file = true;
  if (is_own_fault) node.entry.fault = absl::InvalidArgumentError(facts.status().message());
  if ((IsOnWeb(top) || node.is_listed) && node.entry.kind == EntryKind::kUnknown)
    node.entry.kind = EntryKind::kMissing;
  return absl::OkStatus();
}

// A known file keeps its version, because tasks may have got it.
void ObjectIndex::Add(const std::string& path, const ObjectFacts& facts) {
  const RemoteFolder& top = *RemoteFolderOf(store_.remotes(), path);
  const auto make_folder = [](PathFacts& entry) {
    if (entry.kind != EntryKind::kFolder)
      entry = {.kind = EntryKind::kFolder, .fault = FaultOfTwins(entry.size)};
  };
  const std::vector<std::string> parts = absl::StrSplit(path.substr(top.path().size() + 1), '/');
  if (std::ranges::count(parts, kStagingFolder) + std::ranges::count(parts, kSharedFolder) > 0)
    return;
  Node* node = &At(top.path());
  for (const std::string& part : parts) {
    make_folder(node->entry);
    if (!IsCleanPath(part)) {
      node->odd_key = absl::InvalidArgumentError(
          absl::StrCat("the key ", PathText(UrlOf(top, path) + (facts.is_folder ? "/" : "")),
                       " has '//', or '.' or '..' as a part; rename it"));
      return;
    }
    node->has_folders |= facts.is_folder || &part != &parts.back();
    node = &node->children[part];
  }
  if (facts.is_folder) return make_folder(node->entry);
  if (node->entry.kind == EntryKind::kFolder) node->entry.fault = FaultOfTwins(facts.size);
  if (node->entry.kind != EntryKind::kUnknown) return;
  node->entry = {.kind = EntryKind::kFile,
                 .size = facts.size,
                 .time_s = facts.time_s,
                 .fault = FaultOfObject(path, facts)};
}

// All that the listing lacks is missing.
void ObjectIndex::Close(Node& folder, bool is_deep) {
  for (std::vector<Node*> rest = {&folder}; !rest.empty();) {
    Node& node = *rest.back();
    rest.pop_back();
    if (node.entry.kind == EntryKind::kUnknown) node.entry.kind = EntryKind::kMissing;
    node.is_listed = true;
    node.is_listed_deeply |= is_deep || node.entry.kind != EntryKind::kFolder;
    for (auto& [name, child] : node.children) {
      if (node.is_listed_deeply || child.entry.kind != EntryKind::kFolder) rest.push_back(&child);
    }
  }
}

ObjectIndex::Node& ObjectIndex::At(const std::string& path) {
  Node* node = &root_;
  bool is_closed = false;
  for (std::string& part : PartsOfPath(path)) {
    is_closed |= node->is_listed_deeply;
    const auto [child, is_new] = node->children.try_emplace(std::move(part));
    if (is_new && (is_closed || node->is_listed)) Close(child->second, true);
    node = &child->second;
  }
  return *node;
}

}  // namespace fanmill
