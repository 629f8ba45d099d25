#include "lib/client/directory_writer.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <utility>

#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/files/paths.h"
#include "lib/os/variables_file.h"
#include "lib/software/members.h"

namespace fanmill::client {
namespace {

constexpr size_t kLaterTermsBytes = 1024;  // The owner and the time of the submit need this room.
constexpr size_t kSearchedScriptBytesMax = 256 << 10;
constexpr size_t kNamedFileBytes = 64;  // of an entry, besides its path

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
  // A sent script uses what it uses here, so the lookup sees the directory in any case.
  const std::string folder = fanmill::RealPath(spec.cwd());
  const auto is_foreign =
      [folder, home = fanmill::RealPath(OwnVariable("HOME"))](const std::string& script) {
        return !IsWithin(script, folder) && IsOfEachHost(script, home);
      };
  lookup_.emplace(spec, NameLookup::Options{folder, false, is_foreign});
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
  script = script.substr(0, kSearchedScriptBytesMax);
  for (const std::string& word : NamedPaths::WordsOfScript(script)) AddWord(word);
  AddUsedFiles(WordsOfFile("", script));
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
  for (const std::string& word : words) AddWord(word);
  ScriptWords all = WordsOfArguments(words);
  all.is_shell = !IsTool(spec_.handler());
  AddUsedFiles(std::move(all));
}

// A host finds these files too, and expects them in a complete list.
void DirectoryWriter::AddWord(const std::string& word) {
  if (!ListsInside() || !words_.insert(word).second) return;
  is_cut_ = paths_.IsGlob(word) && ++globs_ > kListedGlobsMax;
  for (const std::string& path : paths_.FilesOf(word)) AddFile(path);
}

// The code comes first, so data cannot displace it.
void DirectoryWriter::AddUsedFiles(ScriptWords words) {
  if (!ListsInside() && !ListsOutside()) return;
  const Names names = lookup_->OfCommand(std::move(words));
  for (const bool is_code : {true, false}) {
    for (const auto& [name, named] : names.paths) {
      if (!named.has_modules() && is_code == (named.kind == NamedPath::Kind::kCode))
        AddUsedFile(name, named);
    }
  }
  if (ListsOutside()) TakeOutsideFiles();
}

void DirectoryWriter::AddUsedFile(const std::string& name, const NamedPath& named) {
  const std::filesystem::path folder = lookup_->folder();
  const std::string path = folder / named.path;
  const bool is_program = name.ends_with(kInPath);
  if (named.is_relative ||
      (!is_program && directory_ != nullptr && IsWithin(path, folder.native()))) {
    const std::string word = std::filesystem::path(path).lexically_relative(folder);
    // The command's own globs need room, and each host has its own environment.
    if (named.kind == NamedPath::Kind::kGlob) {
      if (globs_ < kListedGlobsMax / 2) AddWord(word);
    } else if (!HasWildcard(word) &&
               (named.kind != NamedPath::Kind::kCode || EnvironmentOf(path).empty())) {
      AddWord(word);
    }
  } else if (ListsOutside() && named.kind != NamedPath::Kind::kGlob) {
    outside_->AddFile(is_program ? ProgramPath(path) : path);
  } else if (ListsOutside() && outside_globs_.size() < kListedGlobsMax &&
             outside_globs_.insert(path).second) {
    for (const std::string& match : MatchesOfGlob(path)) outside_->AddFile(match);
  }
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
  if (lists_only_scripts_ && !IsCodeFile(JoinPath(spec_.cwd(), path))) return;
  is_cut_ = listed_ == kListedFilesMax || hashed_bytes_ >= kListedBytesMax ||
            room_bytes_ < path.size() + kNamedFileBytes;
  std::optional<pb::NamedFile> file = is_cut_ ? std::nullopt : DescribeFile(spec_.cwd(), path);
  if (!file.has_value()) return;
  ++listed_;
  room_bytes_ -= path.size() + kNamedFileBytes;
  hashed_bytes_ += WhollyHashedBytes(*file);
  *directory_->add_files() = *std::move(file);
}

}  // namespace fanmill::client
