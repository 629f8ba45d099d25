#include "lib/client/directory_writer.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/files/paths.h"
#include "lib/software/members.h"

namespace fanmill::client {
namespace {

constexpr size_t kSearchedScriptBytesMax = 256 << 10;
constexpr size_t kLaterTermsBytes = 1024;  // The owner and the time of the submit need this room.
constexpr size_t kNamedFileBytes = 64;     // of an entry, besides its path

bool HasEndingOfCode(const std::string& path) {
  static constexpr std::string_view kEndings[] = {".sh", ".bash", ".py", ".r",  ".pl",
                                                  ".rb", ".jl",   ".js", ".awk"};
  const std::string ending = std::filesystem::path(path).extension();
  return std::ranges::count(kEndings, absl::AsciiStrToLower(ending)) > 0;
}

bool IsCodeFile(const std::string& path) {
  return HasEndingOfCode(path) || ReadStart(path, 2) == "#!";
}

// Returns the paths that the line may name as scripts, as programs or as modules of Python.
std::vector<std::string> HelpersInLine(const std::string& line) {
  const std::vector<std::string> words =
      absl::StrSplit(line, absl::ByAnyChar(" \t\r;&|<>()[]`'\",="), absl::SkipEmpty());
  std::vector<std::string> paths;
  if (words.empty() || words[0].starts_with('#')) return paths;
  const bool imports = words.size() > 1 && (words[0] == "import" || words[0] == "from");
  for (const std::string& word : words) {
    if (imports) {
      for (const std::string& name : {word, words[1] + "." + word}) {
        const std::string stem = "./" + absl::StrReplaceAll(name, {{".", "/"}});
        paths.insert(paths.end(), {stem + ".py", stem + "/__init__.py"});
      }
    } else if (HasEndingOfCode(word) || word.starts_with("./")) {
      // As in "$HERE/helper.sh", or "$(dirname $0)/helper.sh".
      const bool has_folder = word.starts_with('$') || word.starts_with('/');
      paths.push_back(word);
      if (has_folder) paths.push_back(word.substr(word.find('/') + 1));
    }
  }
  return paths;
}

}  // namespace

DirectoryWriter::DirectoryWriter(pb::Spec& spec)
    : spec_(spec), paths_(spec), lists_only_scripts_(spec.has_order() && !spec.allow_stale()) {
  if (!HasCommand(spec.handler()) || spec.files().scratch() || spec.cwd().empty()) return;
  std::optional<pb::Directory> identity = IdentifyDirectory(spec.cwd());
  if (!identity.has_value()) return;
  directory_ = &(*spec.mutable_directory() = *std::move(identity));
  directory_->set_is_incomplete(true);
  room_bytes_ = kSpecBytesMax - std::min(kSpecBytesMax, spec.ByteSizeLong() + kLaterTermsBytes);
  if (spec.group() == 0) AddWords(paths_.WordsOfCommand());
}

void DirectoryWriter::AddTask(std::string_view payload, uint64_t number) {
  is_cut_ = is_cut_ || ++tasks_ > kListedTasksMax;
  if (WantsTasks()) AddWords(paths_.WordsOfTask(payload, number));
}

void DirectoryWriter::AddScript(std::string_view script) {
  AddWords(NamedPaths::WordsOfScript(script.substr(0, kSearchedScriptBytesMax)));
}

void DirectoryWriter::RequireShared() {
  if (directory_ == nullptr) return;
  directory_->clear_files();
  directory_->add_files()->set_path(std::string(kWholeDirectory));
  is_cut_ = true;
}

void DirectoryWriter::Close() {
  if (directory_ != nullptr) directory_->set_is_incomplete(is_cut_ || lists_only_scripts_);
}

void DirectoryWriter::AddWords(const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    if (!WantsTasks() || !words_.insert(word).second) continue;
    is_cut_ = paths_.IsGlob(word) && ++globs_ > kListedGlobsMax;
    for (const std::string& path : paths_.FilesOf(word)) AddFile(path);
  }
}

void DirectoryWriter::AddFile(const std::string& path) {
  if (is_cut_ || !files_.insert(path).second) return;
  const bool is_script = IsCodeFile(JoinPath(spec_.cwd(), path));
  if (lists_only_scripts_ && !is_script) return;
  is_cut_ = directory_->files_size() == kListedFilesMax || hashed_bytes_ >= kListedBytesMax ||
            room_bytes_ < path.size() + kNamedFileBytes;
  std::optional<pb::NamedFile> file = is_cut_ ? std::nullopt : DescribeFile(spec_.cwd(), path);
  if (!file.has_value()) return;
  room_bytes_ -= path.size() + kNamedFileBytes;
  if (!file->sha256().empty()) hashed_bytes_ += file->size();
  *directory_->add_files() = *std::move(file);
  if (is_script) AddHelpersOf(path);
}

// The other files that a script names may be its outputs.
void DirectoryWriter::AddHelpersOf(const std::string& script) {
  const std::string text = ReadStart(JoinPath(spec_.cwd(), script), kSearchedScriptBytesMax);
  std::set<std::string> names;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    for (const std::string& name : HelpersInLine(std::string(line)))
      names.insert({name, JoinPath(FolderOf(script), name)});
  }
  for (const std::string& name : names) {
    for (const std::string& path : paths_.FilesOf(name)) {
      const std::string whole = JoinPath(spec_.cwd(), path);
      if (IsCodeFile(whole) || access(whole.c_str(), X_OK) == 0) AddFile(path);
    }
  }
}

}  // namespace fanmill::client
