#include "lib/remote/object_transfer.h"

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/remote/media_type.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/parcel.h"
#include "lib/transfer/pieces.h"

namespace fanmill {

// An overwrite during the download can give a mix of two objects, so the check comes afterwards.
absl::Status FetchObject(const ObjectStore& store, const pb::FileEntry& file,
                         const std::string& local, const TransferWatch& watch) {
  const pb::Content& content = file.object().content();
  const auto changed = [&file](absl::string_view how) {
    return absl::InvalidArgumentError(
        absl::StrCat(PathText(file.path()), " ", kHasChanged, " (", how, ")"));
  };
  absl::Status fetched = store.Download(file.path(), local, watch);
  if (!fetched.ok() && !absl::IsNotFound(fetched) && FaultOf(fetched) != FileFault::kObject)
    return fetched;
  if (fetched.ok() && !content.name().empty()) {
    pb::FileEntry hashed;
    const absl::Status read = Parcel().AddFile(local, watch, hashed);
    return !read.ok() || AreEqual(hashed.content(), content) ? read : changed(kHasOtherBytes);
  }
  const absl::StatusOr<ObjectFacts> now = store.Stat(file.path(), watch);
  if (absl::IsNotFound(
          now.status())) {  // This host may have another endpoint, which lacks the bucket.
    const absl::Status readable =
        store.CheckReadable(*RemoteFolderOf(store.remotes(), file.path()), watch);
    return readable.ok() ? changed("it is missing") : readable;
  }
  if (!now.ok()) return now.status();
  if (!now->HasVersion(content.size(), file.object().time_s()) ||
      (fetched.ok() && Stamp::Of(local).size != content.size()))
    return changed(IsOnWeb(*RemoteFolderOf(store.remotes(), file.path()))
                       ? "it has another size or time; if its server compresses or generates it, "
                         "download it in a task"
                       : "it has another size or time");
  return fetched;
}

absl::Status StageObject(const ObjectStore& store, uint32_t batch, uint64_t number,
                         const std::string& local, const TransferWatch& watch,
                         pb::FileEntry& file) {
  const Stamp before = Stamp::Of(local);
  pb::FileEntry hashed;
  absl::Status status = Parcel().AddFile(local, watch, hashed);
  pb::Object& object = MakeObject(file);
  *object.mutable_content() = hashed.content();
  if (!status.ok() || (file.has_sent() && AreEqual(file.sent(), object.content()))) return status;
  const pb::Remotes& remotes = store.remotes();
  object.set_staged(absl::StrCat(absl::Hex(RandomId())));
  const std::string staged =
      JoinPath(StagingOf(remotes, *RemoteFolderOf(remotes, file.path()), batch), object.staged());
  status = store.Upload(local, staged,
                        {remotes.token(), batch, number, LabelOfContent(object.content())}, watch,
                        MediaTypeOf(file.path()));
  if (!Stamp::Of(local).HasDataOf(before)) {
    return absl::InvalidArgumentError(
        absl::StrCat("cannot return ", PathText(file.path()),
                     ": it has changed during its upload; let the task wait for its writer"));
  }
  const absl::StatusOr<ObjectFacts> facts = status.ok() ? store.Stat(staged, watch) : status;
  if (!facts.ok()) return facts.status();
  object.set_time_s(facts->time_s);
  object.set_is_labelled(facts->label.content != 0);
  return absl::OkStatus();
}

uint64_t LabelOfContent(const pb::Content& content) {
  uint64_t label = 0;
  for (const char byte : Sha256(content.name()).substr(0, sizeof label))
    label = label << 8 | static_cast<uint8_t>(byte);
  return label | 1;
}

}  // namespace fanmill
