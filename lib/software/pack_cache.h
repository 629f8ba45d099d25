// PackCache: the client's files that follow from the stamps of other files, such as archives and
// hashes. Nothing is synced, so its entries count only until the machine restarts. Thread-safe.
#ifndef FANMILL_LIB_SOFTWARE_PACK_CACHE_H_
#define FANMILL_LIB_SOFTWARE_PACK_CACHE_H_

#include <span>
#include <string>

#include "absl/functional/function_ref.h"
#include "lib/software/members.h"

namespace fanmill {

class PackCache {
 public:
  absl::Status Open() const;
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

 private:
  absl::Status Error(absl::string_view cause) const;

  const std::string folder_ = DefaultCache() + "/packed";
};

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_PACK_CACHE_H_
