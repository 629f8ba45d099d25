// PackCache: the client's files that follow from the stamps of other files, such as archives and
// hashes. Nothing is synced, so its entries count only until the machine restarts. Thread-safe.
#ifndef FANMILL_LIB_SOFTWARE_PACK_CACHE_H_
#define FANMILL_LIB_SOFTWARE_PACK_CACHE_H_

#include <memory>
#include <span>
#include <string>

#include "absl/functional/function_ref.h"
#include "lib/software/members.h"

namespace fanmill {

// Returns true if the path's last name begins with so many hexadecimal digits, as those of all
// entries do. The directory of a cache may also hold the user's own files.
bool IsCacheEntry(const std::string& path, size_t digits = 64);

class PackCache {
 public:
  absl::Status Open();
  // Clear spares the entries as long as this object or a copy of the lock exists.
  const std::shared_ptr<const FileDescriptor>& lock() const { return lock_; }
  // Returns a path that changes with any change of the members or of `kind`.
  std::string PathFor(std::span<const TarMember> members, const std::string& kind) const;
  // Calls `write` with a new file, unless the path exists. It waits for another process that is
  // writing it. A kUnavailable of `write` has only the cause.
  absl::Status Provide(const std::string& path, const TransferWatch& watch,
                       absl::FunctionRef<absl::Status(int fd)> write) const;
  absl::StatusOr<std::string> Text(const std::string& path, const TransferWatch& watch,
                                   absl::FunctionRef<absl::StatusOr<std::string>()> make) const;
  // Deletes the entries that have been unused for a week, and above 4 GiB also after an hour.
  void Trim() const;
  // Deletes all entries, unless a client is using the cache.
  struct Cleared {
    uint64_t freed_bytes = 0;
    uint64_t kept_bytes = 0;
  };
  Cleared Clear() const;

 private:
  absl::Status Error(absl::string_view cause) const;

  const std::string folder_ = DefaultCache() + "/packed";
  std::shared_ptr<const FileDescriptor> lock_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_PACK_CACHE_H_
