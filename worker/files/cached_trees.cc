#include "worker/files/cached_trees.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/software/environment.h"
#include "lib/software/members.h"
#include "lib/software/pack_cache.h"
#include "lib/transfer/partial_file.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr size_t kTreeKeyBytes = 10;
constexpr size_t kSealLineBytesMax = 128;

std::string TreesFolder(const std::string& cache) {
  return RealPath(cache).empty() ? "" : RealPath(cache) + "/software";
}

std::unique_ptr<PartialFile> TryLockTree(const std::string& tree) {
  return PartialFile::TryCreate(AT_FDCWD, tree + ".lock", S_IRUSR | S_IWUSR);
}

// Adds an entry for each name, except for the caches that programs keep in a tree.
void ListTree(const std::string& tree, const std::string& below, std::string& entries,
              uint64_t& bytes) {
  for (const std::string& path : PathsIn(JoinPath(tree, below))) {
    const std::string name = JoinPath(below, BaseName(path));
    if (BaseName(name) == kBytecodeFolder || name == kOwnCacheFolder) continue;
    const Stamp stamp = Stamp::OfName(AT_FDCWD, path.c_str());
    if (S_ISDIR(stamp.mode)) {
      ListTree(tree, name, entries, bytes);
      if (name == FolderOf(kOwnCacheFolder)) continue;
    } else {
      bytes += stamp.size;
      absl::StrAppend(&entries, stamp.size, ",", stamp.modified_ns, ",");
    }
    absl::StrAppend(&entries, stamp.mode, " ", name);
    entries += '\0';
  }
}

// Returns a line with the id of the boot and the size, and then the entries. Nothing is synced, so
// a restart of the machine changes the seal.
std::string SealOf(const std::string& tree) {
  std::string entries;
  uint64_t bytes = 0;
  ListTree(tree, "", entries, bytes);
  return absl::StrCat(BootId(), " ", bytes, "\n", entries);
}

// Returns the name of an entry that only one of the seals has, or "" if they are of different
// boots.
std::string FirstChange(const std::string& was, const std::string& is) {
  if (!was.starts_with(is.substr(0, is.find(' ') + 1))) return "";
  const auto entries = [](const std::string& seal) -> std::set<std::string> {
    return absl::StrSplit(seal.substr(seal.find('\n') + 1), '\0');
  };
  std::vector<std::string> changed;
  std::ranges::set_symmetric_difference(entries(was), entries(is), std::back_inserter(changed));
  return changed.empty() ? "" : changed[0].substr(changed[0].find(' ') + 1);
}

// Returns false with errno set.
bool SealTree(const std::string& tree) {
  const std::string text = SealOf(tree);
  const FileDescriptor seal(
      open((tree + kSealSuffix).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR));
  return seal.get() >= 0 && WriteAll(seal.get(), text);
}

// REQUIRES: the caller has the lock.
bool RemoveUnlessPinned(const std::string& tree) {
  if (Stamp::Of(tree + kSealSuffix).links > 1) return false;
  unlink((tree + kSealSuffix).c_str());
  RemoveTree(tree);
  return Stamp::Of(tree).mode == 0;
}

}  // namespace

absl::StatusOr<std::string> UseTree(const std::string& key, const WorkFolder& pins,
                                    const TransferWatch& watch, FillTree fill,
                                    std::string& changed) {
  const WorkRoot& root = pins.root();
  const std::string folder = TreesFolder(root.cache());
  if (mkdir(folder.c_str(), S_IRWXU) != 0 && errno != EEXIST) return root.Error(errno);
  // Hosts may share the cache, but neither their locks nor their libraries.
  const std::string stem = JoinPath(
      folder, absl::BytesToHexString(Sha256(HostName() + "/" + key).substr(0, kTreeKeyBytes)));
  std::string damage;
  for (int copy = 1;; ++copy) {
    const std::string tree = absl::StrCat(stem, "-", copy), seal = tree + kSealSuffix;
    std::unique_ptr<PartialFile> lock = TryLockTree(tree);
    for (; lock == nullptr; lock = TryLockTree(tree)) {
      if (errno != EWOULDBLOCK) return root.Error(errno);
      if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
      WaitFor(Millis(5));
    }
    if (const std::string was = ReadStart(seal, SIZE_MAX), is = SealOf(tree); was != is) {
      if (damage.empty()) damage = FirstChange(was, is);
      if (!RemoveUnlessPinned(tree)) continue;
      changed = damage;
      absl::Status filled = fill(tree);
      // If the lock is gone, the user has deleted the cache meanwhile, with a part of the tree.
      if (filled.ok() && (access(lock->name().c_str(), F_OK) != 0 || !SealTree(tree)))
        filled = root.Error(errno);
      if (!filled.ok()) {
        RemoveUnlessPinned(tree);
        return absl::IsResourceExhausted(filled) ? root.Error(ENOSPC) : filled;
      }
    }
    if (link(seal.c_str(), JoinPath(pins.path(), BaseName(seal)).c_str()) != 0 && errno != EEXIST)
      return root.Error(errno);
    return tree;
  }
}

std::vector<SealedTree> ListTrees(const std::string& cache) {
  std::vector<SealedTree> trees;
  for (const std::string& tree : PathsIn(TreesFolder(cache))) {
    if (!IsCacheEntry(tree, 2 * kTreeKeyBytes)) continue;
    if (BaseName(tree).find('.') != std::string_view::npos) continue;
    const std::string seal = tree + kSealSuffix, text = ReadStart(seal, kSealLineBytesMax);
    if (text.empty()) EvictTree(seal);
    if (!text.empty())
      trees.push_back({seal, std::strtoull(text.c_str() + (text.find(' ') + 1), nullptr, 10)});
  }
  return trees;
}

bool EvictTree(const std::string& seal) {
  const std::string tree(absl::StripSuffix(seal, kSealSuffix));
  std::unique_ptr<PartialFile> lock = TryLockTree(tree);
  // On a full disk, no process gets the lock. The seal makes room for it.
  if (lock == nullptr && (errno == ENOSPC || errno == EDQUOT) && Stamp::Of(seal).links == 1) {
    unlink(seal.c_str());
    lock = TryLockTree(tree);
  }
  return lock != nullptr && RemoveUnlessPinned(tree);
}

}  // namespace fanmill
