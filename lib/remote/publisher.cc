#include "lib/remote/publisher.h"

#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/remote/object_transfer.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/parallel.h"
#include "lib/transfer/target_folder.h"

namespace fanmill {

std::vector<const pb::FileEntry*> StagedIn(const pb::FileList& list) {
  std::vector<const pb::FileEntry*> staged;
  for (const pb::FileEntry& file : list.files()) {
    if (!file.object().staged().empty()) staged.push_back(&file);
  }
  return staged;
}

// The fault of one product does not keep the others away.
absl::Status Publisher::Publish(const pb::FileList& list, uint64_t number,
                                const TransferWatch& watch) {
  const std::vector<const pb::FileEntry*> files = StagedIn(list);
  absl::Status fault;
  const auto publish = [&](size_t i, const TransferWatch& own) {
    absl::Status status = PublishOne(*files[i], number, own);
    if (FaultOf(status) != FileFault::kContent && FaultOf(status) != FileFault::kTask)
      return status;
    const std::lock_guard lock(mutex_);
    fault.Update(status);
    return absl::OkStatus();
  };
  absl::Status status = RunParts(files.size(), watch, publish, kRequestsAtOnceMax);
  status.Update(fault);
  return status;
}

absl::Status Publisher::PublishOne(const pb::FileEntry& file, uint64_t number,
                                   const TransferWatch& watch) {
  const StagedProduct product(store_, batch_, file, watch);
  const ObjectLabel own{store_.remotes().token(), batch_, number,
                        LabelOfContent(file.object().content())};
  if (absl::Status claimed = ClaimAsFile(file.path(), watch); !claimed.ok()) return claimed;
  const PathLock path_lock(file.path());
  const absl::StatusOr<ObjectFacts> present = store_.Stat(file.path(), watch);
  if (!present.ok() && !absl::IsNotFound(present.status())) return present.status();
  const ObjectLabel writer = present.ok() ? WriterOf(file.path(), *present) : own;
  const bool is_relative = writer.token == own.token;
  const bool differs = writer.content != own.content;
  if (is_relative && differs && writer.number == number && writer.batch > batch_) {
    on_notice_(absl::StrCat(PathText(file.path()), " stays as the retry in batch ", writer.batch,
                            " has returned it"));
    return absl::OkStatus();
  }
  const bool is_taken = is_relative && differs && writer.number != number;
  // An equal product of another batch gets this batch's label, which later conflicts need.
  const bool may_be_published =
      present.ok() && !is_taken && (is_relative || !file.object().is_labelled());
  const absl::StatusOr<bool> is_published =
      may_be_published ? product.IsPublishedAs(*present) : false;
  if (!is_published.ok()) return is_published.status();
  const bool is_edited = !is_relative && differs && !*is_published && file.has_sent() &&
                         !present->HasVersion(file.sent().size(), file.object().sent_time_s());
  const std::string path =
      is_taken || is_edited ? absl::StrCat(file.path(), ".task-", number) : file.path();
  const bool is_as_sent = file.has_sent() && present.ok() &&
                          present->HasVersion(file.sent().size(), file.object().sent_time_s());
  if (present.ok() && writer.content == 0 && !*is_published && !is_edited && !is_as_sent)
    RETURN_IF_ERROR(SetAside(product, path, watch));
  if (absl::Status moved = *is_published ? absl::OkStatus() : product.MoveTo(path); !moved.ok())
    return moved;
  const std::lock_guard lock(mutex_);
  if (is_taken) on_conflict_(TwoTasksText(file.path(), writer.number, number, PathText(path)));
  if (is_edited) on_conflict_(EditedText(file.path(), number, PathText(path)));
  if (!file.object().is_labelled()) labels_[path] = own;
  return absl::OkStatus();
}

// The user's object stays if the product is gone.
absl::Status Publisher::SetAside(const StagedProduct& product, const std::string& path,
                                 const TransferWatch& watch) {
  RETURN_IF_ERROR(product.CheckExists());
  ASSIGN_OR_RETURN(const std::string url, SetObjectAside(store_, path, watch));
  const std::lock_guard lock(mutex_);
  if (!std::exchange(has_set_aside_, true)) {
    on_notice_(absl::StrCat("a returned file has replaced an object; kept ", PathText(path), " as ",
                            PathText(url), ". Any further ones move to that folder too"));
  }
  return absl::OkStatus();
}

// Some stores hide a folder behind an object of its name.
absl::Status Publisher::ClaimAsFile(const std::string& path, const TransferWatch& watch) {
  using enum PathFacts::Kind;
  const std::string pattern = WithEscapes(path);
  absl::Status listed = names_.Foresee({&pattern, 1}, ObjectIndex::Reach::kFolders, watch);
  if (!listed.ok() || RemoteFolderOf(store_.remotes(), FolderOf(path)) == nullptr) return listed;
  const std::lock_guard lock(mutex_);
  for (std::string at = path; RemoteFolderOf(store_.remotes(), at) != nullptr;
       at.resize(FolderOf(at).size())) {
    if (names_.KnownKindOf(at) != (at == path ? kFolder : kFile)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("cannot publish ", PathText(path), ": ", PathText(at),
                     at == path ? " is a folder" : " is an object", "; rename or delete it"));
  }
  names_.Set(path, ObjectFacts{.time_s = 1});
  return absl::OkStatus();
}

ObjectLabel Publisher::WriterOf(const std::string& path, const ObjectFacts& present) {
  const std::lock_guard lock(mutex_);
  return labels_.contains(path) ? labels_[path] : present.label;
}

}  // namespace fanmill
