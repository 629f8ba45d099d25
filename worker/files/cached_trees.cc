#include "worker/files/cached_trees.h"

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/software/members.h"
#include "lib/transfer/partial_file.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr size_t kTreeKeyBytes = 10;

std::string TreesFolder(const std::string& cache) {
  return RealPath(cache).empty() ? "" : RealPath(cache) + "/software";
}

std::unique_ptr<PartialFile> TryLockTree(const std::string& tree) {
  return PartialFile::TryCreate(AT_FDCWD, tree + ".lock", S_IRUSR | S_IWUSR);
}

// Python adds its compiled modules to a tree.
void SumUp(const std::string& folder, std::string& sum, uint64_t& bytes) {
  std::string facts;
  for (const std::string& path : PathsIn(folder)) {
    if (BaseName(path) == "__pycache__") continue;
    const Stamp stamp = Stamp::OfName(AT_FDCWD, path.c_str());
    absl::StrAppend(&facts, path, "/", stamp.mode, " ");
    S_ISDIR(stamp.mode) ? SumUp(path, sum, bytes)
                        : absl::StrAppend(&facts, stamp.size, " ", stamp.modified_ns);
    if (!S_ISDIR(stamp.mode)) bytes += stamp.size;
  }
  sum = Sha256(sum + facts);
}

// Returns the sum, and the size behind it. Nothing is synced, so a restart of the machine changes
// the sum.
std::string SealOf(const std::string& tree) {
  std::string sum = absl::StrCat(BootId());
  uint64_t bytes = 0;
  SumUp(tree, sum, bytes);
  return absl::StrCat(absl::BytesToHexString(sum), " ", bytes, "\n");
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
                                    const TransferWatch& watch, FillTree fill) {
  const WorkRoot& root = pins.root();
  const std::string folder = TreesFolder(root.cache());
  if (mkdir(folder.c_str(), S_IRWXU) != 0 && errno != EEXIST) return root.Error(errno);
  // Hosts may share the cache, but neither their locks nor their libraries.
  const std::string stem = JoinPath(
      folder, absl::BytesToHexString(Sha256(HostName() + "/" + key).substr(0, kTreeKeyBytes)));
  for (int copy = 1;; ++copy) {
    const std::string tree = absl::StrCat(stem, "-", copy), seal = tree + kSealSuffix;
    std::unique_ptr<PartialFile> lock = TryLockTree(tree);
    for (; lock == nullptr; lock = TryLockTree(tree)) {
      if (errno != EWOULDBLOCK) return root.Error(errno);
      if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
      WaitFor(Millis(5));
    }
    if (ReadStart(seal) != SealOf(tree)) {
      if (!RemoveUnlessPinned(tree)) continue;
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
    if (BaseName(tree).find('.') != std::string_view::npos) continue;
    const std::string seal = tree + kSealSuffix, text = ReadStart(seal);
    if (text.empty()) EvictTree(seal);
    if (!text.empty())
      trees.push_back({seal, std::strtoull(text.c_str() + (text.find(' ') + 1), nullptr, 10)});
  }
  return trees;
}

bool EvictTree(const std::string& seal) {
  const std::string tree(absl::StripSuffix(seal, kSealSuffix));
  const std::unique_ptr<PartialFile> lock = TryLockTree(tree);
  return lock != nullptr && RemoveUnlessPinned(tree);
}

}  // namespace fanmill
