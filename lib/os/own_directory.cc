#include "lib/os/own_directory.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "lib/command/shell_quote.h"
#include "lib/os/process.h"
#include "lib/os/user.h"

namespace fanmill {
namespace {

std::string Sentence(const std::string& path, DirectoryNames names, std::string_view why) {
  return absl::StrCat("could not use the ", names.noun, " ", path, ": ", std::string(why));
}

std::string WithOption(DirectoryNames names) { return absl::StrCat(" with ", names.setting); }

const char* WhatToDo(int error) {
  switch (error) {
    case EROFS:
      return "; choose a writable directory";
    case ENOSPC:
    case EDQUOT:
      return "; free some space there, or choose another directory";
    case EACCES:
    case EPERM:
      return "; choose a directory of your own";
    default:
      return "; choose another directory";
  }
}

bool IsTrusted(uid_t owner) { return owner == geteuid() || owner == 0; }

// Returns something in the directory that another user has put there. Empty: there is nothing.
std::string EntryOfOthers(const std::string& path) {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(path, error), end; !error && entry != end;
       entry.increment(error)) {
    struct stat status = {};
    std::string name = entry->path();
    if (lstat(name.c_str(), &status) == 0 && !IsTrusted(status.st_uid)) return name;
  }
  return "";
}

}  // namespace

absl::Status UnusableState(const std::string& path, std::string_view why) {
  return absl::UnavailableError(Sentence(path, {}, why));
}

absl::Status UnusableState(const std::string& path, int error, DirectoryNames names) {
  return absl::UnavailableError(
      Sentence(path, names, ErrorText(error) + WhatToDo(error) + WithOption(names)));
}

absl::Status CheckOwnDirectory(const std::string& path, MadeFor made_for, DirectoryNames names) {
  struct stat link = {};  // its owner can exchange the directory as well
  struct stat directory = {};
  if (lstat(path.c_str(), &link) != 0 || stat(path.c_str(), &directory) != 0) {
    return UnusableState(path, errno, names);
  }
  if (!S_ISDIR(directory.st_mode)) return UnusableState(path, ENOTDIR, names);
  for (const uid_t owner : {link.st_uid, directory.st_uid}) {
    if (IsTrusted(owner)) continue;
    return absl::InvalidArgumentError(
        Sentence(path, names,
                 absl::StrCat("it belongs to ", UserName(owner), ", who could run commands as ",
                              UserName(geteuid()), " there; choose a directory of your own",
                              WithOption(names))));
  }
  const mode_t others = directory.st_mode & (S_IWGRP | S_IWOTH);
  if (others == 0) return absl::OkStatus();
  const mode_t mode = directory.st_mode & 07777;
  if (made_for == MadeFor::kFanmill && chmod(path.c_str(), mode & ~others) == 0) {
    const std::string stranger = EntryOfOthers(path);
    if (stranger.empty()) return absl::OkStatus();
    chmod(path.c_str(), mode);  // so that the next start looks again
    return absl::InvalidArgumentError(
        Sentence(path, names,
                 absl::StrCat("other users can write to it, and ", stranger,
                              " belongs to one of them; remove that, or choose another directory",
                              WithOption(names))));
  }
  return absl::InvalidArgumentError(Sentence(
      path, names,
      "other users can write to it, and could run commands as you; " +
          (directory.st_uid == geteuid() ? "to prevent that: chmod go-w " + ShellQuote(path)
                                         : "choose a directory of your own" + WithOption(names))));
}

absl::Status MakeOwnDirectory(const std::string& path, MadeFor made_for, DirectoryNames names) {
  std::filesystem::path made;
  for (const std::filesystem::path& part : std::filesystem::path(path)) {
    made /= part;
    if (mkdir(made.c_str(), 0700) != 0 && errno != EEXIST) {
      // Where we may not look we may still pass: whether it is there shows further down.
      const int error = errno;
      std::error_code ignored;
      if (!std::filesystem::is_directory(made, ignored)) return UnusableState(path, error, names);
    }
  }
  return CheckOwnDirectory(path, made_for, names);
}

}  // namespace fanmill
