#include "pipeline/driver/in_place.h"

#include <fcntl.h>

#include <algorithm>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "lib/journal/disk.h"
#include "lib/os/process.h"
#include "lib/transfer/partial_file.h"
#include "pipeline/driver/replacer.h"
#include "pipeline/graph/project_folder.h"

namespace fanmill::pipeline {
namespace {

constexpr Duration kNetworkDiskPatience = Seconds(60);
constexpr Duration kNetworkDiskPause = Millis(100);
constexpr Duration kOwnClockError = Millis(5);
constexpr Duration kOtherClockError = Seconds(2);

absl::Status AwaitProduct(const std::string& folder, const std::string& path,
                          const TransferWatch& watch, Duration end) {
  const std::string whole = PathIn(folder, path);
  while (access(whole.c_str(), F_OK) != 0) {
    if (DiskAt(whole).kind == DiskKind::kLocal || DriverTime() > end + kNetworkDiskPatience) {
      return absl::InvalidArgumentError(
          absl::StrCat("the task has not written ", PathText(path),
                       "; with scratch = false, its host must share this folder"));
    }
    if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
    WaitFor(kNetworkDiskPause);
    // NFS checks its cached names when their folder is opened.
    const FileDescriptor parent(open(std::string(FolderOf(whole)).c_str(), O_RDONLY | O_CLOEXEC));
  }
  return absl::OkStatus();
}

// Only a failed task may lack a product.
absl::Status ReadProductsInPlace(const std::string& folder, const TransferWatch& watch,
                                 Flight& flight) {
  FileSet& products = flight.products;
  absl::Status status;
  for (const std::string& path : flight.task->products_in_place) {
    if (!flight.has_failed && status.ok())
      status = AwaitProduct(folder, path, watch, flight.start + flight.run);
    if (Exists(PathIn(folder, path)))
      status.Update(ProjectFolder(folder).ListProduct(path, products));
  }
  std::erase_if(products, [&](const FileAt& file) { return file.path == flight.log; });
  std::ranges::sort(products, {}, &FileAt::path);
  products.erase(std::ranges::unique(products, {}, &FileAt::path).begin(), products.end());
  for (FileAt& product : products) {
    if (!product.is_file()) continue;
    const absl::StatusOr<FileVersion> version = ReadVersion(PathIn(folder, product.path));
    status.Update(version.status());
    product.version = version.value_or(FileVersion());
  }
  return flight.has_failed ? absl::OkStatus() : status;
}

// Returns true if a product has changed after `end`, a time since 1970 by the host's clock.
bool HasLaterProduct(const std::string& folder, const Flight& flight, const std::string& host,
                     Duration end) {
  end += host == HostName() && DiskAt(folder).kind == DiskKind::kLocal ? kOwnClockError
                                                                       : kOtherClockError;
  return std::ranges::any_of(flight.products, [end](const FileAt& product) {
    const Stamp& stamp = product.version.stamp;
    return Seconds(stamp.changed_s) + Micros(stamp.changed_ns / 1000) > end;
  });
}

}  // namespace

absl::Status ClearProductsInPlace(ProductBook& book, Flight& flight) {
  TaskReplacer replacer(book, flight.node);
  for (const std::string& path : flight.task->products_in_place) {
    absl::Status status = replacer.ClearFolders(path);
    if (status.ok()) status = replacer.Clear(path);
    if (!status.ok()) return absl::InvalidArgumentError(status.message());
    if (status = book.Announce(flight.node, path, rows::File::ARRIVING); !status.ok())
      return status;
  }
  flight.old_products = replacer.deleted();
  for (const std::string& path : flight.task->products_in_place) {
    const auto contains = [&](const std::string& other) {
      return other != path && IsWithin(path, other);
    };
    std::error_code error;
    const std::string folder(FolderOf(PathIn(book.folder(), path)));
    if (!Exists(folder) && std::ranges::none_of(flight.task->products_in_place, contains))
      std::filesystem::create_directories(folder, error);
    if (error)
      return absl::InvalidArgumentError(absl::StrCat("cannot create the folder of ", PathText(path),
                                                     ": ", ErrorText(error.value())));
  }
  return absl::OkStatus();
}

absl::Status TakeProductsInPlace(ProductBook& book, const client::Result& result,
                                 const absl::Status& inputs, const TransferWatch& watch,
                                 Flight& flight) {
  absl::Status status = ReadProductsInPlace(book.folder(), watch, flight);
  if (!status.ok() && !absl::IsInvalidArgument(status)) return status;
  if (flight.is_adopted && (!status.ok() || HasLaterProduct(book.folder(), flight, result.host,
                                                            result.start + result.run)))
    return result.ok() ? absl::DataLossError("a product has changed") : absl::OkStatus();
  status.Update(inputs);
  if (status.ok() && result.ok()) status = book.Admit(flight.node, flight.products);
  const Record::Kind kind = status.ok() && result.ok() ? rows::File::PRODUCT : rows::File::FAILED;
  book.NoteWritten(flight.node, flight.products, kind, false);
  // The path of a folder, or of a missing file, is not among the products.
  for (const std::string& path : flight.task->products_in_place)
    status.Update(book.Announce(flight.node, path, kind));
  return status;
}

// A file with a further name may be an input.
void RestoreTimes(ProductBook& book, const Flight& flight) {
  for (FileAt old : flight.old_products) {
    const auto now = std::ranges::lower_bound(flight.products, old.path, {}, &FileAt::path);
    if (now == flight.products.end() || now->path != old.path ||
        now->version.digest != old.version.digest || now->version.stamp.links != 1)
      continue;
    const FileDescriptor file(open(PathIn(book.folder(), old.path).c_str(),
                                   O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    if (Stamp::Of(file.get()) != now->version.stamp ||
        !SetModified(file.get(), old.version.stamp.modified_ns))
      continue;
    old.version.stamp = Stamp::Of(file.get());
    old.version.stamp.is_young |= now->version.stamp.is_young;
    book.NoteWritten(flight.node, {old}, rows::File::PRODUCT, false);
  }
}

// Equal bytes with a new time are a change too, because the task may have seen others in between.
absl::Status CheckWatched(const ProjectFolder& folder, const Flight& flight, CheckedSets& checked) {
  for (const auto& files : flight.watched) {
    if (checked.contains(files)) continue;
    for (const FileAt& file : *files) {
      if (file.is_folder() || folder.IsRemote(file.path) ||
          (folder.StampOf(file.path).HasDataOf(file.version.stamp) &&
           folder.HasVersion(file.path, file.version)))
        continue;
      return InputHasChanged(file.path);
    }
    checked.insert(files);
  }
  return absl::OkStatus();
}

}  // namespace fanmill::pipeline
