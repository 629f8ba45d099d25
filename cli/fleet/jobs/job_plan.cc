#include "cli/fleet/jobs/job_plan.h"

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
#include "cli/fleet/hosts/program_folder.h"
#include "cli/fleet/jobs/demand.h"
#include "cli/fleet/jobs/slurm_options.h"
#include "cli/fleet/record/record_file.h"
#include "lib/command/shell_quote.h"
#include "lib/core/duration_text.h"
#include "lib/core/limits.h"
#include "lib/os/file.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"

namespace fanmill::fleet {
namespace {

constexpr uint64_t kWorkerMemoryMib = 256;  // for the worker itself and its spool
constexpr Duration kUnpackTimeMax = 10 * kMinute;
constexpr char kControllerTimeout[] = "10m";
constexpr char kDrainTimeout[] = "10s";  // Slurm waits 30 s between SIGTERM and SIGKILL

absl::Status CannotWrite(const std::string& path, const std::string& why) {
  return absl::UnavailableError(absl::StrCat("cannot write ", path, ": ", why));
}

// A cleaner of old files may have deleted some or all files of the folder.
bool HasAllFiles(const std::string& folder, const ProgramFolder& program) {
  const auto has_content = [&folder](const std::string& name) {
    std::error_code error;
    return std::filesystem::file_size(absl::StrCat(folder, "/", name), error) > 0 && !error;
  };
  return access((folder + "/start").c_str(), X_OK) == 0 &&
         std::ranges::all_of(program.files, has_content);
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

// Returns the CPUs that Fanmill requests for a job, or 0 if it leaves them to the user or to Slurm.
uint32_t CpusToRequest(const JobPlan& plan, const SbatchChoices& choices, const JobShape& shape,
                       uint32_t tasks) {
  const bool has_gpus = shape.gpus > 0 || choices.has_gpus;
  if (choices.has_cpus_per_gpu && has_gpus) return 0;
  if (shape.IsPlain()) return plan.slots;
  return choices.has_cpus ? 0 : shape.cpus * tasks;
}

std::vector<std::string> SbatchOptionsOf(const JobPlan& plan, const SbatchChoices& choices,
                                         const JobShape& shape, uint32_t tasks) {
  std::vector<std::string> options;
  if (const uint32_t cpus = CpusToRequest(plan, choices, shape, tasks); cpus > 0) {
    options.push_back(absl::StrCat("--cpus-per-task=", cpus));
  }
  if (shape.memory_bytes > 0 && !choices.has_memory) {
    const uint64_t mib = (shape.memory_bytes * tasks + (1 << 20) - 1) >> 20;
    options.push_back(absl::StrCat("--mem=", mib + kWorkerMemoryMib, "M"));
  }
  if (shape.gpus > 0 && !choices.has_gpus) {
    options.push_back(absl::StrCat("--gpus-per-node=", shape.gpus * tasks));
  }
  options.insert(options.end(), plan.options.begin(), plan.options.end());
  if (!shape.IsPlain()) options.push_back("--comment=" + shape.Comment(choices.comment));
  return options;
}

}  // namespace

std::string JobPlan::Text() const {
  std::string text = absl::StrCat("cluster ", cluster, "\nshared ", shared, "\ntime ",
                                  FormatDuration(job_time), "\nidle ", FormatDuration(idle_time),
                                  "\nworkers ", workers_max, "\nslots ", slots, "\n");
  for (const std::string& option : options) absl::StrAppend(&text, "sbatch ", option, "\n");
  const auto add = [&text](const char* name, const std::string& value) {
    if (!value.empty()) absl::StrAppend(&text, name, " ", absl::Utf8SafeCEscape(value), "\n");
  };
  for (const std::string& variable : variables) add("variable", variable);
  add("directory", directory);
  worker.WriteLines("worker", add);
  return text;
}

JobPlan JobPlan::Parse(const std::string& text) {
  JobPlan plan;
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
    plan.worker.ReadLine("worker", name, Unescaped(value));
  }
  return plan;
}

Slurm SlurmOf(const JobPlan& plan) {
  return {plan.JobName(), plan.variables, {plan.directory, plan.shared}};
}

uint32_t TasksPerJob(const JobPlan& plan, const JobShape& shape) {
  const uint32_t slots =
      plan.slots > 0 ? plan.slots : SbatchChoicesIn(plan.options, plan.variables).cpus;
  return std::max(std::min(slots, kSlotsPerWorkerMax) / shape.cpus, 1u);
}

// The worker takes the place of the shell, so that it receives Slurm's SIGTERM.
SlurmJobs JobsOf(const JobPlan& plan, const std::string& controller, const std::string& program,
                 const JobShape& shape, uint32_t tasks) {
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
                                     "--time-limit",
                                     FormatDuration(plan.job_time),
                                     "--key",
                                     plan.KeyFile()};
  const SbatchChoices choices = SbatchChoicesIn(plan.options, plan.variables);
  // Slurm may give a job more processors than it requested, such as whole cores.
  const uint32_t cpus = CpusToRequest(plan, choices, shape, tasks);
  const std::string slots =
      plan.slots > 0 ? absl::StrCat(cpus > 0 ? cpus : plan.slots) : "\"$SLURM_CPUS_ON_NODE\"";
  SlurmJobs jobs;
  // The setup uses up time too, and Slurm sets the end of the job only from version 23.02 on.
  jobs.script = absl::StrCat(
      "#!/bin/sh\njob=${SLURM_ARRAY_JOB_ID:+${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID}\n"
      "export SLURM_JOB_END_TIME=\"${SLURM_JOB_END_TIME:-$(($(date +%s) + ",
      plan.job_time / Seconds(1), "))}\"\nexec ", ShellQuote(WithSettings(worker, plan.worker)),
      " --slots ", slots, " --name \"", WorkerNameOf("${job:-$SLURM_JOB_ID}"), "\"\n");
  jobs.log_folder = plan.JobFolder();
  jobs.options = SbatchOptionsOf(plan, choices, shape, tasks);
  // Slurm counts in minutes.
  jobs.options.push_back(absl::StrCat("--time=", (plan.job_time + kMinute - Micros(1)) / kMinute));
  return jobs;
}

absl::Status MakeSharedDirectory(const std::string& path) {
  return MakeOwnDirectory(path, MadeFor::kAnything, "shared");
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
