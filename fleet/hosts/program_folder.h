// The worker as a folder for hosts that lack its libraries. The folder holds the executable, the
// libraries that the loader finds for it, the loader, and the script `start`, which runs the worker
// with the same options. The host needs Linux and /bin/sh.
#ifndef FANMILL_FLEET_HOSTS_PROGRAM_FOLDER_H_
#define FANMILL_FLEET_HOSTS_PROGRAM_FOLDER_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "lib/os/file.h"

namespace fanmill::fleet {

struct ProgramFolder {
  std::string name;     // fanmill-worker-VERSION-CHECKSUM: equal for equal files
  std::string archive;  // path of a tar stream, also for child processes; `tar x` makes the files
  FileDescriptor file;  // keeps the stream, which has no other name
  std::map<std::string, uint64_t> sizes;  // of the files in the stream, by their names
};

// `program` is the name of the executable in the folder.
absl::StatusOr<ProgramFolder> PackProgram(const std::string& executable,
                                          const std::string& program);

inline absl::StatusOr<ProgramFolder> PackWorker(const std::string& worker_executable) {
  return PackProgram(worker_executable, "fanmill-worker");
}

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_HOSTS_PROGRAM_FOLDER_H_
