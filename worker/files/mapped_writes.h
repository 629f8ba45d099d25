// MappedWrites: tmpfs keeps the times of a file that a task changes through mmap(2). So this class
// finds the files there that a task has opened for writing.
#ifndef FANMILL_WORKER_FILES_MAPPED_WRITES_H_
#define FANMILL_WORKER_FILES_MAPPED_WRITES_H_

#include <map>
#include <set>
#include <string>

#include "lib/os/file.h"

namespace fanmill {

class MappedWrites {
 public:
  static bool AreUnrecordedIn(const std::string& folder);
  // A tool may keep its mapping, and then no watch reports it. Returns true in doubt.
  static bool IsOpenForWriting(const std::string& path);

  void Watch(const std::string& path);
  // Returns the paths that may have been written, and stops watching them.
  std::set<std::string> TakeWritten();

 private:
  FileDescriptor events_;
  std::multimap<int, std::string> paths_;  // by their watches; -1: the kernel has refused one
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_MAPPED_WRITES_H_
