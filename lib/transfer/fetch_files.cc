#include "lib/transfer/fetch_files.h"

#include <string_view>

#include "lib/core/status_macros.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill {

absl::Status FetchFiles(Prefetcher& ahead, const pb::FileList& list, const TargetFolder& target,
                        WriteFile write) {
  for (const pb::FileEntry& file : list.files()) {
    if (file.has_object()) continue;
    const auto fill = [&](int fd) {
      const TimedWait wait(&ThreadWaits::other);
      return ahead.Read(
          file, [&](size_t, std::string_view bytes) { return target.Append(file, fd, bytes); });
    };
    RETURN_IF_ERROR(write(file, fill));
  }
  return absl::OkStatus();
}

}  // namespace fanmill
