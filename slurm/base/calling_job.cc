#include "slurm/base/calling_job.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "lib/os/file.h"
#include "lib/os/variables_file.h"

namespace fanmill::slurm {
namespace {

// Returns false outside a job.
bool AppendToMark(const char* suffix, const std::string& line) {
  const std::string marks = OwnVariable("FANMILL_JOB_MARKS");
  if (marks.empty()) return false;
  const FileDescriptor file(
      open((marks + suffix).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  return WriteAll(file.get(), line);
}

// Returns true for --test-only and --usage, unless they follow a file, which may be a job's script.
bool OnlyAsks(const Words& words) {
  std::error_code ignored;
  for (const std::string& word : words) {
    if (word == "--test-only" || word == "--usage") return true;
    if (std::filesystem::is_regular_file(word, ignored)) break;
  }
  return false;
}

}  // namespace

std::string ScriptOfJobFor(const CommandRow& command, const Words& words) {
  const std::filesystem::path srun = OwnVariable("FANMILL_SLURM_SRUN");
  const std::string_view name = command.name;
  if (srun.empty() || name == "srun") return srun;
  const bool requeues = name == "scontrol" && !words.empty() && words[0] == "requeue";
  return requeues ? srun.parent_path() / "../job.as-slurm/scontrol" : "";
}

bool Acts(const CommandRow& command, const Words& words) {
  const std::string_view name = command.name;
  if (OnlyAsks(words)) return false;
  if (name != "scontrol") return name == "sbatch" || name == "scancel" || name == "salloc";
  const auto verb = std::ranges::find_if(words, [](auto& word) { return !word.starts_with('-'); });
  if (verb == words.end()) return false;
  const auto starts = [&verb](const char* query) {
    return absl::StartsWithIgnoreCase(*verb, query);
  };
  return std::ranges::none_of(std::array{"sho", "list", "pidinfo", "ping", "version", "write"},
                              starts);
}

void FailCallingJob(const std::string& error_line) { AppendToMark(".refused", error_line); }

absl::Status SignalCallingJob(const Options& options) {
  const std::string typed = options.Last("signal").value_or("");
  const uint32_t signal = SignalOf(typed);
  if (signal == 0 || signal == SIGKILL)
    return InvalidValue("signal", typed, "a signal such as USR1; omit the option to cancel a job");
  const std::string element =
      OwnVariable("SLURM_ARRAY_JOB_ID") + "_" + OwnVariable("SLURM_ARRAY_TASK_ID");
  const bool is_own = options.operands() == Words{OwnVariable("SLURM_JOB_ID")} ||
                      options.operands() == Words{element};
  const int reaches_steps = options.Has("batch") ? 0 : 1;
  const int reaches_script = options.Has("batch") || options.Has("full") ? 1 : 0;
  if (is_own &&
      AppendToMark(".signal", absl::StrCat(signal, " ", reaches_steps, " ", reaches_script, "\n")))
    return absl::OkStatus();
  return Refusal(
      "--signal works only inside a job, and for its own id; sbatch --signal warns a job of its "
      "time limit");
}

}  // namespace fanmill::slurm
