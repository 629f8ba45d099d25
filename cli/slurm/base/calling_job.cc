#include "cli/slurm/base/calling_job.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <string_view>

#include "absl/strings/match.h"
#include "lib/os/file.h"
#include "lib/os/variables_file.h"

namespace fanmill::slurm {

std::string ScriptOfJobFor(const CommandRow& command, const Words& words) {
  const std::filesystem::path srun = OwnVariable("FANMILL_SLURM_SRUN");
  const std::string_view name = command.name;
  if (srun.empty() || name == "srun") return srun;
  const bool requeues = name == "scontrol" && !words.empty() && words[0] == "requeue";
  return requeues ? srun.parent_path() / "../job.as-slurm/scontrol" : "";
}

bool Acts(const CommandRow& command, const Words& words) {
  const std::string_view name = command.name;
  if (name != "scontrol") return name == "sbatch" || name == "scancel" || name == "salloc";
  const auto verb = std::ranges::find_if(words, [](auto& word) { return !word.starts_with('-'); });
  if (verb == words.end()) return false;
  const auto starts = [&verb](const char* query) {
    return absl::StartsWithIgnoreCase(*verb, query);
  };
  return std::ranges::none_of(std::array{"sho", "list", "pidinfo", "ping", "version"}, starts);
}

void FailCallingJob(const std::string& error_line) {
  const std::string marks = OwnVariable("FANMILL_JOB_MARKS");
  if (marks.empty()) return;
  const FileDescriptor file(
      open((marks + ".refused").c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  WriteAll(file.get(), error_line);
}

}  // namespace fanmill::slurm
