// Finds the program of a command, as a shell would.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "absl/strings/str_split.h"
#include "lib/core/printable.h"
#include "lib/os/user.h"
#include "worker/process/spawn.h"

namespace fanmill {
namespace {

enum class Found { kNothing, kDenied, kNotExecutable, kProgram };

Found LookAt(const std::string& path) {
  struct stat seen {};
  if (stat(path.c_str(), &seen) != 0) return errno == EACCES ? Found::kDenied : Found::kNothing;
  if (!S_ISREG(seen.st_mode)) return Found::kNotExecutable;
  const bool may_run = faccessat(AT_FDCWD, path.c_str(), X_OK, AT_EACCESS) == 0;
  return may_run ? Found::kProgram : Found::kNotExecutable;
}

// The path as seen from the task's working directory.
std::string Below(const std::string& cwd, std::string_view path) {
  if (cwd.empty() || (!path.empty() && path.front() == '/')) return std::string(path);
  return cwd + (cwd.back() == '/' ? "" : "/") + std::string(path);
}

// The worker may belong to another user than the batch.
std::string DeniedText(const std::string& action) {
  return "permission denied: tasks run as the user " + Printable(LoginName(), kTypedBytesShown) +
         ", who may not " + action;
}

SpawnFailure NotExecutable(const std::string& path) {
  struct stat seen {};
  stat(path.c_str(), &seen);
  if (!S_ISREG(seen.st_mode))
    return {EACCES, "cannot run " + path + ": it is not a file; use the path of a program"};
  if (seen.st_uid != geteuid() && (seen.st_mode & (S_IXUSR | S_IXOTH)) == S_IXUSR) {
    return {EACCES, DeniedText("run " + path), true};
  }
  return {EACCES, "cannot run " + path + ": it is not executable; use chmod +x"};
}

Resolved SearchPath(std::string_view program, std::string_view search_path,
                    const std::string& cwd) {
  std::string refused;
  const std::vector<std::string> folders = absl::StrSplit(std::string(search_path), ':');
  for (const std::string& folder : folders) {
    const std::string path =
        Below(cwd, (folder.empty() ? "." : folder) + "/" + std::string(program));
    const Found found = LookAt(path);
    if (found == Found::kProgram) return {path, {}};
    if (found == Found::kNotExecutable && refused.empty()) refused = path;
  }
  if (!refused.empty()) return {"", NotExecutable(refused)};
  return {"", {ENOENT, std::string(program) + ": command not found"}};
}

}  // namespace

Resolved Resolve(std::string_view program, std::string_view search_path, const std::string& cwd) {
  struct stat folder {};
  if (!cwd.empty() && stat((cwd + "/.").c_str(), &folder) != 0) {
    if (errno == EACCES) {
      return {
          "",
          {ENOTDIR, DeniedText("enter " + cwd) + "; choose another directory with --cwd", true}};
    }
    return {"",
            {ENOTDIR,
             "the working directory " + cwd +
                 " does not exist or is not a directory; create it or choose another "
                 "with --cwd",
             true}};
  }
  if (program.empty()) return {"", {EINVAL, "the command is empty: no program to run"}};
  if (program.find('/') == std::string_view::npos) return SearchPath(program, search_path, cwd);
  const std::string path = Below(cwd, program);
  switch (LookAt(path)) {
    case Found::kProgram:
      return {path, {}};
    case Found::kNotExecutable:
      return {"", NotExecutable(path)};
    case Found::kDenied:
      return {"", {EACCES, DeniedText("reach " + path), true}};
    case Found::kNothing:
      break;
  }
  return {"", {ENOENT, path + ": command not found", path.starts_with(Below(cwd, ""))}};
}

std::string BashFunctionAdvice(const std::string& program,
                               const std::vector<std::string>& environment) {
  const std::string exported = "BASH_FUNC_" + program + "%%=";
  const bool is_function =
      std::any_of(environment.begin(), environment.end(),
                  [&exported](const std::string& entry) { return entry.starts_with(exported); });
  if (!is_function) return "";
  return program + " is a bash function, not a program; replace it with: bash -c '" + program +
         " \"$@\"' bash";
}

}  // namespace fanmill
