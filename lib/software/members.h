// Lists the files of software for its archives. The links of a list lead only to its own members,
// except for those that dangle or that lead to a folder above themselves.
#ifndef FANMILL_LIB_SOFTWARE_MEMBERS_H_
#define FANMILL_LIB_SOFTWARE_MEMBERS_H_

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/os/file.h"
#include "lib/os/stamp.h"
#include "lib/transfer/watch.h"

namespace fanmill {

inline constexpr size_t kTarMembersMax = 1'000'000;

struct TarMember {
  std::string name;  // in the archive
  std::string source;
  Stamp stamp;
  std::optional<std::string> text = {};  // the target of a link, or bytes that replace the source's
};
using TarMembers = std::vector<TarMember>;

// Returns the path without links, or "" if it leads nowhere.
std::string RealPath(const std::string& path);
std::string_view BaseName(std::string_view path);
// Returns the start of a regular file, or "".
std::string ReadStart(const std::string& path, size_t bytes_max = 16 << 20);

class TarList {
 public:
  using Skips = std::function<bool(const TarMember& member)>;

  // The watch outlives it. `skips` leaves out entries of folders, beside __pycache__.
  TarList(const TransferWatch& watch, Skips skips) : watch_(watch), skips_(std::move(skips)) {}

  // Adds the file or the whole folder to which `path` leads. A second name becomes a link.
  void Add(const std::string& path, const std::string& name);
  // Returns the members that were added since the last call, sorted by name.
  absl::StatusOr<TarMembers> Take();

 private:
  void AddEntry(const TarMember& member);
  void ResolveLink(TarMember link);

  const TransferWatch& watch_;
  const Skips skips_;
  TarMembers members_;
  std::deque<TarMember> links_;  // They wait until the places of their targets are known.
  std::unordered_map<std::string, std::string> names_;  // by their sources
  absl::Status status_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_MEMBERS_H_
