#include "worker/files/local_supply.h"

#include <fcntl.h>

#include <cerrno>

#include "lib/files/paths.h"
#include "lib/transfer/listing.h"

namespace fanmill {

absl::StatusOr<TaskFiles> LocalSupply::FilesOf(const Errand& errand, const TaskToRun& task) {
  const pb::Files& wanted = errand.spec.files();
  TaskFiles files;
  if (!wanted.sent().empty()) {
    auto own = Locate(errand, ExpandPaths(wanted.sent(), RecipeOf(errand.spec), task.payload,
                                          task.number, ValuesAre::kPaths));
    if (!own.ok()) return own.status();
    files.own = *std::move(own);
  }
  if (wanted.has_blocks() && wanted.part_file().empty()) {
    auto block = shelf_.Get(task.payload, errand.watch);
    if (!block.ok()) return block.status();
    files.block = *std::move(block);
  }
  return files;
}

absl::StatusOr<std::string> LocalSupply::Return(const Errand& errand, Returned& returned) {
  absl::Status all;
  for (int i = 0; i < returned.list.files_size(); ++i) {
    const FileDescriptor file(open(returned.PathOf(i).c_str(), O_RDONLY | O_CLOEXEC));
    if (file.get() < 0) return root_.Error(errno);
    if (absl::Status goes_on = errand.watch({}); !goes_on.ok()) return goes_on;
    all.Update(deliver_(returned.list.files(i), file.get(), returned.number, errand.watch));
    errand.bytes.set_returned(errand.bytes.returned() + Stamp::Of(file.get()).size);
  }
  if (!all.ok()) return all;
  return "";
}

absl::StatusOr<std::shared_ptr<const Furnishing>> LocalSupply::Locate(
    const Errand& errand, const std::vector<std::string>& paths) {
  const absl::StatusOr<pb::FileList> list = ListFiles(errand.spec, paths);
  if (!list.ok()) return list.status();
  auto found = std::make_shared<Furnishing>(root_);
  for (const pb::FileEntry& entry : list->files()) {
    const std::string path = JoinPath(errand.spec.cwd(), entry.path());
    found->sources.push_back({entry, Source::Kind::kOriginal, path, Stamp::Of(path)});
  }
  errand.bytes.set_in_place(errand.bytes.in_place() + BytesOf(*list));
  return found;
}

}  // namespace fanmill
