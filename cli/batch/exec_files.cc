#include "cli/batch/exec_files.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "batch/options/remote.h"
#include "batch/options/software.h"
#include "batch/submit/file_sender.h"
#include "lib/core/status_macros.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

// A shell runs a file without a #! line as a script of its own.
constexpr char kRunScript[] = R"(exec "$FANMILL_FILES/$0" "$@")";

absl::StatusOr<std::string> ReadWholeStdin() {
  std::optional<std::string> all = ReadToEnd(STDIN_FILENO, kBlockBytesMax);
  if (!all.has_value())
    return absl::InvalidArgumentError("--stdin: cannot read stdin: " + ErrorText(errno));
  if (all->size() <= kBlockBytesMax) return *std::move(all);
  return absl::InvalidArgumentError("--stdin takes at most 1 GiB; send a larger file with --send");
}

void EscapeBraces(std::string& pattern) {
  absl::StrReplaceAll({{"{", "\\{"}, {"}", "\\}"}}, &pattern);
}

// An open pipe counts, because its producer may write later. It reads nothing, because the data
// may belong to a loop of the caller.
bool MayStdinHaveData() {
  struct stat status = {};
  if (fstat(STDIN_FILENO, &status) != 0) return false;
  if (S_ISREG(status.st_mode)) return lseek(STDIN_FILENO, 0, SEEK_CUR) < status.st_size;
  if (S_ISCHR(status.st_mode)) return status.st_rdev != makedev(1, 3) && isatty(STDIN_FILENO) == 0;
  pollfd end{STDIN_FILENO, POLLRDHUP, 0};
  int bytes = 0;
  return poll(&end, 1, 0) <= 0 || (ioctl(STDIN_FILENO, FIONREAD, &bytes) == 0 && bytes > 0);
}

// A command can open /dev/stdin again, and would find it readable and empty. R290
absl::Status LeaveStdinBehind(const std::vector<std::string>& words, pb::Spec& spec) {
  spec.set_has_unread_stdin(MayStdinHaveData());
  const auto names_stdin = [](const std::string& word) {
    return word.ends_with("/dev/stdin") && word.find(' ') == word.npos;
  };
  if (!spec.has_unread_stdin() || std::ranges::none_of(words, names_stdin)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "COMMAND names /dev/stdin, but does not get your stdin; add --stdin, or </dev/null for an "
      "empty input");
}

}  // namespace

void ExecFileOptions::AddTo(CommandSpec& app) {
  app.option_group = kFileOptions;
  app.AddFlag(
      "--script", script,
      "send the file that COMMAND names, and run it by its #! line or with /bin/sh. It need "
      "not be executable, and may be deleted at once");
  app.AddFlag("--stdin", sends_stdin, "read all of stdin, and give it to the command");
  AddReturnTo(app, return_to, "the directory of the command");
}

absl::StatusOr<ExecFiles> ReadExecFiles(const ExecFileOptions& options, FileOptions paths,
                                        std::vector<std::string>& words, pb::Spec& spec) {
  for (auto* patterns : {&paths.returned, &paths.returned_failed, &paths.return_excluded})
    std::ranges::for_each(*patterns, EscapeBraces);
  if (spec.files().has_checkpoints()) {
    std::ranges::for_each(*spec.mutable_files()->mutable_checkpoints()->mutable_paths(),
                          EscapeBraces);
  }
  if (absl::Status written = paths.WriteTo(spec); !written.ok()) return written;
  std::vector<std::string> common;
  if (spec.has_files()) {
    spec.mutable_files()->clear_sent();  // All of them are common, also those with braces.
    if (absl::Status fits = TakeCommonPaths(spec).status(); !fits.ok()) return fits;
    common = std::move(paths.sent);
    if (!options.script && !ProgramToSend(words[0], spec).empty()) {
      if (absl::Status runs = CheckSentProgram(spec, words[0]); !runs.ok()) return runs;
      common.push_back(words[0]);
    }
  }
  if (absl::Status usable = CheckRemotesOf(spec); !usable.ok()) return usable;
  if (absl::Status added = AddRemoteTools(spec); !added.ok()) return added;
  ExecFiles files;
  pb::FileEntry script;
  if (options.script) {
    const absl::Status read = files.common.AddFile(
        words[0], [](const TransferNews&) { return absl::OkStatus(); }, script);
    if (!read.ok()) return absl::InvalidArgumentError(absl::StrCat("--script: ", read.message()));
    script.set_path(kScriptPrefix + words[0].substr(words[0].rfind('/') + 1));
    script.set_is_executable(true);
    std::error_code error;
    spec.mutable_files()->set_script_path(std::filesystem::absolute(words[0], error).string());
    words[0] = script.path();
    words.insert(words.begin(), {"/bin/sh", "-c", kRunScript});
  }
  const absl::Status hashed =
      HashCommonFiles(common, spec, files.common, options.script ? &script : nullptr);
  if (!hashed.ok()) return hashed;
  if (absl::Status packed = PackWithProgress(spec, files.software); !packed.ok()) return packed;
  if (!options.sends_stdin) {
    RETURN_IF_ERROR(LeaveStdinBehind(words, spec));
    return files;
  }
  absl::StatusOr<std::string> block = ReadWholeStdin();
  if (!block.ok()) return block.status();
  files.block = *std::move(block);
  spec.mutable_files();
  return files;
}

}  // namespace fanmill::cli
