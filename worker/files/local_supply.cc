#include "worker/files/local_supply.h"

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"

namespace fanmill {

absl::StatusOr<TaskFiles> LocalSupply::FilesOf(const Errand& errand, const TaskToRun& task) {
  if (has_failed_) return absl::CancelledError("the target cannot take files");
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
  const absl::Status delivered = deliver_(errand, returned);
  errand.bytes.set_returned(BytesOf(returned.list));
  if (delivered.ok()) return "";
  if (absl::IsCancelled(delivered)) return delivered;
  has_failed_ = true;
  const std::string advice = returned.KeepUndelivered(errand.spec, target_);
  if (advice.empty()) return delivered;
  return absl::Status(delivered.code(),
                      absl::StrCat(delivered.message(), ". The task's files are kept; ", advice));
}

absl::StatusOr<std::shared_ptr<const Furnishing>> LocalSupply::Locate(
    const Errand& errand, const std::vector<std::string>& paths) {
  const absl::StatusOr<pb::FileList> list = list_(errand.spec, paths, errand.watch);
  if (!list.ok()) return list.status();
  auto found = std::make_shared<Furnishing>(root_);
  for (const pb::FileEntry& entry : list->files()) {
    const std::string path = JoinPath(errand.spec.cwd(), entry.path());
    found->sources.push_back({entry, Source::Kind::kLive, path});
  }
  found->folders = list->folders();
  errand.bytes.set_in_place(errand.bytes.in_place() + BytesOf(*list));
  return found;
}

}  // namespace fanmill
