// OutsideFiles: describes the user's own files among those that a command reaches by an absolute
// path. It leaves out the files that each host has for itself. R289
#ifndef FANMILL_LIB_CLIENT_OUTSIDE_FILES_H_
#define FANMILL_LIB_CLIENT_OUTSIDE_FILES_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "lib/transfer/directory.h"

namespace fanmill::client {

class OutsideFiles {
 public:
  // The spec outlives it.
  explicit OutsideFiles(const pb::Spec& spec);

  // The path is absolute, or a result of ProgramPath.
  void AddFile(const std::string& path);
  // Returns the files that were added since the last call.
  std::vector<pb::NamedFile> Take();

 private:
  struct Usage {
    int files = 0;
    uint64_t hashed_bytes = 0;
  };

  bool IsUsers(const std::string& path) const;

  const pb::Spec& spec_;
  const std::string home_;  // without links; empty: there is none
  std::set<std::string> paths_;
  std::vector<pb::NamedFile> found_;
  Usage code_;  // Each kind has its own limits, so data cannot displace a program.
  Usage data_;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_OUTSIDE_FILES_H_
