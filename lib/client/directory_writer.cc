#include "lib/client/directory_writer.h"

#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/client/script_helpers.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/files/paths.h"
#include "lib/software/members.h"

namespace fanmill::client {
namespace {

constexpr size_t kLaterTermsBytes = 1024;  // The owner and the time of the submit need this room.
constexpr size_t kNamedFileBytes = 64;     // of an entry, besides its path

}  // namespace

DirectoryWriter::DirectoryWriter(pb::Spec& spec)
    : spec_(spec), paths_(spec), lists_only_scripts_(spec.has_order() && !spec.allow_stale()) {
  if (!HasCommand(spec.handler()) || spec.cwd().empty()) return;
  identity_ = IdentifyDirectory(spec.cwd());
  if (!identity_.has_value()) return;
  spec.clear_directory();
  if (!spec.files().scratch()) {
    directory_ = &(*spec.mutable_directory() = *identity_);
    directory_->set_is_incomplete(true);
  }
  if (spec.inherits()) outside_.emplace(spec);
  room_bytes_ = kSpecBytesMax - std::min(kSpecBytesMax, spec.ByteSizeLong() + kLaterTermsBytes);
  if (spec.group() == 0) AddWords(paths_.WordsOfCommand());
}

bool DirectoryWriter::WantsTasks() const {
  return ListsInside() || (outside_.has_value() && tasks_ <= kListedTasksMax);
}

void DirectoryWriter::AddTask(std::string_view payload, uint64_t number) {
  if (++tasks_ > kListedTasksMax) is_cut_ = true;
  if (WantsTasks()) AddWords(paths_.WordsOfTask(payload, number));
}

void DirectoryWriter::AddScript(std::string_view script) {
  AddWords(NamedPaths::WordsOfScript(script.substr(0, kSearchedScriptBytesMax)));
}

void DirectoryWriter::AddOutsideFiles(const std::vector<std::string>& paths) {
  if (!outside_.has_value()) return;
  for (const std::string& path : paths) outside_->AddFile(path);
  TakeOutsideFiles();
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
    if (!ListsInside() || !words_.insert(word).second) continue;
    is_cut_ = paths_.IsGlob(word) && ++globs_ > kListedGlobsMax;
    for (const std::string& path : paths_.FilesOf(word)) AddFile(path);
  }
  // The driver of a stage knows its outside files better.
  if (!outside_.has_value() || spec_.group() != 0) return;
  for (const std::string& word : words) outside_->AddWord(word);
  TakeOutsideFiles();
}

// Only such a file gives a Directory to a batch with private folders.
void DirectoryWriter::TakeOutsideFiles() {
  for (pb::NamedFile& file : outside_->Take()) {
    const size_t bytes = file.path().size() + kNamedFileBytes;
    if (room_bytes_ < bytes || (lists_only_scripts_ && !IsCodeFile(file.path()))) continue;
    room_bytes_ -= bytes;
    if (!spec_.has_directory()) *spec_.mutable_directory() = *identity_;
    *spec_.mutable_directory()->add_files() = std::move(file);
  }
}

void DirectoryWriter::AddFile(const std::string& path) {
  if (is_cut_ || !files_.insert(path).second) return;
  const bool is_script = IsCodeFile(JoinPath(spec_.cwd(), path));
  if (lists_only_scripts_ && !is_script) return;
  is_cut_ = listed_ == kListedFilesMax || hashed_bytes_ >= kListedBytesMax ||
            room_bytes_ < path.size() + kNamedFileBytes;
  std::optional<pb::NamedFile> file = is_cut_ ? std::nullopt : DescribeFile(spec_.cwd(), path);
  if (!file.has_value()) return;
  ++listed_;
  room_bytes_ -= path.size() + kNamedFileBytes;
  if (!file->sha256().empty()) hashed_bytes_ += file->size();
  *directory_->add_files() = *std::move(file);
  if (is_script) AddHelpersOf(path);
}

// The other files that a script names may be its outputs.
void DirectoryWriter::AddHelpersOf(const std::string& script) {
  const std::string text = ReadStart(JoinPath(spec_.cwd(), script), kSearchedScriptBytesMax);
  std::set<std::string> names;
  for (const std::string& name : HelpersIn(text))
    names.insert({name, JoinPath(FolderOf(script), name)});
  for (const std::string& name : names) {
    for (const std::string& path : paths_.FilesOf(name)) {
      const std::string whole = JoinPath(spec_.cwd(), path);
      if (IsCodeFile(whole) || access(whole.c_str(), X_OK) == 0) AddFile(path);
    }
  }
}

}  // namespace fanmill::client
