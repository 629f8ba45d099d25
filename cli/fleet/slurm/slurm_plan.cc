#include "cli/fleet/slurm/slurm_plan.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/fleet/hosts/program_folder.h"
#include "cli/fleet/record/record_file.h"
#include "cli/fleet/slurm/allocation.h"
#include "lib/command/shell_quote.h"
#include "lib/core/duration_text.h"
#include "lib/os/file.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

// A worker takes no new tasks in the last minutes of its job.
constexpr Duration kLastMinutes = 2 * kMinute;
constexpr char kControllerTimeout[] = "10m";
constexpr char kDrainTimeout[] = "10s";  // Slurm waits 30 s between SIGTERM and SIGKILL

absl::Status CannotWrite(const std::string& path, const std::string& why) {
  return absl::UnavailableError(absl::StrCat("cannot write ", path, ": ", why));
}

// A cleaner of old files may have deleted some or all files of the folder.
bool HasAllFiles(const std::string& folder, const ProgramFolder& program) {
  const std::string test = absl::StrCat(
      "cd ", ShellQuote(folder), " 2>/dev/null && test -x start && for f in $(tar -tf ",
      ShellQuote(program.archive), "); do test -s \"$f\" || exit; done");
  return std::system(test.c_str()) == 0;
}

// The folder is named by its content, and appears as a whole: other clusters may use it too.
absl::StatusOr<std::string> UnpackWorker(const std::string& shared, const std::string& executable) {
  const absl::StatusOr<ProgramFolder> program = PackWorker(executable);
  if (!program.ok()) return program.status();
  const std::string folder = absl::StrCat(shared, "/", program->name);
  const std::string start = folder + "/start";
  if (HasAllFiles(folder, *program)) return start;
  const std::string fresh = absl::StrCat(folder, ".", getpid());
  if (absl::Status made = MakeOwnDirectory(fresh); !made.ok()) return made;
  const std::string unpack =
      absl::StrCat("cd ", ShellQuote(fresh), " && tar -xmf ", ShellQuote(program->archive));
  const bool is_whole = std::system(unpack.c_str()) == 0;
  std::error_code ignored;
  if (is_whole && !HasAllFiles(folder, *program)) std::filesystem::remove_all(folder, ignored);
  const int error = is_whole && rename(fresh.c_str(), folder.c_str()) != 0 ? errno : 0;
  std::filesystem::remove_all(fresh, ignored);
  if (HasAllFiles(folder, *program)) return start;
  if (!is_whole) return CannotWrite(folder, "tar failed; is the disk full?");
  if (error != 0) return CannotWrite(folder, ErrorText(error));
  return absl::UnavailableError(
      absl::StrCat("cannot run ", start, "; is its file system mounted with noexec?"));
}

std::string Unescaped(const std::string& text) {
  std::string plain;
  return absl::CUnescape(text, &plain) ? plain : text;
}

}  // namespace

std::string SlurmPlan::Text() const {
  std::string text = absl::StrCat("cluster ", cluster, "\nshared ", shared, "\ntime ",
                                  FormatDuration(job_time), "\nidle ", FormatDuration(idle_time),
                                  "\nworkers ", workers_max, "\nslots ", slots, "\n");
  for (const std::string& option : options) absl::StrAppend(&text, "sbatch ", option, "\n");
  const auto add = [&text](const char* name, const std::string& value) {
    if (!value.empty()) absl::StrAppend(&text, name, " ", absl::Utf8SafeCEscape(value), "\n");
  };
  for (const std::string& variable : variables) add("variable", variable);
  add("directory", directory);
  add("setup", worker.setup);
  for (const std::string& option : worker.options) add("worker", option);
  return text;
}

SlurmPlan SlurmPlan::Parse(const std::string& text) {
  SlurmPlan plan;
  const std::vector<std::string> lines = absl::StrSplit(text, '\n');
  for (const std::string& line : lines) {
    const std::pair<std::string, std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 1));
    const auto& [name, value] = words;
    if (name == "cluster") plan.cluster = value;
    if (name == "shared") plan.shared = value;
    if (name == "time") plan.job_time = ParseDuration(value).value_or(plan.job_time);
    if (name == "idle") plan.idle_time = ParseDuration(value).value_or(plan.idle_time);
    if (name == "workers") (void)absl::SimpleAtoi(value, &plan.workers_max);
    if (name == "slots") (void)absl::SimpleAtoi(value, &plan.slots);
    if (name == "sbatch") plan.options.push_back(value);
    if (name == "variable") plan.variables.push_back(Unescaped(value));
    if (name == "directory") plan.directory = Unescaped(value);
    if (name == "setup") plan.worker.setup = Unescaped(value);
    if (name == "worker") plan.worker.options.push_back(Unescaped(value));
  }
  return plan;
}

Slurm SlurmOf(const SlurmPlan& plan) {
  return {plan.JobName(), plan.variables, {plan.directory, plan.shared}};
}

// The worker takes the place of the shell, so that it receives Slurm's SIGTERM.
SlurmJobs JobsOf(const SlurmPlan& plan, const std::string& controller, const std::string& program) {
  std::vector<std::string> worker = {program,
                                     "--controller",
                                     controller,
                                     "--idle-timeout",
                                     FormatDuration(plan.idle_time),
                                     "--controller-timeout",
                                     kControllerTimeout,
                                     "--drain-timeout",
                                     kDrainTimeout,
                                     "--lifetime",
                                     FormatDuration(plan.job_time - kLastMinutes),
                                     "--key",
                                     plan.KeyFile()};
  // Slurm may give a job more processors than it requested, such as whole cores.
  const std::string slots = plan.slots > 0 ? absl::StrCat(plan.slots) : "\"$SLURM_CPUS_ON_NODE\"";
  SlurmJobs jobs;
  jobs.script = absl::StrCat(
      "#!/bin/sh\njob=${SLURM_ARRAY_JOB_ID:+${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID}\nexec ",
      ShellQuote(WithSettings(worker, plan.worker)), " --slots ", slots, " --name \"",
      WorkerNameOf("${job:-$SLURM_JOB_ID}"), "\"\n");
  jobs.log_folder = plan.JobFolder();
  if (plan.slots > 0) jobs.options.push_back(absl::StrCat("--cpus-per-task=", plan.slots));
  jobs.options.insert(jobs.options.end(), plan.options.begin(), plan.options.end());
  // Slurm counts in minutes.
  jobs.options.push_back(absl::StrCat("--time=", (plan.job_time + kMinute - Micros(1)) / kMinute));
  return jobs;
}

absl::StatusOr<std::string> PrepareNodes(const SlurmPlan& plan, const std::string& key_file,
                                         const std::string& worker_executable) {
  if (absl::Status own = MakeOwnDirectory(plan.shared); !own.ok()) return own;
  if (absl::Status own = MakeOwnDirectory(plan.JobFolder()); !own.ok()) return own;
  const std::string key = RecordText(key_file);
  if (key.empty()) {
    return absl::UnavailableError(absl::StrCat("cannot read the cluster's key file ", key_file));
  }
  if (absl::Status written = ReplaceFile(plan.KeyFile(), key, false); !written.ok()) return written;
  return UnpackWorker(plan.shared, worker_executable);
}

void CloseJobFolder(const SlurmPlan& plan, const std::string& log_folder) {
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
