// The files of an interrupted `fanmill run`, whatever they say: each is refused, or read; and what
// was read can be written and read again. An input is the number of the file, then its text.
#include <filesystem>

#include "cli/local/failed_tasks.h"
#include "cli/local/run_facts.h"
#include "cli/local/run_progress.h"
#include "lib/core/check.h"
#include "tests/fuzz/target.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fuzz {
namespace {

enum File : char { kFacts, kProgress, kFailed, kFiles };

bool HoldFacts(const TempDir& folder) {
  const absl::StatusOr<cli::RunFacts> facts = cli::RunFacts::Read(folder / "");
  if (!facts.ok()) return false;
  FANMILL_CHECK(facts->Write(folder / "").ok());
  const std::string written = ReadFile(folder / cli::kRunFactsFile);
  const absl::StatusOr<cli::RunFacts> again = cli::RunFacts::Read(folder / "");
  FANMILL_CHECK(again.ok() && again->Write(folder / "").ok(), "what was written can be read");
  FANMILL_CHECK(ReadFile(folder / cli::kRunFactsFile) == written, "and says the same");
  return true;
}

// A file that is damaged is as if nothing had been printed.
bool HoldProgress(const TempDir& folder) {
  const std::string path = folder / "progress";
  cli::RunProgress last;
  {
    absl::StatusOr<cli::ProgressFile> file = cli::ProgressFile::Open(path, false);
    if (!file.ok()) return false;
    last = file->last();
    FANMILL_CHECK(file->Write(last).ok());
  }
  const absl::StatusOr<cli::ProgressFile> again = cli::ProgressFile::Open(path, false);
  FANMILL_CHECK(again.ok() && again->last() == last, "what was written can be read");
  return last != cli::RunProgress();
}

bool HoldFailed(const TempDir& folder) {
  const auto tasks = cli::FailedTasksFile::Read(folder / "failed");
  return tasks.ok() && !tasks->empty();
}

}  // namespace

std::vector<std::string> Samples() {
  const TempDir folder;
  cli::RunFacts facts;
  facts.words = {"run", "-a", "list", "gzip", "{}"};
  facts.directory = "/home/me";
  facts.token = {1, 2};
  facts.names = {"file", "size"};
  facts.env = {"A=1"};
  facts.file = cli::FileFacts{10, 20};
  FANMILL_CHECK(facts.Write(folder / "").ok());
  {
    absl::StatusOr<cli::ProgressFile> progress =
        cli::ProgressFile::Open(folder / "progress", false);
    FANMILL_CHECK(progress.ok() && progress->Write({.batch = 1, .ok = 3, .tasks = 4}).ok());
    absl::StatusOr<cli::FailedTasksFile> failed = cli::FailedTasksFile::Open(folder / "failed");
    FANMILL_CHECK(failed.ok() && failed->Add(2, "a\nb").ok() && failed->Flush(false).ok());
  }
  return {std::string(1, kFacts) + ReadFile(folder / cli::kRunFactsFile),
          std::string(1, kProgress) + ReadFile(folder / "progress"),
          std::string(1, kFailed) + ReadFile(folder / "failed")};
}

bool Holds(std::string_view input) {
  if (input.empty()) return false;
  static const TempDir folder;
  for (const auto& old : std::filesystem::directory_iterator(folder / "")) {
    std::filesystem::remove_all(old);
  }
  const std::string text(input.substr(1));
  switch (static_cast<unsigned char>(input[0]) % kFiles) {
    case kFacts:
      WriteFile(folder / cli::kRunFactsFile, text);
      return HoldFacts(folder);
    case kProgress:
      WriteFile(folder / "progress", text);
      return HoldProgress(folder);
    default:
      WriteFile(folder / "failed", text);
      return HoldFailed(folder);
  }
}

}  // namespace fanmill::fuzz
