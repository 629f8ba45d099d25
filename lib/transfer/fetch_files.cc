#include "lib/transfer/fetch_files.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace fanmill {
namespace {

// Small files come in groups, because each request takes a round trip.
constexpr uint64_t kSmallFilesBytes = 8 << 20;

}  // namespace

absl::Status FetchFiles(const Downloader& store, const pb::FileList& list,
                        const TargetFolder& target, WriteFile write) {
  const auto fetch_one = [&](const pb::FileEntry* file) {
    return write(*file, [&](int fd) {
      return store.Files({&file, 1}, [&](size_t, std::string_view bytes) {
        return target.Append(*file, fd, bytes);
      });
    });
  };
  const auto fetch_small = [&](const std::vector<const pb::FileEntry*>& files) {
    std::vector<std::string> texts(files.size());
    absl::Status status = store.Files(files, [&texts](size_t file, std::string_view bytes) {
      texts[file] = bytes;
      return absl::OkStatus();
    });
    if (absl::IsDataLoss(status)) status = absl::OkStatus();  // It recurs for the lost file.
    for (size_t i = 0; i < files.size() && status.ok(); ++i) {
      const auto fill = [&](int fd) { return target.Append(*files[i], fd, texts[i]); };
      status = texts[i].size() == files[i]->content().size() ? write(*files[i], fill)
                                                             : fetch_one(files[i]);
    }
    return status;
  };
  std::vector<const pb::FileEntry*> small;
  uint64_t bytes = 0;
  for (const pb::FileEntry& file : list.files()) {
    if (file.has_object()) continue;
    absl::Status written;
    if (file.content().size() > kPieceBytesMax) {
      written = fetch_one(&file);
    } else {
      small.push_back(&file);
      bytes += file.content().size();
      if (bytes < kSmallFilesBytes) continue;
      written = fetch_small(std::exchange(small, {}));
      bytes = 0;
    }
    if (!written.ok()) return written;
  }
  return fetch_small(small);
}

}  // namespace fanmill
