#include "cli/pipeline/driver/products.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cli/pipeline/driver/replacer.h"
#include "lib/transfer/partial_file.h"

namespace fanmill::pipeline {
namespace {

// Admit finds the conflicts. With one number, a run also replaces the partial files of a killed
// one.
constexpr uint64_t kAnyTask = 1;

}  // namespace

Delivery::Delivery(const pb::Spec& spec, bool is_synced, ProductBook& book)
    : target_(spec.cwd(), is_synced, [](const std::string&) {}),
      opened_(ReturnsFiles(spec) ? target_.Open(spec) : absl::OkStatus()),
      is_synced_(is_synced),
      book_(book),
      objects_(spec.files().remote(), is_synced, book) {}

absl::Status Delivery::Write(const pb::FileList& list, const TransferWatch& watch, Fetch fetch,
                             Flight& flight) {
  if (!opened_.ok()) return opened_;
  if (flight.has_failed) return WriteFailed(watch, fetch, flight);
  FileSet products;
  for (const pb::FileEntry& folder : list.folders()) products.push_back({folder.path() + "/"});
  FileSet& written = flight.products = products;
  for (const pb::FileEntry& file : list.files())
    products.push_back({file.path(), {}, file.is_link() ? file.content().name() : ""});
  absl::Status status = book_.Admit(flight.node, products);
  for (const FileAt& folder : written) {
    if (status.ok()) status = Replacer(book_, flight.node).ClearFolders(folder.path);
  }
  if (status.ok()) status = target_.WriteFolders(list, kAnyTask);
  if (!status.ok()) return status;
  status = fetch(target_, [&](const pb::FileEntry& file, FillFile fill) {
    const absl::StatusOr<FileAt> product = WriteOne(flight.node, file, watch, fill);
    if (product.ok()) written.push_back(*product);
    return product.status();
  });
  book_.NoteWritten(flight.node, written, status.ok() ? rows::File::PRODUCT : rows::File::FAILED,
                    is_synced_);
  return status.ok() ? target_.WriteFolders(list, kAnyTask) : status;
}

// A conflict of one file does not keep the others away.
absl::Status Delivery::WriteFailed(const TransferWatch& watch, Fetch fetch, const Flight& flight) {
  absl::Status conflict;
  const absl::Status fetched = fetch(target_, [&](pb::FileEntry file, FillFile fill) {
    const absl::StatusOr<std::string> path = book_.AdmitFailed(flight.node, file.path());
    file.set_path(path.value_or(""));
    file.clear_sent();
    const absl::StatusOr<FileAt> written =
        path.ok() ? WriteOne(flight.node, file, watch, fill) : path.status();
    if (written.ok()) book_.NoteWritten(flight.node, {*written}, rows::File::FAILED, is_synced_);
    if (!absl::IsInvalidArgument(written.status())) return written.status();
    conflict.Update(written.status());
    return absl::OkStatus();
  });
  return fetched.ok() ? conflict : fetched;
}

// An old file with the same bytes stays, and so keeps its time. An earlier driver may also have
// written it, and let the sink delete it.
absl::StatusOr<FileAt> Delivery::WriteOne(NodeId task, const pb::FileEntry& file,
                                          const TransferWatch& watch, FillFile fill) {
  const std::string path = PathIn(target_.path(), file.path());
  FileAt next{file.path(), {}, file.is_link() ? file.content().name() : ""};
  if (next.is_file()) {
    next.version.digest = FileDigest(file.content(), file.is_executable());
    next.version.stamp.size = file.content().size();
  }
  Replacer replacer(book_, task);
  if (absl::Status cleared = replacer.ClearFolders(next.path); !cleared.ok()) return cleared;
  const absl::StatusOr<std::optional<FileVersion>> room = replacer.MakeRoom(next);
  if (!room.ok()) return room.status();
  if (const std::optional<FileVersion>& same = *room;
      same && (file.mode() == 0 || file.mode() == (same->stamp.mode & ACCESSPERMS))) {
    next.version = *same;
    const FileDescriptor old(open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!is_synced_ || fdatasync(old.get()) == 0) return next;
  }
  // The user may save a file during a long download.
  const Stamp before = Stamp::Of(path);
  const absl::Status written = target_.Write(file, kAnyTask, watch, [&](int fd) {
    const absl::Status filled = fill(fd);
    return filled.ok() && Stamp::Of(path) != before ? replacer.MakeRoom(next).status() : filled;
  });
  if (!written.ok()) return written;
  if (file.is_link()) return next;
  Stamp stamp = Stamp::Of(path);
  stamp.is_young |= stamp.modified_ns != file.modified_ns() || stamp.size != file.content().size();
  next.version = {stamp, FileDigest(file.content(), (stamp.mode & S_IXUSR) != 0)};
  return next;
}

absl::Status Delivery::WriteLog(const Flight& flight, FillFile fill) {
  Replacer replacer(book_, flight.node);
  absl::Status status = book_.Announce(flight.node, flight.log, rows::File::LOG);
  if (status.ok()) status = replacer.ClearFolders(flight.log);
  if (!status.ok()) return status;
  const std::string path = PathIn(target_.path(), flight.log);
  std::error_code error;
  std::filesystem::create_directories(FolderOf(path), error);
  const auto partial = PartialFile::TryCreate(
      AT_FDCWD,
      JoinPath(FolderOf(path), ".fanmill-" + absl::BytesToHexString(Sha256(path).substr(0, 8))),
      DEFFILEMODE);
  if (partial == nullptr) return DiskError(path, error ? error.value() : errno);
  status = fill(partial->fd());
  const absl::StatusOr<FileVersion> version = status.ok() ? ReadVersion(partial->name()) : status;
  if (!version.ok()) return version.status();
  const FileAt log{flight.log, *version};
  if (status = replacer.MakeRoom(log).status(); !status.ok()) return status;
  if (!partial->Rename(path)) return DiskError(path, errno);
  book_.NoteWritten(flight.node, {log}, rows::File::LOG, false);
  return absl::OkStatus();
}

absl::StatusOr<std::vector<const FileAt*>> MergeSets(const FileSets& sets) {
  std::vector<const FileAt*> all;
  for (const auto& files : sets) {
    for (const FileAt& file : *files) all.push_back(&file);
  }
  const auto path_of = [](const FileAt* file) {
    return std::string_view(file->path).substr(0, file->path.find_last_not_of('/') + 1);
  };
  std::ranges::sort(all, {}, path_of);
  all.erase(std::unique(all.begin(), all.end(),
                        [](auto* one, auto* other) { return one->path == other->path; }),
            all.end());
  if (all.size() <= kFilesPerListMax) return all;
  return absl::InvalidArgumentError(
      absl::StrCat("a task gets at most ", kFilesPerListMax, " files; merge them in two stages"));
}

}  // namespace fanmill::pipeline
