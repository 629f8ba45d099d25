#include "batch/output/result_directory.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "batch/output/task_json.h"
#include "lib/core/printable.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill::cli {
namespace {

constexpr uint64_t kTasksPerFolder = 1000;
constexpr size_t kDirectoryBytesShown = 300;

std::string FolderOf(uint64_t number) { return absl::StrFormat("%03d", number / kTasksPerFolder); }

// Of a line of the index, which JsonHead begins; 0: it has none.
uint64_t NumberIn(std::string_view line) {
  uint64_t number = 0;
  constexpr std::string_view kBegin = "{\"task\":";
  if (!line.starts_with(kBegin)) return 0;
  line.remove_prefix(kBegin.size());
  return absl::SimpleAtoi(std::string(line.substr(0, line.find(','))), &number) ? number : 0;
}

absl::Status Refused(const std::string& path, const char* why) {
  return absl::InvalidArgumentError(
      absl::StrCat("--results ", Printable(path, kDirectoryBytesShown), ": ", why));
}

// For GNU parallel, these are a file of that format, and a directory for each value.
bool IsNoDirectoryElsewhere(const std::string& path) {
  const size_t brace = path.find('{');
  return path.ends_with(".csv") || path.ends_with(".tsv") || path.ends_with(".json") ||
         path.ends_with(".jsonl") || (brace != path.npos && path.find('}', brace) != path.npos);
}

absl::Status MakeDirectory(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  return error ? CouldNotWrite(path, error.value()) : absl::OkStatus();
}

absl::Status MakeEmptyDirectory(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::file_status status = fs::status(path, error);
  if (fs::exists(status) && !fs::is_directory(status)) {
    return Refused(path, "it exists, but is not a directory");
  }
  if (!fs::exists(status) && IsNoDirectoryElsewhere(path)) {
    return Refused(path,
                   "Fanmill writes all outputs below one directory. For one file, use --output "
                   "jsonl > FILE. If you mean a directory of this name, create it first");
  }
  if (!fs::exists(status)) return MakeDirectory(path);
  const bool empty = fs::is_empty(path, error);
  if (error) return CouldNotWrite(path, error.value());
  if (empty) return absl::OkStatus();
  return Refused(
      path,
      "the directory is not empty, and Fanmill does not overwrite the results of another run; "
      "delete it, or choose another directory");
}

}  // namespace

absl::StatusOr<std::unique_ptr<ResultDirectory>> ResultDirectory::Open(const std::string& path,
                                                                       const TaskWords& words,
                                                                       uint32_t round) {
  const bool goes_on = round > 0;
  absl::Status made = goes_on ? MakeDirectory(path) : MakeEmptyDirectory(path);
  if (!made.ok()) return made;
  WrittenTasks written(round);
  const auto on_line = [&written](std::string_view line) {
    if (const uint64_t number = NumberIn(line); number > 0) written.AddLine(number);
  };
  const std::string name = path + kResultIndex;
  absl::StatusOr<TextFile> index =
      goes_on ? TextFile::GoOn(name, on_line) : TextFile::Create(name, TextFile::IfThere::kRefuse);
  if (!index.ok()) return index.status();
  return std::unique_ptr<ResultDirectory>(
      new ResultDirectory(path, words, goes_on, *std::move(index), std::move(written)));
}

ResultDirectory::~ResultDirectory() {
  if (unused_) unlink((path_ + kResultIndex).c_str());
}

absl::Status ResultDirectory::Flush(bool synced) {
  unused_ = false;
  return synced ? index_.Sync(true) : index_.Flush();
}

absl::Status ResultDirectory::Take(const client::Result& result, const std::string* payload) {
  const TimedWait wait(&ThreadWaits::disk);
  unused_ = false;
  if (written_.Contains(words_.NumberOf(result.task))) return absl::OkStatus();
  if (out_.get() < 0 || task_ != result.task) {
    if (absl::Status opened = OpenFiles(result.task); !opened.ok()) return opened;
  }
  if (result.part) return Write(result.is_stderr, result.text);
  absl::Status written = Write(false, result.out + result.value);
  if (written.ok()) written = Write(true, result.err);
  if (!written.ok()) return written;
  out_ = FileDescriptor();
  err_ = FileDescriptor();
  std::string line =
      absl::StrCat(JsonHead(result, payload, words_), ",\"stdout\":\"", NameOf(result.task, ".out"),
                   "\",\"stderr\":\"", NameOf(result.task, ".err"), "\"");
  if (result.dropped > 0) absl::StrAppend(&line, ",\"dropped_bytes\":", result.dropped);
  return index_.Append(line + "}\n");
}

absl::Status ResultDirectory::OpenFiles(uint64_t task) {
  task_ = task;
  if (const std::string folder = FolderOf(words_.NumberOf(task)); folder != folder_) {
    const std::string path = absl::StrCat(path_, "/", folder);
    if (mkdir(path.c_str(), 0777) != 0 && errno != EEXIST) return CouldNotWrite(path, errno);
    folder_ = folder;
  }
  const int if_there = goes_on_ ? O_TRUNC : O_EXCL;
  for (const bool is_stderr : {false, true}) {
    const std::string path = absl::StrCat(path_, "/", NameOf(task, is_stderr ? ".err" : ".out"));
    FileDescriptor file(open(path.c_str(), O_WRONLY | O_CREAT | if_there | O_CLOEXEC, 0666));
    if (file.get() < 0) return CouldNotWrite(path, errno);
    (is_stderr ? err_ : out_) = std::move(file);
  }
  return absl::OkStatus();
}

absl::Status ResultDirectory::Write(bool to_stderr, std::string_view text) {
  if (WriteAll((to_stderr ? err_ : out_).get(), text)) return absl::OkStatus();
  return CouldNotWrite(absl::StrCat(path_, "/", NameOf(task_, to_stderr ? ".err" : ".out")), errno);
}

std::string ResultDirectory::NameOf(uint64_t task, const char* extension) const {
  const uint64_t number = words_.NumberOf(task);
  return absl::StrFormat("%s/%06d%s", FolderOf(number), number, extension);
}

}  // namespace fanmill::cli
