#include "worker/prune_cache.h"

#include <sys/stat.h>

#include <cerrno>

#include "absl/strings/escaping.h"
#include "lib/core/printable.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/software/members.h"
#include "worker/files/host_cache.h"

namespace fanmill {
namespace {

constexpr size_t kPrunedTextBytesMax = 1000;

// The links to a file share its size, so a pinned entry counts once.
uint64_t BytesBelow(const std::string& folder) {
  uint64_t bytes = 0;
  for (const std::string& path : PathsIn(folder)) {
    struct stat status = {};
    if (lstat(path.c_str(), &status) != 0 || status.st_nlink == 0) continue;
    bytes += S_ISDIR(status.st_mode)
                 ? BytesBelow(path)
                 : static_cast<uint64_t>(status.st_blocks) * S_BLKSIZE / status.st_nlink;
  }
  return bytes;
}

uint64_t BytesInCache(const std::string& cache) {
  return BytesBelow(cache + "/files") + BytesBelow(cache + "/software") +
         BytesBelow(cache + "/work") + BytesBelow(cache + "/kept");
}

}  // namespace

pb::PrunedCache PruneCache(const std::string& cache) {
  pb::PrunedCache pruned;
  const std::string real = RealPath(cache);
  pruned.set_folder(Printable(real.empty() ? cache : real, kPrunedTextBytesMax));
  if (access(cache.c_str(), W_OK) != 0) {
    if (const int error = errno; error != ENOENT)
      pruned.set_error("cannot write to " + pruned.folder() + ": " + ErrorText(error));
    return pruned;
  }
  const absl::Status own =
      CheckOwnDirectory(cache, MadeFor::kAnything, {"cache", "--cache DIR or $FANMILL_CACHE"});
  if (!own.ok()) {
    pruned.set_error(Printable(std::string(own.message()), kPrunedTextBytesMax));
    return pruned;
  }
  pruned.set_bytes_before(BytesInCache(cache));
  WorkRoot root(cache);
  root.RemoveThoseOfTheDead();             // They still hold pins.
  root.kept().Expire(/*is_forced=*/true);  // The younger ones stay. R291
  HostCache(root, 0).Trim(/*deletes_all=*/true);
  pruned.set_bytes_after(BytesInCache(cache));
  return pruned;
}

// A setup may have printed half a line.
int PruneCacheAndPrint(const std::string& cache) {
  const std::string digits = absl::BytesToHexString(PruneCache(cache).SerializeAsString());
  return WriteAll(STDOUT_FILENO, "\n@pruned " + digits + "\n") ? 0 : 1;
}

}  // namespace fanmill
