// ScratchLink: gives the scratch folders of all parts one path, a link in each /dev/shm. MPICH
// sends $PWD to the other hosts, and fails where that folder is missing.
#ifndef FANMILL_WORKER_GANG_SCRATCH_LINK_H_
#define FANMILL_WORKER_GANG_SCRATCH_LINK_H_

#include <unistd.h>

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "worker/gang/part_command.h"

namespace fanmill {

// Returns the path of the current directory in the task's scratch folder, or nullopt if it is not
// in one.
std::optional<std::string> DirectoryInScratch();

class ScratchLink {
 public:
  ScratchLink() = default;
  ScratchLink(const ScratchLink&) = delete;
  ~ScratchLink() { unlink(path_.c_str()); }

  // Creates the link and makes it the command's PWD, if the part has a scratch folder and partners.
  absl::Status Make(GangPart& part);

 private:
  std::string path_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_GANG_SCRATCH_LINK_H_
