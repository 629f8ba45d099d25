#include "worker/files/mapped_writes.h"

#include <linux/magic.h>
#include <sys/inotify.h>
#include <sys/vfs.h>
#include <unistd.h>

namespace fanmill {

bool MappedWrites::AreUnrecordedIn(const std::string& folder) {
  struct statfs disk = {};
  return statfs(folder.c_str(), &disk) == 0 && disk.f_type == TMPFS_MAGIC;
}

void MappedWrites::Watch(const std::string& path) {
  if (events_.get() < 0) events_ = FileDescriptor(inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
  paths_.emplace(inotify_add_watch(events_.get(), path.c_str(), IN_CLOSE_WRITE | IN_ONESHOT), path);
}

std::vector<std::string> MappedWrites::TakeWritten() {
  std::vector<std::string> written;
  const auto take = [&](int watch) {
    while (const auto entry = paths_.extract(watch)) written.push_back(entry.mapped());
  };
  take(-1);
  // The event of a watched file has no name behind it.
  for (inotify_event event = {};
       !paths_.empty() && read(events_.get(), &event, sizeof event) > 0;) {
    if ((event.mask & IN_IGNORED) != 0) paths_.erase(event.wd);  // The file is deleted.
    take(event.wd);
    while ((event.mask & IN_Q_OVERFLOW) != 0 && !paths_.empty()) take(paths_.begin()->first);
  }
  return written;
}

}  // namespace fanmill
