#include "archive/verify/backup_index.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <sstream>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "lib/journal/crc32c.h"
#include "lib/journal/state_directory.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill::verify {
namespace {

constexpr uint32_t kBackupFormat = 1;
constexpr size_t kIndexBytesMax = 64 << 20;  // enough for a million segments
constexpr size_t kBlockBytes = 1 << 20;

absl::Status Damaged(const std::string& backup, const std::string& name, const char* how) {
  return absl::InvalidArgumentError(absl::StrCat("the backup ", backup,
                                                 " is incomplete or damaged: its file ", name, how,
                                                 "; copy it again, or use another backup"));
}

absl::StatusOr<FileDescriptor> OpenRegular(const std::string& path) {
  FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (file.get() < 0 && errno != ENOENT && errno != ENOTDIR) {
    return BackupFileError("read", path, errno);
  }
  struct stat status = {};
  if (file.get() >= 0 && fstat(file.get(), &status) == 0 && S_ISREG(status.st_mode)) return file;
  return absl::NotFoundError("there is no file " + path);
}

absl::Status ReadBlocks(const FileDescriptor& file, const std::string& path,
                        absl::FunctionRef<absl::Status(std::string_view)> take) {
  std::string block(kBlockBytes, '\0');
  while (true) {
    const ssize_t size = read(file.get(), block.data(), block.size());
    if (size == 0) return absl::OkStatus();
    if (size < 0) return BackupFileError("read", path, errno);
    absl::Status taken = take({block.data(), static_cast<size_t>(size)});
    if (!taken.ok()) return taken;
  }
}

}  // namespace

std::string BackupIndex::Text() const {
  std::string text = absl::StrCat("fanmill-backup ", kBackupFormat, "\ntime ", time_s,
                                  "\nlast_batch ", last_batch, "\n");
  for (const BackupFile& file : files) {
    absl::StrAppend(&text, "file ", file.name, " ", file.bytes, " ", file.sum, "\n");
  }
  return absl::StrCat(text, "end ", Crc32c(text), "\n");
}

absl::StatusOr<BackupIndex> BackupIndex::Read(const std::string& backup) {
  const std::string path = absl::StrCat(backup, "/", kBackupIndexFile);
  const absl::StatusOr<FileDescriptor> opened = OpenRegular(path);
  if (!opened.ok()) return opened.status();
  std::string text;
  absl::Status read = ReadBlocks(*opened, path, [&](std::string_view block) {
    text += block;
    return text.size() <= kIndexBytesMax ? absl::OkStatus()
                                         : Damaged(backup, kBackupIndexFile, " is too large");
  });
  if (!read.ok()) return read;
  std::istringstream words(text);
  std::string word;
  uint32_t format = 0;
  if (words >> word >> format && word == "fanmill-backup" && format > kBackupFormat) {
    return absl::FailedPreconditionError(
        absl::StrCat("a newer version of Fanmill wrote the backup ", backup, "; use that version"));
  }
  BackupIndex index;
  words >> word >> index.time_s >> word >> index.last_batch;
  for (BackupFile file; words >> word >> file.name >> file.bytes >> file.sum;) {
    index.files.push_back(file);
  }
  if (index.Text() != text) return Damaged(backup, kBackupIndexFile, " is cut or has changed");
  return index;
}

absl::StatusOr<BackupFile> ScanFile(const std::string& folder, const std::string& name,
                                    const std::string& copy_folder) {
  const std::string path = absl::StrCat(folder, "/", name);
  const absl::StatusOr<FileDescriptor> source = OpenRegular(path);
  if (!source.ok()) return source.status();
  const std::string target = absl::StrCat(copy_folder, "/", name);
  FileDescriptor copy;
  if (!copy_folder.empty()) {
    copy = FileDescriptor(open(target.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (copy.get() < 0) return BackupFileError("create", target, errno);
  }
  BackupFile file{name};
  absl::Status read = ReadBlocks(*source, path, [&](std::string_view block) {
    file.bytes += block.size();
    file.sum = Crc32c(block, file.sum);
    if (copy.get() < 0 || WriteAll(copy.get(), block)) return absl::OkStatus();
    return BackupFileError("write", target, errno);
  });
  if (!read.ok()) return read;
  // NFS may report a full disk only now.
  if (copy.get() >= 0 && close(copy.Release()) != 0) return BackupFileError("write", target, errno);
  return file;
}

absl::Status CheckBackupFile(const std::string& backup, const BackupFile& file,
                             const std::string& copy_folder) {
  const absl::StatusOr<BackupFile> found = ScanFile(backup, file.name, copy_folder);
  if (absl::IsNotFound(found.status())) return Damaged(backup, file.name, " is missing");
  if (!found.ok() || *found == file) return found.status();
  return Damaged(backup, file.name, found->bytes < file.bytes ? " is too short" : " has changed");
}

absl::Status CheckIfBackup(const std::string& folder) {
  if (access(absl::StrCat(folder, "/", kBackupIndexFile).c_str(), F_OK) != 0) {
    return absl::OkStatus();
  }
  const absl::StatusOr<BackupIndex> index = BackupIndex::Read(folder);
  if (!index.ok()) return index.status();
  for (const BackupFile& file : index->files) {
    if (absl::Status same = CheckBackupFile(folder, file); !same.ok()) return same;
  }
  return absl::OkStatus();
}

absl::Status BackupFileError(const char* verb, const std::string& path, int error) {
  const char* cure = "check the path and its disk";
  if (error == ENOSPC || error == EDQUOT) cure = "free some space on that disk";
  if (error == EACCES) cure = "check the owner and the permissions of its folder";
  return absl::UnavailableError(
      absl::StrCat("cannot ", verb, " ", path, ": ", ErrorText(error), "; ", cure));
}

}  // namespace fanmill::verify
