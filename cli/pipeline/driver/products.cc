#include "cli/pipeline/driver/products.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/journal/disk.h"
#include "lib/os/process.h"

namespace fanmill::pipeline {
namespace {

// Admit finds the conflicts. With one number, a run also replaces the partial files of a killed
// one.
constexpr uint64_t kAnyTask = 1;
constexpr Duration kNetworkDiskPatience = Seconds(60);
constexpr Duration kNetworkDiskPause = Millis(100);
constexpr Duration kOwnClockError = Millis(5);
constexpr Duration kOtherClockError = Seconds(2);

}  // namespace

Delivery::Delivery(const pb::Spec& spec, bool is_synced, Admit admit)
    : target_(spec.cwd(), is_synced, [](const std::string&) {}),
      opened_(ReturnsFiles(spec) ? target_.Open(spec) : absl::OkStatus()),
      admit_(std::move(admit)) {}

absl::Status Delivery::Write(const pb::FileList& list, const TransferWatch& watch, Fetch fetch,
                             Flight& flight) {
  FileSet& products = flight.products = {};
  for (const pb::FileEntry& folder : list.folders()) products.push_back({folder.path() + "/"});
  for (const pb::FileEntry& file : list.files())
    products.push_back({file.path(), {}, file.is_link() ? file.content().name() : ""});
  absl::Status status = opened_.ok() ? admit_(flight) : opened_;
  if (status.ok()) status = target_.WriteFolders(list, kAnyTask);
  if (!status.ok()) return status;
  const auto write = [&](const pb::FileEntry& file, FillFile fill) {
    const std::string path = PathIn(target_.path(), file.path());
    absl::Status written = target_.Write(file, kAnyTask, watch, fill);
    // An earlier driver may have written the file, and let the sink delete it.
    if (absl::IsDataLoss(written) && HasContent(path, file.content())) written = absl::OkStatus();
    if (!written.ok() || file.is_link()) return written;
    Stamp stamp = Stamp::Of(path);
    stamp.is_young |=
        stamp.modified_ns != file.modified_ns() || stamp.size != file.content().size();
    std::ranges::lower_bound(products.begin() + list.folders_size(), products.end(), file.path(),
                             {}, &FileAt::path)
        ->version = {stamp, FileDigest(file.content(), (stamp.mode & S_IXUSR) != 0)};
    return written;
  };
  status = fetch(target_, write);
  return status.ok() ? target_.WriteFolders(list, kAnyTask) : status;
}

absl::Status CheckFolders(const std::string& top, const Record& record, const Flight& flight) {
  for (const FileAt& product : flight.products) {
    for (size_t at = 0; (at = product.path.find('/', at + 1)) != std::string::npos;) {
      const std::string folder = product.path.substr(0, at);
      if (record.StageOfFile(folder) == Record::kSource) continue;
      const mode_t mode = Stamp::OfName(AT_FDCWD, PathIn(top, folder).c_str()).mode;
      if (mode == 0 || S_ISDIR(mode)) continue;
      return absl::InvalidArgumentError(
          absl::StrCat(PathText(folder),
                       " must be a folder, but a task has returned it as a file or link; choose "
                       "another path, or delete it if it is obsolete"));
    }
  }
  return absl::OkStatus();
}

absl::Status DeleteOldProducts(const std::string& folder, const Flight& flight) {
  for (const FileAt& product : flight.products) {
    const std::string path = PathIn(folder, product.path);
    std::error_code error;
    std::filesystem::create_directories(FolderOf(path), error);
    if (!error && (unlink(path.c_str()) == 0 || errno == ENOENT)) continue;
    const int cause = error ? error.value() : errno;
    return absl::InvalidArgumentError(
        absl::StrCat("cannot replace ", PathText(product.path), ": ", ErrorText(cause),
                     cause == EISDIR ? "; with scratch = false, name its files in 'return'" : ""));
  }
  return absl::OkStatus();
}

absl::Status ReadProductsInPlace(const std::string& folder, const TransferWatch& watch,
                                 Flight& flight) {
  for (FileAt& product : flight.products) {
    const std::string path = PathIn(folder, product.path);
    while (access(path.c_str(), F_OK) != 0) {
      if (DiskAt(path).kind == DiskKind::kLocal ||
          DriverTime() > flight.start + flight.run + kNetworkDiskPatience) {
        return absl::InvalidArgumentError(
            absl::StrCat("the task has not written ", PathText(product.path),
                         "; with scratch = false, its host must share this folder"));
      }
      if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
      WaitFor(kNetworkDiskPause);
      // NFS checks its cached names when their folder is opened.
      const FileDescriptor parent(open(std::string(FolderOf(path)).c_str(), O_RDONLY | O_CLOEXEC));
    }
    const absl::StatusOr<FileVersion> version = ReadVersion(path);
    if (!version.ok()) return version.status();
    product.version = *version;
  }
  return absl::OkStatus();
}

bool HasLaterProduct(const std::string& folder, const Flight& flight, const std::string& host,
                     Duration end) {
  end += host == HostName() && DiskAt(folder).kind == DiskKind::kLocal ? kOwnClockError
                                                                       : kOtherClockError;
  return std::ranges::any_of(flight.products, [end](const FileAt& product) {
    const Stamp& stamp = product.version.stamp;
    return Seconds(stamp.changed_s) + Micros(stamp.changed_ns / 1000) > end;
  });
}

// Equal bytes with a new time are a change too, because the task may have seen others in between.
absl::Status CheckWatched(const std::string& folder, const Flight& flight, CheckedSets& checked) {
  for (const auto& files : flight.watched) {
    if (checked.contains(files)) continue;
    for (const FileAt& file : *files) {
      const std::string path = PathIn(folder, file.path);
      if (file.is_folder() ||
          (Stamp::Of(path).HasDataOf(file.version.stamp) && HasVersion(path, file.version)))
        continue;
      return InputHasChanged(file.path);
    }
    checked.insert(files);
  }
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
