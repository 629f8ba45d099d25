#include "lib/software/archive.h"

#include <archive.h>
#include <archive_entry.h>
#include <sys/mman.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/transfer/parallel.h"
#include "lib/transfer/partial_file.h"

namespace fanmill {
namespace {

constexpr size_t kArchiveBlockBytes = 128 << 10;

using Archive = std::unique_ptr<archive, int (*)(archive*)>;
using Links = std::vector<std::pair<std::string, std::string>>;  // paths and their targets

std::string TextOrEmpty(const char* text) { return text != nullptr ? text : ""; }

absl::Status WriteError(archive* out) {
  const int error = archive_errno(out);
  return absl::UnavailableError(error > 0 ? ErrorText(error)
                                          : TextOrEmpty(archive_error_string(out)));
}

absl::Status WriteMember(const TarMember& member, archive* out, const TransferWatch& watch) {
  const std::unique_ptr<archive_entry, void (*)(archive_entry*)> entry(archive_entry_new(),
                                                                       archive_entry_free);
  const mode_t mode = member.stamp.mode;
  std::string block = member.text.value_or("");
  const uint64_t size = !S_ISREG(mode) ? 0 : member.text ? block.size() : member.stamp.size;
  archive_entry_set_pathname(entry.get(), member.name.c_str());
  archive_entry_set_mode(entry.get(), (mode & S_IFMT) | ((mode & S_IXUSR) != 0 ? 0755 : 0644));
  archive_entry_set_size(entry.get(), static_cast<int64_t>(size));
  if (S_ISLNK(mode)) archive_entry_set_symlink(entry.get(), block.c_str());
  if (archive_write_header(out, entry.get()) != ARCHIVE_OK) return WriteError(out);
  if (size == 0) return absl::OkStatus();
  const FileDescriptor file(open(member.source.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  for (uint64_t at = 0; at < size; at += block.size()) {
    if (!member.text) block.resize(std::min<uint64_t>(kArchiveBlockBytes, size - at));
    if (file.get() < 0 || (!member.text && !ReadAllAt(file.get(), block, at))) {
      if (errno == 0 || errno == ENOENT) return ChangedWhilePacking(member.source);
      const std::string why = ErrorText(errno);
      return absl::InvalidArgumentError(
          absl::StrCat("cannot read ", PathText(member.source), ": ", why));
    }
    if (archive_write_data(out, block.data(), block.size()) < 0) return WriteError(out);
    if (absl::Status goes_on = watch({.hashed = block.size()}); !goes_on.ok()) return goes_on;
  }
  return Stamp::Of(file.get()).HasDataOf(member.stamp) ? absl::OkStatus()
                                                       : ChangedWhilePacking(member.source);
}

absl::Status CannotUnpack(const std::string& path, int error) {
  return {error == ENOSPC || error == EDQUOT ? absl::StatusCode::kResourceExhausted
                                             : absl::StatusCode::kUnavailable,
          absl::StrCat("cannot write ", PathText(path), ": ", ErrorText(error))};
}

absl::Status InvalidArchive(const std::string& why) {
  return absl::DataLossError(
      absl::StrCat("an archive of the software is invalid (", why, "); submit the batch again"));
}

// The parts of a file that may hold a path. They leave out long holes, because an archive of a
// few bytes can describe terabytes of them.
class DataRanges {
 public:
  // REQUIRES: the offsets ascend.
  void Add(size_t offset, size_t size) {
    if (ranges_.empty() || offset > ranges_.back().end) ranges_.push_back({offset, offset});
    ranges_.back().end = offset + size + kRoomBytes;
  }

  std::vector<std::string_view> PartsOf(std::string_view file) const {
    std::vector<std::string_view> parts;
    parts.reserve(ranges_.size());
    for (const auto& [begin, end] : ranges_) parts.push_back(file.substr(begin, end - begin));
    return parts;
  }

 private:
  static constexpr size_t kRoomBytes = 64 << 10;  // A path may grow so far into a hole.
  struct Range {
    size_t begin, end;
  };

  std::vector<Range> ranges_;
};

// It maps the file, because a library may be larger than the worker's memory. Returns false with
// errno set.
bool RelocateFile(int fd, size_t size, const DataRanges& data, const Relocation& relocation) {
  if (size == 0) return true;
  void* const mapped = mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
  if (mapped == MAP_FAILED) return false;
  const std::string_view bytes(static_cast<const char*>(mapped), size);
  const bool is_text = bytes.find('\0') == bytes.npos;
  std::vector<Relocation::Patch> patches;
  if (!is_text) {
    for (const std::string_view part : data.PartsOf(bytes)) {
      for (auto& [offset, moved] : relocation.OfBinary(part))
        patches.push_back({offset + (part.data() - bytes.data()), std::move(moved)});
    }
  } else if (relocation.Concerns(bytes)) {
    patches.push_back({0, relocation.OfText(bytes)});
  }
  munmap(mapped, size);
  return std::ranges::all_of(patches, [&](const Relocation::Patch& patch) {
    return WriteAllAt(fd, patch.bytes, patch.offset) &&
           (!is_text || ftruncate(fd, static_cast<off_t>(patch.bytes.size())) == 0);
  });
}

struct Unpacker {
  absl::Status ReadAll(const std::string& path) {
    archive_read_support_filter_zstd(in.get());
    archive_read_support_format_tar(in.get());
    const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (file.get() < 0) return CannotUnpack(folder, errno);
    int read = archive_read_open_fd(in.get(), file.get(), kArchiveBlockBytes);
    for (archive_entry* entry = nullptr; read == ARCHIVE_OK;) {
      read = archive_read_next_header(in.get(), &entry);
      if (read == ARCHIVE_EOF) return absl::OkStatus();
      if (read != ARCHIVE_OK) break;
      if (absl::Status made = Create(entry); !made.ok()) return made;
    }
    return InvalidArchive(TextOrEmpty(archive_error_string(in.get())));
  }

  absl::Status Create(archive_entry* entry) {
    std::string name = TextOrEmpty(archive_entry_pathname(entry));
    if (name.ends_with('/')) name.pop_back();
    const mode_t mode = archive_entry_mode(entry);
    if (!IsCleanPath(name) || (!S_ISREG(mode) && !S_ISDIR(mode) && !S_ISLNK(mode)) ||
        archive_entry_hardlink(entry) != nullptr) {
      return InvalidArchive("it has the entry " + PathText(name));
    }
    const std::string path = JoinPath(folder, name);
    const std::string needed(S_ISDIR(mode) ? std::string_view(path) : FolderOf(path));
    std::error_code error;
    if (std::exchange(last_folder, needed) != needed)
      std::filesystem::create_directories(needed, error);
    if (error) return CannotUnpack(path, error.value());
    if (S_ISLNK(mode)) links.emplace_back(path, TextOrEmpty(archive_entry_symlink(entry)));
    if (!S_ISREG(mode)) return watch({});
    return CreateFile(path, (mode & S_IXUSR) != 0 ? 0755 : 0644, archive_entry_size(entry));
  }

  absl::Status CreateFile(const std::string& path, mode_t mode, int64_t size) {
    const FileDescriptor file(open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode));
    if (file.get() < 0) return CannotUnpack(path, errno);
    DataRanges data;
    int64_t end = 0;
    while (true) {
      const void* block = nullptr;
      size_t count = 0;
      int64_t offset = 0;
      const int read = archive_read_data_block(in.get(), &block, &count, &offset);
      if (read == ARCHIVE_EOF) break;
      if (read != ARCHIVE_OK) return InvalidArchive(TextOrEmpty(archive_error_string(in.get())));
      if (offset < end || offset > size || std::cmp_greater(count, size - offset))
        return InvalidArchive("it has misplaced data for " + PathText(path));
      if (!WriteAllAt(file.get(), {static_cast<const char*>(block), count}, offset))
        return CannotUnpack(path, errno);
      if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
      data.Add(offset, count);
      end = offset + static_cast<int64_t>(count);
    }
    if (end != size && ftruncate(file.get(), size) != 0) return CannotUnpack(path, errno);
    // A network file system reports a full disk only when a descriptor is closed.
    const bool is_whole = RelocateFile(file.get(), size, data, relocation) &&
                          close(fcntl(file.get(), F_DUPFD_CLOEXEC, 0)) == 0 &&
                          SetModified(file.get(), modified_ns);
    return is_whole ? absl::OkStatus() : CannotUnpack(path, errno);
  }

  const std::string& folder;
  const Relocation& relocation;
  const TransferWatch& watch;
  const int64_t modified_ns;
  Links& links;
  const Archive in{archive_read_new(), archive_read_free};
  std::string last_folder = {};
};

}  // namespace

absl::Status WriteArchive(std::span<const TarMember> members, int to, const TransferWatch& watch) {
  const Archive out(archive_write_new(), archive_write_free);
  // Unlike pax, GNU's format takes names as bytes, in any locale.
  if (archive_write_set_format_gnutar(out.get()) != ARCHIVE_OK ||
      archive_write_add_filter_zstd(out.get()) != ARCHIVE_OK ||
      archive_write_set_filter_option(out.get(), "zstd", "compression-level", "1") != ARCHIVE_OK ||
      archive_write_set_bytes_per_block(out.get(), 0) != ARCHIVE_OK ||
      archive_write_open_fd(out.get(), to) != ARCHIVE_OK) {
    return WriteError(out.get());
  }
  for (const TarMember& member : members) {
    if (absl::Status written = WriteMember(member, out.get(), watch); !written.ok()) return written;
  }
  return archive_write_close(out.get()) == ARCHIVE_OK ? absl::OkStatus() : WriteError(out.get());
}

absl::Status ChangedWhilePacking(const std::string& path) {
  return absl::InvalidArgumentError(
      PathText(path) +
      " has changed during the packing; try again when the installation or the edit is complete");
}

absl::Status Unpack(const std::vector<std::string>& archives, const std::string& folder,
                    const Relocation& relocation, const TransferWatch& watch) {
  if (mkdir(folder.c_str(), S_IRWXU) != 0 && errno != EEXIST) return CannotUnpack(folder, errno);
  const int64_t modified_ns = (time(nullptr) - 2) * 1'000'000'000;  // Any later write changes it.
  std::vector<Links> links(archives.size());
  absl::Status status = RunParts(archives.size(), watch, [&](size_t i, const TransferWatch& own) {
    return Unpacker{folder, relocation, own, modified_ns, links[i]}.ReadAll(archives[i]);
  });
  for (const Links& some : links) {
    for (const auto& [path, target] : some) {
      if (status.ok() && symlink(target.c_str(), path.c_str()) != 0)
        status = CannotUnpack(path, errno);
    }
  }
  return status;
}

}  // namespace fanmill
