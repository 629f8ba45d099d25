#include "pipeline/driver/products.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/transfer/partial_file.h"
#include "pipeline/driver/replacer.h"

namespace fanmill::pipeline {
namespace {

// Admit finds the conflicts. With one number, a run also replaces the partial files of a killed
// one.
constexpr uint64_t kAnyTask = 1;

// Returns the version of a file that has just got its name.
FileVersion WrittenVersion(const std::string& path, const pb::FileEntry& file) {
  Stamp stamp = Stamp::Of(path);
  stamp.is_young |= stamp.modified_ns != file.modified_ns() || stamp.size != file.content().size();
  return {stamp, FileDigest(file.content(), (stamp.mode & S_IXUSR) != 0)};
}

// Keeps the first error, unless that is only a conflict and this one is worse.
void NoteWriteFault(const absl::Status& fault, Flight& flight) {
  const bool is_worse = !fault.ok() && !absl::IsInvalidArgument(fault);
  if (is_worse && absl::IsInvalidArgument(flight.write_fault)) flight.write_fault = fault;
  flight.write_fault.Update(fault);
}

}  // namespace

Delivery::Delivery(const pb::Spec& spec, bool is_synced, ProductBook& book)
    : target_(spec.cwd(), is_synced, [](const std::string&) {}),
      opened_(ReturnsFiles(spec) ? target_.Open(spec, true) : absl::OkStatus()),
      is_synced_(is_synced),
      book_(book),
      objects_(spec.files().remote(), is_synced, book) {}

absl::Status Delivery::Write(const pb::FileList& list, const TransferWatch& watch, Fetch fetch,
                             Flight& flight) {
  WriteGroup group(target_);
  BeginWrite(list, watch, fetch, group, flight);
  group.Settle();
  return EndWrite(list, flight);
}

void Delivery::BeginWrite(const pb::FileList& list, const TransferWatch& watch, Fetch fetch,
                          WriteGroup& group, Flight& flight) {
  flight.products.clear();
  flight.write_fault = opened_;
  if (!opened_.ok()) return;
  NoteWriteFault(flight.has_failed ? WriteFailed(watch, fetch, group, flight)
                                   : WriteProducts(list, watch, fetch, group, flight),
                 flight);
}

absl::Status Delivery::EndWrite(const pb::FileList& list, Flight& flight) {
  const absl::Status& fault = flight.write_fault;
  if (flight.has_failed) return fault;
  book_.NoteWritten(flight.node, flight.products,
                    fault.ok() ? rows::File::PRODUCT : rows::File::FAILED, is_synced_);
  return fault.ok() ? target_.WriteFolders(list, kAnyTask) : fault;
}

bool Delivery::SeemsToHave(const pb::FileEntry& file) {
  const FileVersion known = book_.Look(file.path()).version;
  return known.digest == FileDigest(file.content(), file.is_executable()) &&
         Stamp::Of(PathIn(target_.path(), file.path())).size == file.content().size();
}

absl::Status Delivery::WriteProducts(const pb::FileList& list, const TransferWatch& watch,
                                     Fetch fetch, WriteGroup& group, Flight& flight) {
  FileSet folders;
  for (const pb::FileEntry& folder : list.folders()) folders.push_back({folder.path() + "/"});
  FileSet products = folders;
  for (const pb::FileEntry& file : list.files())
    products.push_back({file.path(), {}, file.is_link() ? file.content().name() : ""});
  RETURN_IF_ERROR(book_.Admit(flight.node, products));
  for (const FileAt& folder : folders)
    RETURN_IF_ERROR(TaskReplacer(book_, flight.node).ClearFolders(folder.path));
  RETURN_IF_ERROR(group.WriteFolders(list, kAnyTask));
  flight.products = std::move(folders);
  const OnWritten on_written = [&flight](const absl::StatusOr<FileAt>& product) {
    product.ok() ? flight.products.push_back(*product) : NoteWriteFault(product.status(), flight);
  };
  return fetch(target_, [&](const pb::FileEntry& file, FillFile fill) {
    RETURN_IF_ERROR(flight.write_fault);
    return WriteOne(flight.node, file, watch, fill, group, on_written);
  });
}

// A conflict of one file does not keep the others away.
absl::Status Delivery::WriteFailed(const TransferWatch& watch, Fetch fetch, WriteGroup& group,
                                   Flight& flight) {
  const OnWritten on_written = [this, &flight](const absl::StatusOr<FileAt>& file) {
    if (!file.ok()) return NoteWriteFault(file.status(), flight);
    book_.NoteWritten(flight.node, {*file}, rows::File::FAILED, is_synced_);
  };
  absl::Status fetched = fetch(target_, [&](pb::FileEntry file, FillFile fill) {
    const absl::StatusOr<std::string> path = book_.AdmitFailed(flight.node, file.path());
    file.set_path(path.value_or(""));
    file.clear_sent();
    absl::Status written =
        path.ok() ? WriteOne(flight.node, file, watch, fill, group, on_written) : path.status();
    if (!absl::IsInvalidArgument(written)) return written;
    NoteWriteFault(written, flight);
    return absl::OkStatus();
  });
  group.Settle();  // These files own no path, so a later product may have to replace them.
  return fetched;
}

// An old file with the same bytes stays, and so keeps its time. An earlier driver may also have
// written it, and let the sink delete it.
absl::Status Delivery::WriteOne(NodeId task, const pb::FileEntry& file, const TransferWatch& watch,
                                FillFile fill, WriteGroup& group, const OnWritten& on_written) {
  const std::string path = PathIn(target_.path(), file.path());
  FileAt next{file.path(), {}, file.is_link() ? file.content().name() : ""};
  if (next.is_file()) {
    next.version.digest = FileDigest(file.content(), file.is_executable());
    next.version.stamp.size = file.content().size();
  }
  TaskReplacer replacer(book_, task);
  RETURN_IF_ERROR(replacer.ClearFolders(next.path));
  const auto [is_in_the_way, same] = replacer.Examine(next);
  // A regular file stays until the new one is whole, and limits its mode.
  const bool clears_later =
      is_in_the_way && next.is_file() && S_ISREG(Stamp::OfName(AT_FDCWD, path.c_str()).mode);
  if (is_in_the_way && !clears_later) RETURN_IF_ERROR(replacer.Clear(next.path));
  if (same && (file.mode() == 0 || file.mode() == (same->stamp.mode & ACCESSPERMS))) {
    next.version = *same;
    next.is_kept = true;
    const auto on_kept = [=](const absl::Status& synced) {
      synced.ok() ? on_written(next) : on_written(synced);
    };
    FileDescriptor old(open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!is_synced_ || old.get() >= 0) {
      group.Keep(next.path, std::move(old), {.on_end = on_kept});
      return absl::OkStatus();
    }
  }
  // The user may save a file during a long download.
  const auto before_name = [=, this, before = Stamp::Of(path)] {
    return Stamp::Of(path) == before && !clears_later ? absl::OkStatus()
                                                      : TaskReplacer(book_, task).MakeRoom(next);
  };
  const auto on_end = [=](const absl::Status& named) {
    if (!named.ok()) return on_written(named);
    on_written(file.is_link() ? next : FileAt{next.path, WrittenVersion(path, file)});
  };
  return group.Write(file, kAnyTask, watch, fill, {before_name, on_end});
}

absl::Status Delivery::WriteLog(const Flight& flight, FillFile fill) {
  TaskReplacer replacer(book_, flight.node);
  absl::Status status = book_.Announce(flight.node, flight.log, rows::File::LOG);
  if (status.ok()) status = replacer.ClearFolders(flight.log);
  if (!status.ok()) return status;
  const std::string path = PathIn(target_.path(), flight.log);
  std::error_code error;
  std::filesystem::create_directories(FolderOf(path), error);
  const Stamp old = Stamp::Of(path);
  const auto partial = PartialFile::TryCreate(
      AT_FDCWD,
      JoinPath(FolderOf(path), ".fanmill-" + absl::BytesToHexString(Sha256(path).substr(0, 8))),
      S_ISREG(old.mode) ? (old.mode & DEFFILEMODE) | S_IRUSR | S_IWUSR : DEFFILEMODE);
  if (partial == nullptr) return DiskError(path, error ? error.value() : errno);
  status = fill(partial->fd());
  const absl::StatusOr<FileVersion> version = status.ok() ? ReadVersion(partial->name()) : status;
  if (!version.ok()) return version.status();
  const FileAt log{flight.log, *version};
  if (status = replacer.MakeRoom(log); !status.ok()) return status;
  if (!partial->Rename(path)) return DiskError(path, errno);
  book_.NoteWritten(flight.node, {log}, rows::File::LOG, false);
  return absl::OkStatus();
}

void DeleteDeadDrafts(Record& record) {
  for (const auto& [path, file] : record.files()) {
    if (file.kind == rows::File::ARRIVING)
      DeleteDeadDraft(PathIn(record.folder().path(), path), kAnyTask);
  }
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
