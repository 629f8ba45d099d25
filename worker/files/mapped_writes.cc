#include "worker/files/mapped_writes.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/inotify.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <csignal>

namespace fanmill {

bool MappedWrites::AreUnrecordedIn(const std::string& folder) {
  struct statfs disk = {};
  return statfs(folder.c_str(), &disk) == 0 && disk.f_type == TMPFS_MAGIC;
}

// The kernel grants no read lease on such a file. A writer that comes during the lease raises a
// signal, and SIGURG is ignored by default.
bool MappedWrites::IsOpenForWriting(const std::string& path) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
  return fcntl(file.get(), F_SETSIG, SIGURG) != 0 || fcntl(file.get(), F_SETLEASE, F_RDLCK) != 0 ||
         fcntl(file.get(), F_SETLEASE, F_UNLCK) != 0;
}

void MappedWrites::Watch(const std::string& path) {
  if (events_.get() < 0) events_ = FileDescriptor(inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
  const int watch = inotify_add_watch(events_.get(), path.c_str(), IN_CLOSE_WRITE | IN_ONESHOT);
  if (watch >= 0) paths_.erase(watch);  // The file may have had another name.
  paths_.emplace(watch, path);
}

std::set<std::string> MappedWrites::TakeWritten() {
  std::set<std::string> written;
  const auto take = [&](int watch) {
    while (const auto entry = paths_.extract(watch)) written.insert(entry.mapped());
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
