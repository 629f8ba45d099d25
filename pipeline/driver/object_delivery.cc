#include "pipeline/driver/object_delivery.h"

#include <fcntl.h>

#include <cerrno>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "lib/remote/object_transfer.h"
#include "lib/remote/publisher.h"
#include "lib/remote/temporary_folder.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/parallel.h"

namespace fanmill::pipeline {

// Only a cluster keeps the results for a later driver.
ObjectDelivery::ObjectDelivery(const pb::Remotes& remotes, bool is_on_cluster, ProductBook& book)
    : store_(cli::OwnRclone(), remotes,
             is_on_cluster ? ObjectStore::Patience::kUsual : ObjectStore::Patience::kKeepsWork),
      book_(book) {}

absl::Status ObjectDelivery::Publish(uint32_t batch, const pb::FileList& list,
                                     const TransferWatch& watch, Flight& flight) {
  if (absl::Status logged = PublishLog(batch, watch, flight); !logged.ok()) return logged;
  const std::vector<const pb::FileEntry*> files = StagedIn(list);
  FileSet published(files.size());
  const auto publish = [&](size_t i, const TransferWatch& own) {
    const pb::FileEntry& file = *files[i];
    if (!book_.files().IsRemote(file.path()))
      return absl::DataLossError("its list of files is invalid");
    const absl::StatusOr<std::string> path =
        flight.has_failed ? book_.AdmitFailed(flight.node, file.path()) : file.path();
    const Record::Kind kind = flight.has_failed ? rows::File::FAILED : rows::File::PRODUCT;
    const absl::StatusOr<FileAt> product =
        path.ok() ? PublishOne({flight.node, batch, file, *path, kind, own}) : path.status();
    if (product.ok()) published[i] = *product;
    return product.status();
  };
  absl::Status status = RunParts(files.size(), watch, publish, kRequestsAtOnceMax);
  if (status.ok() && !flight.has_failed) status = ClearRestOfFolders(flight, watch);
  if (status.ok() && !flight.has_failed)
    flight.products.insert(flight.products.end(), published.begin(), published.end());
  return status;
}

absl::Status ObjectDelivery::KeepLog(Flight& flight, FillFile fill) {
  flight.log_copy = std::make_unique<TemporaryFolder>();
  flight.staged = std::make_unique<pb::FileList>();
  const std::string local = *flight.log_copy / "log";
  // The store may be away for long, and the system's cleaner skips a file with the sticky bit.
  const FileDescriptor file(
      open(local.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, S_ISVTX | S_IRUSR | S_IWUSR));
  return file.get() < 0 ? DiskError(local, errno) : fill(file.get());
}

absl::Status ObjectDelivery::PublishLog(uint32_t batch, const TransferWatch& watch,
                                        Flight& flight) {
  const std::unique_ptr<TemporaryFolder> folder = std::move(flight.log_copy);
  if (folder == nullptr) return absl::OkStatus();
  const std::string local = *folder / "log";
  pb::FileEntry log;
  log.set_path(flight.log);
  absl::Status status = CheckProductPath(store_.remotes(), flight.log);
  if (status.ok()) status = book_.Announce(flight.node, flight.log, rows::File::LOG);
  if (status.ok()) status = StageObject(store_, batch, 0, local, watch, log);
  if (status.ok())
    status = PublishOne({flight.node, batch, log, flight.log, rows::File::LOG, watch}).status();
  return status;
}

absl::Status ObjectDelivery::AwaitStores() const {
  for (const RemoteFolder& folder : store_.remotes().folders()) {
    absl::Status read = store_.CheckReadable(folder, cli::WatchRemoteWork);
    if (FaultOf(read) == FileFault::kOutage && !cli::OwnRemoteSettings().gives_up()) return read;
  }
  return absl::OkStatus();
}

void ObjectDelivery::Finish(uint32_t batch) const { DeleteStaging(store_, batch); }

absl::StatusOr<FileAt> ObjectDelivery::PublishOne(const Arrival& arrival) {
  if (absl::Status cleared = ClearOtherKinds(arrival); !cleared.ok()) return cleared;
  const StagedProduct product(store_, arrival.batch, arrival.file, arrival.watch);
  const PathLock lock(arrival.path);
  absl::StatusOr<ObjectFacts> present = store_.Stat(arrival.path, arrival.watch);
  if (!present.ok() && !absl::IsNotFound(present.status())) return present.status();
  const absl::StatusOr<bool> stays = present.ok() ? MakeRoom(arrival, product, *present) : false;
  if (!stays.ok()) return stays.status();
  if (!*stays) {
    const absl::Status moved = product.MoveTo(arrival.path);
    present = moved.ok() ? product.FindAt(arrival.path) : moved;
  }
  if (!present.ok()) return present.status();
  return book_.NotePublished(arrival.task, arrival.path, arrival.file, *present, arrival.kind);
}

// An object with the same bytes stays, and so keeps its version, which other copies may know.
absl::StatusOr<bool> ObjectDelivery::MakeRoom(const Arrival& arrival, const StagedProduct& product,
                                              const ObjectFacts& present) {
  if (product.Equals(present)) return true;
  if (IsWritten(arrival, arrival.path, present)) return false;
  absl::StatusOr<bool> is_published = product.IsPublishedAs(present);
  if (is_published.value_or(true)) return is_published;
  absl::Status status = product.CheckExists();
  if (status.ok()) status = SetAside(arrival.path, present, arrival.watch);
  if (!status.ok()) return status;
  return false;
}

// Removes a file where the product needs a folder, and the files of a folder in its own place.
absl::Status ObjectDelivery::ClearOtherKinds(const Arrival& arrival) {
  const ProjectFolder& files = book_.files();
  const std::string pattern = WithEscapes(arrival.path);
  files.Foresee({&pattern, 1}, ObjectIndex::Reach::kFolders);
  FileSet others;
  for (std::string above(FolderOf(arrival.path)); files.IsRemote(above);
       above.resize(FolderOf(above).size())) {
    if (S_ISREG(files.StampOf(above).mode)) others.push_back({above});
  }
  absl::Status status = S_ISDIR(files.StampOf(arrival.path).mode)
                            ? files.ListProduct(arrival.path, others)
                            : files.fault();
  std::erase_if(others, [](const FileAt& other) { return other.is_folder(); });
  for (const FileAt& other : others)
    status.Update(book_.CheckRemoval(arrival.task, other.path, arrival.path));
  for (size_t i = 0; i < others.size() && status.ok(); ++i) {
    const std::string& path = others[i].path;
    const PathLock lock(path);
    if (!S_ISREG(files.StampOf(path).mode))
      continue;  // Another product has needed the same folder.
    const absl::StatusOr<ObjectFacts> present = store_.Stat(path, arrival.watch);
    if (!present.ok() && !absl::IsNotFound(present.status())) return present.status();
    if (present.ok())
      status = IsWritten(arrival, path, *present) ? store_.Delete(path, arrival.watch)
                                                  : SetAside(path, *present, arrival.watch);
    if (status.ok()) files.index().Set(path, std::nullopt);
  }
  return status;
}

// A label shows that another copy's version of the folder had the object. The user's files stay.
absl::Status ObjectDelivery::ClearRestOfFolders(const Flight& flight, const TransferWatch& watch) {
  const Words paths = book_.FindUnknownObjects(flight.node, flight.products);
  const auto clear = [&](size_t i, const TransferWatch& own) {
    const PathLock lock(paths[i]);
    const absl::StatusOr<ObjectFacts> present = store_.Stat(paths[i], own);
    if (present.ok() ? present->label.content == 0 : !absl::IsNotFound(present.status()))
      return present.status();
    absl::Status status = present.ok() ? SetAside(paths[i], *present, own) : absl::OkStatus();
    if (status.ok()) book_.files().index().Set(paths[i], std::nullopt);
    return status;
  };
  return RunParts(paths.size(), watch, clear, kRequestsAtOnceMax);
}

absl::Status ObjectDelivery::SetAside(const std::string& path, const ObjectFacts& present,
                                      const TransferWatch& watch) {
  const absl::StatusOr<std::string> url = SetObjectAside(store_, path, watch);
  if (url.ok()) book_.NoteSetAside(*url, present.label.content != 0);
  return url.status();
}

// The user's edit within the same second has the version of the product, but no label.
bool ObjectDelivery::IsWritten(const Arrival& arrival, const std::string& path,
                               const ObjectFacts& present) {
  const Record::File old = book_.Look(path);
  return old.version.stamp == book_.files().StampOfObject(path, present.size, present.time_s) &&
         MarkOf(old.version.digest) == old.written &&
         (present.label.content != 0 || !arrival.file.object().is_labelled());
}

}  // namespace fanmill::pipeline
