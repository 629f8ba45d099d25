#include "fleet/jobs/job_plan.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "fleet/hosts/program_folder.h"
#include "fleet/record/record_file.h"
#include "lib/core/duration_text.h"
#include "lib/os/file.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kUnpackTimeMax = Seconds(600);

absl::Status CannotWrite(const std::string& path, const std::string& why) {
  return absl::UnavailableError(absl::StrCat("cannot write ", path, ": ", why));
}

// A cleaner of old files may have deleted files of the folder, and a power cut may have cut them.
bool HasAllFiles(const std::string& folder, const ProgramFolder& program) {
  const auto is_whole = [&folder](const auto& file) {
    std::error_code error;
    return std::filesystem::file_size(absl::StrCat(folder, "/", file.first), error) == file.second;
  };
  return access((folder + "/start").c_str(), X_OK) == 0 &&
         std::ranges::all_of(program.sizes, is_whole);
}

// The folder is named by its content, and appears as a whole: other clusters may use it too.
absl::StatusOr<std::string> UnpackWorker(const std::string& shared, const std::string& executable) {
  const absl::StatusOr<ProgramFolder> program = PackWorker(executable);
  if (!program.ok()) return program.status();
  const std::string folder = absl::StrCat(shared, "/", program->name);
  const std::string start = folder + "/start";
  if (HasAllFiles(folder, *program)) return start;
  const std::string fresh = absl::StrCat(folder, ".", getpid());
  if (absl::Status made = MakeSharedDirectory(fresh); !made.ok()) return made;
  const auto tar =
      RunProgram({.argv = {"tar", "-xmf", program->archive}, .directory = fresh}, kUnpackTimeMax);
  const bool is_whole = tar.ok() && tar->code == 0;
  std::error_code ignored;
  if (is_whole && !HasAllFiles(folder, *program)) std::filesystem::remove_all(folder, ignored);
  const int error = is_whole && rename(fresh.c_str(), folder.c_str()) != 0 ? errno : 0;
  std::filesystem::remove_all(fresh, ignored);
  if (HasAllFiles(folder, *program)) return start;
  if (!tar.ok()) return tar.status();
  if (!is_whole)
    return CannotWrite(folder, "tar failed: " + tar->errors.substr(0, tar->errors.find('\n')));
  if (error != 0) return CannotWrite(folder, ErrorText(error));
  return absl::UnavailableError(
      absl::StrCat("cannot run ", start, "; is its file system mounted with noexec?"));
}

std::string Unescaped(const std::string& text) {
  std::string plain;
  return absl::CUnescape(text, &plain) ? plain : text;
}

}  // namespace

std::string JobPlan::Text() const {
  std::string text = absl::StrCat("cluster ", cluster, "\nshared ", shared, "\ntime ",
                                  FormatDuration(job_time), "\nidle ", FormatDuration(idle_time),
                                  "\nworkers ", workers_max, "\nslots ", slots, "\n");
  for (const std::string& option : options) {
    absl::StrAppend(&text, kind.IsSlurm() ? "sbatch " : "option ", option, "\n");
  }
  const auto add = [&text](const char* name, const std::string& value) {
    if (!value.empty()) absl::StrAppend(&text, name, " ", absl::Utf8SafeCEscape(value), "\n");
  };
  for (const std::string& variable : variables) add("variable", variable);
  for (const auto& [name, value] : place) add("place", absl::StrCat(name, "=", value));
  if (kind.name != "slurm") add(kind.is_slurm_copy ? "slurm_copy" : "scheduler", kind.name);
  add("directory", directory);
  worker.WriteLines("worker", add);
  return text;
}

JobPlan JobPlan::Parse(const std::string& text) {
  using Pair = std::pair<std::string, std::string>;
  JobPlan plan;
  const std::vector<std::string> lines = absl::StrSplit(text, '\n');
  for (const std::string& line : lines) {
    const Pair words = absl::StrSplit(line, absl::MaxSplits(' ', 1));
    const auto& [name, value] = words;
    if (name == "cluster") plan.cluster = value;
    if (name == "shared") plan.shared = value;
    if (name == "time") plan.job_time = ParseDuration(value).value_or(plan.job_time);
    if (name == "idle") plan.idle_time = ParseDuration(value).value_or(plan.idle_time);
    if (name == "workers") (void)absl::SimpleAtoi(value, &plan.workers_max);
    if (name == "slots") (void)absl::SimpleAtoi(value, &plan.slots);
    if (name == "scheduler") plan.kind = {Unescaped(value)};
    if (name == "slurm_copy") plan.kind = {Unescaped(value), true};
    if (name == "place")
      plan.place.insert(Pair(absl::StrSplit(Unescaped(value), absl::MaxSplits('=', 1))));
    if (name == "sbatch" || name == "option") plan.options.push_back(value);
    if (name == "variable") plan.variables.push_back(Unescaped(value));
    if (name == "directory") plan.directory = Unescaped(value);
    plan.worker.ReadLine("worker", name, Unescaped(value));
  }
  return plan;
}

std::optional<JobPlan> RecordedJobs(const std::string& state) {
  for (const char* file : {"/slurm", "/scheduler"}) {
    const std::string text = MigratedText(state + file, "worker");
    if (text.empty()) continue;
    JobPlan plan = JobPlan::Parse(text);
    std::error_code ignored;
    plan.script_file = std::filesystem::absolute(plan.FileIn(state, kScriptEnding), ignored);
    return plan;
  }
  return std::nullopt;
}

JobReport ReportIn(const std::string& state, const JobPlan& plan) {
  return JobReport::Parse(RecordText(plan.FileIn(state, kReportEnding)));
}

absl::Status WriteExecutable(const std::string& path, const std::string& text) {
  if (access(path.c_str(), X_OK) == 0 && RecordText(path) == text) return absl::OkStatus();
  const std::string fresh = path + ".next";
  if (absl::Status written = ReplaceFile(fresh, text, false); !written.ok()) return written;
  if (chmod(fresh.c_str(), S_IRWXU) == 0 && rename(fresh.c_str(), path.c_str()) == 0)
    return absl::OkStatus();
  return CannotWrite(path, ErrorText(errno));
}

absl::Status MakeSharedDirectory(const std::string& path) {
  return MakeOwnDirectory(path, MadeFor::kAnything, {"shared directory", "--shared DIR"});
}

absl::StatusOr<std::string> PrepareNodes(const JobPlan& plan, const std::string& key_file,
                                         const std::string& worker_executable) {
  if (absl::Status own = MakeSharedDirectory(plan.shared); !own.ok()) return own;
  if (absl::Status own = MakeSharedDirectory(plan.JobFolder()); !own.ok()) return own;
  const std::string key = RecordText(key_file);
  if (key.empty()) {
    return absl::UnavailableError(absl::StrCat("cannot read the cluster's key file ", key_file));
  }
  if (absl::Status written = ReplaceFile(plan.KeyFile(), key, false); !written.ok()) return written;
  return UnpackWorker(plan.shared, worker_executable);
}

void CloseJobFolder(const JobPlan& plan, const std::string& log_folder) {
  namespace fs = std::filesystem;
  std::error_code error;
  for (fs::directory_iterator file(plan.JobFolder(), error); !error && file != fs::end(file);
       file.increment(error)) {
    if (file->path().extension() != ".log") continue;
    const std::string kept = absl::StrCat(log_folder, "/job-", file->path().filename().string());
    std::error_code moved;
    fs::rename(file->path(), kept, moved);
    if (moved) fs::copy_file(file->path(), kept, fs::copy_options::overwrite_existing, moved);
  }
  fs::remove_all(plan.JobFolder(), error);
}

}  // namespace fanmill::fleet
