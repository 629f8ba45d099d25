#include "batch/options/file_options.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string_view>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "batch/options/input_files.h"
#include "batch/options/own_command.h"
#include "batch/options/software.h"
#include "lib/command/template.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/handlers.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/files/remote.h"
#include "lib/flags/checks.h"
#include "lib/flags/option_text.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr char kIgnoreFile[] = ".fanmillignore";
constexpr uintmax_t kIgnoreFileBytesMax = 256 << 10;

absl::Status OfOption(const char* option, std::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat(option, ": ", std::string(why)));
}

absl::Status ReadIgnoreFile(const std::string& folder, v1::Files& files) {
  const std::string path = JoinPath(folder, kIgnoreFile);
  std::error_code error;
  if (!std::filesystem::exists(path, error)) return absl::OkStatus();
  if (std::filesystem::file_size(path, error) > kIgnoreFileBytesMax) {
    return OfOption(kIgnoreFile, "it must be a file of at most 256 KiB");
  }
  std::ifstream file(path);
  if (!file) return OfOption(kIgnoreFile, "it is not readable");
  const std::string text(std::istreambuf_iterator<char>(file), {});
  if (text.find('\0') != std::string::npos) return OfOption(kIgnoreFile, "save it as UTF-8");
  for (absl::string_view line :
       absl::StrSplit(std::string(WithoutByteOrderMark(text)), absl::ByAnyChar("\r\n"))) {
    line = absl::StripAsciiWhitespace(line);
    if (line.empty() || line[0] == '#') continue;
    if (line[0] == '!') {
      return OfOption(kIgnoreFile,
                      "a line cannot start with '!'; send such a file by its own path");
    }
    files.add_excluded(std::string(line));
  }
  return absl::OkStatus();
}

// The text around the placeholders is checked now, and each task's whole path later.
absl::Status CheckPath(const char* option, const std::string& word, const v1::Spec& spec) {
  std::string sample;
  for (const Piece& piece : ParseWord(word, RecipeOf(spec))) {
    const auto* placeholder = std::get_if<Placeholder>(&piece);
    sample += placeholder == nullptr ? std::get<std::string>(piece) : "{}";
    if (placeholder == nullptr || placeholder->of == Placeholder::Of::kTaskNumber) continue;
    if (placeholder->of == Placeholder::Of::kSlotNumber) {
      return OfOption(option, "a path cannot contain {%}; use {#} for the number of the task");
    }
    if (spec.files().has_blocks()) {
      return OfOption(option, "a task of --pipe has no value; use {#} for the number of the block");
    }
  }
  const absl::Status clean = CleanPath(sample).status();
  return clean.ok() ? clean : OfOption(option, std::string(clean.message()));
}

// A folder that exists here also exists when the task starts.
absl::Status MarkFolders(const v1::Spec& spec,
                         google::protobuf::RepeatedPtrField<std::string>& patterns) {
  for (std::string& pattern : patterns) {
    RETURN_IF_ERROR(RefuseUrl("--return", pattern));
    std::error_code error;
    const RemoteFolder* const top = RemoteFolderOfPattern(spec.files().remote(), pattern);
    const bool is_folder = std::filesystem::is_directory(JoinPath(spec.cwd(), pattern), error) ||
                           (top != nullptr && top->path() == CleanPath(pattern).value_or(""));
    if (is_folder && !pattern.ends_with('/')) pattern += '/';
  }
  return absl::OkStatus();
}

// Fanmill writes to a bucket only on request. R184
void ReturnAll(v1::Files& files) {
  files.add_returned(".");
  files.set_returns_all(true);
  for (const RemoteFolder& folder : files.remote().folders())
    files.add_return_excluded(absl::StrCat("./", WithEscapes(folder.path()), "/"));
}

}  // namespace

void FileOptions::AddTo(CommandSpec& app) {
  app.option_group = kFileOptions;
  Option* const send =
      app.AddOption("--send", sent,
                    "copy a file or folder to the tasks. A path with a placeholder goes to its own "
                    "task, and any other path to all. With --send, --return or --scratch, a "
                    "program such as ./run.sh is copied too")
          ->Check(NotEmpty)
          ->ValueName("PATH");
  app.AddOption("--return", returned,
                "copy files back after a task has succeeded. PATTERN may have placeholders, *, ?, "
                "[] and **. A folder, such as '.', stands for its new and changed files")
      ->Default("with --send, all new and changed files")
      ->Check(NotEmpty)
      ->ValueName("PATTERN");
  app.AddOption("--return-failed", returned_failed,
                "copy files, such as a log, back after a task has failed or timed out. PATTERN is "
                "as in --return, but the files may be missing")
      ->Check(NotEmpty)
      ->ValueName("PATTERN");
  app.AddOption("--return-exclude", return_excluded,
                "leave matching files out of returned folders and wildcards. __pycache__ returns "
                "only if a pattern names it")
      ->Check(NotEmpty)
      ->ValueName("GLOB");
  app.AddFlag("--scratch", scratch,
              "run each task in a private folder, with a private TMPDIR, and delete the files that "
              "--return does not name");
  app.AddOption("--exclude", excluded,
                "leave matching files out of sent folders, as each line of .fanmillignore does")
      ->Check(NotEmpty)
      ->ValueName("GLOB");
  AddRemoteOption(app, remote);
  app.AddAlias("--transferfile,--transfer-file,--tf,--basefile,--bf", *send)->Group(kUnlisted);
  app.Add("--cleanup", Option::Takes::kNothing)->Group(kUnlisted);
}

void FileOptions::AddForeignNamesTo(CommandSpec& app) {
  app.Add("--transfer", Option::Takes::kNothing)->Group(kUnlisted)->store =
      [this](const Option::Values&) { sends_value_ = true; };
  app.AddOption("--trc", returned_with_value_)->Check(NotEmpty)->Group(kUnlisted);
}

absl::Status FileOptions::WriteTo(v1::Spec& spec) const {
  std::vector<std::string> paths = sent;
  if (sends_value_ || !returned_with_value_.empty()) {
    paths.push_back(spec.replace().empty() ? "{}" : spec.replace());
  }
  if (paths.empty() && !excluded.empty()) {
    return OfOption(
        "--exclude",
        "it leaves files out of a folder of --send; to exclude workers, use --not-on TAGS");
  }
  const bool returns =
      !returned.empty() || !returned_with_value_.empty() || !returned_failed.empty();
  const bool has_files = !paths.empty() || !remote.empty() || spec.files().has_checkpoints();
  if (!return_excluded.empty() && !returns && !spec.files().has_checkpoints() &&
      (scratch || !has_files)) {
    return OfOption("--return-exclude", "it needs --return or --return-failed");
  }
  if (!has_files && !returns && !scratch) return absl::OkStatus();
  if (!HasCommand(spec.handler())) {
    return absl::InvalidArgumentError("--send, --return and --scratch need COMMAND, not --handler");
  }
  v1::Files& files = *spec.mutable_files();
  files.set_scratch(true);
  files.set_discards(scratch);
  if (!remote.empty()) {
    RETURN_IF_ERROR(AddRemoteOptions(remote, *files.mutable_remote()));
    RETURN_IF_ERROR(OpenRemotes(spec.cwd(), *files.mutable_remote()));
  }
  files.mutable_sent()->Assign(paths.begin(), paths.end());
  files.mutable_excluded()->Assign(excluded.begin(), excluded.end());
  ExcludeSoftware(spec);
  files.mutable_return_excluded()->Assign(return_excluded.begin(), return_excluded.end());
  files.mutable_returned()->Assign(returned.begin(), returned.end());
  files.mutable_returned()->Add(returned_with_value_.begin(), returned_with_value_.end());
  files.mutable_returned_failed()->Assign(returned_failed.begin(), returned_failed.end());
  RETURN_IF_ERROR(MarkFolders(spec, *files.mutable_returned()));
  RETURN_IF_ERROR(MarkFolders(spec, *files.mutable_returned_failed()));
  if (files.has_checkpoints())
    RETURN_IF_ERROR(MarkFolders(spec, *files.mutable_checkpoints()->mutable_paths()));
  for (const std::string& pattern : files.checkpoints().paths()) {
    const std::string why = WhyCheckpointIsRemote(files.remote(), pattern);
    if (!why.empty()) return OfOption("--checkpoint", why);
  }
  if (files.returned().empty() && !scratch) ReturnAll(files);
  return paths.empty() ? absl::OkStatus() : ReadIgnoreFile(spec.cwd(), files);
}

std::string WhyCheckpointIsRemote(const v1::Remotes& remotes, const std::string& pattern) {
  for (const RemoteFolder& folder : remotes.folders()) {
    if (RemoteFolderOfPattern(remotes, pattern) != &folder &&
        !PatternCovers(pattern, folder.path()))
      continue;
    return absl::StrCat(PathText(pattern), " overlaps the remote folder ", PathText(folder.path()),
                        ", but a bucket cannot hold a checkpoint; name a path outside that folder");
  }
  return "";
}

absl::StatusOr<std::vector<std::string>> TakeCommonPaths(v1::Spec& spec) {
  std::vector<std::string> common;
  if (!spec.files().scratch()) return common;
  Recipe recipe = RecipeOf(spec);
  for (std::string& path : std::exchange(*spec.mutable_files()->mutable_sent(), {})) {
    if (absl::Status fits = CheckPath("--send", path, spec); !fits.ok()) return fits;
    HasPlaceholder(path, recipe) ? spec.mutable_files()->add_sent(path) : common.push_back(path);
  }
  for (const std::string& pattern : spec.files().returned()) {
    if (absl::Status fits = CheckPath("--return", pattern, spec); !fits.ok()) return fits;
  }
  for (const std::string& pattern : spec.files().returned_failed()) {
    if (absl::Status fits = CheckPath("--return-failed", pattern, spec); !fits.ok()) return fits;
  }
  for (const std::string& pattern : spec.files().checkpoints().paths()) {
    if (absl::Status fits = CheckPath("--checkpoint", pattern, spec); !fits.ok()) return fits;
  }
  const std::vector<std::string> words = WordsOfCommand(spec);
  const std::string program = words.empty() ? "" : ProgramToSend(words[0], spec);
  if (!program.empty() && !HasPlaceholder(program, recipe) &&
      (!spec.shell() || IsHere(spec, program))) {
    if (absl::Status runs = CheckSentProgram(spec, program); !runs.ok() && !spec.shell())
      return runs;
    common.push_back(program);
  }
  return common;
}

std::string ProgramToSend(const std::string& word, const v1::Spec& spec) {
  if (IsInSoftware(spec.software().folder(), spec.cwd(), word)) return "";
  return word.find('/') != std::string::npos && !word.starts_with('/') ? word : "";
}

absl::Status CheckSentProgram(const v1::Spec& spec, const std::string& program) {
  struct stat status = {};
  if (stat(JoinPath(spec.cwd(), program).c_str(), &status) != 0 ||
      (status.st_mode & S_IXUSR) != 0) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("cannot run ", PathText(program), ": it is not executable; use chmod +x"));
}

absl::Status RefuseUrl(const char* option, const std::string& path) {
  if (!LooksLikeUrl(path)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      option,
      " takes no URL; for a bucket, write --remote out=s3://BUCKET/PREFIX --return out/FILE"));
}

void AddReturnTo(CommandSpec& app, std::string& folder, const char* by_default) {
  app.AddOption("--return-to", folder, "write the returned files to DIR")
      ->Check(NotEmpty)
      ->ValueName("DIR")
      ->Default(by_default)
      ->Group(kFileOptions);
}

}  // namespace fanmill::cli
