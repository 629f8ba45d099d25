#include "lib/fleet/slurm.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <map>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kErrorBytesMax = 400;
constexpr int kTimedOut = 124;  // of timeout(1)
constexpr int kNotFound = 127;

using Words = std::vector<std::string>;

// A job inherits the variables of the job in which it was submitted, and would get the wrong
// processors. Others change what the commands print. SLURM_CONF names the configuration.
std::string UnsetVariables() {
  Words names = {"unset"};
  for (char** each = environ; *each != nullptr; ++each) {
    const std::string variable = *each;
    const std::string name = variable.substr(0, variable.find('='));
    const bool is_of_slurm =
        std::ranges::any_of(std::initializer_list<std::string_view>{"SLURM_", "SBATCH_", "SQUEUE_",
                                                                    "SCANCEL_", "SINFO_"},
                            [&name](std::string_view prefix) { return name.starts_with(prefix); });
    const bool is_name = std::ranges::all_of(
        name, [](unsigned char letter) { return letter == '_' || std::isalnum(letter) != 0; });
    if (is_of_slurm && is_name && name != "SLURM_CONF") names.push_back(name);
  }
  return names.size() == 1 ? ":" : absl::StrJoin(names, " ");
}

Words LinesOf(const std::string& text) {
  return absl::StrSplit(text, '\n', absl::SkipWhitespace());
}

// "sbatch: error: invalid partition specified: x" without the names of program and level.
std::string ErrorIn(const std::string& output) {
  Words lines = LinesOf(output);
  for (std::string& line : lines) {
    for (const char* prefix : {"sbatch: ", "squeue: ", "scancel: ", "sinfo: ", "error: "}) {
      if (line.starts_with(prefix)) line.erase(0, std::string_view(prefix).size());
    }
  }
  return Printable(absl::StrJoin(lines, "; "), kErrorBytesMax);
}

// Runs one of Slurm's commands and returns what it prints, warnings included.
absl::StatusOr<std::string> Run(const Words& command, const std::string& input = "") {
  const std::string line = absl::StrCat(UnsetVariables(), "; printf %s ", ShellQuote(input),
                                        " | timeout 60 ", ShellQuote(command), " 2>&1");
  FILE* const pipe = popen(line.c_str(), "re");
  if (pipe == nullptr) {
    return absl::UnavailableError(absl::StrCat("cannot run ", command[0], ": ", ErrorText(errno)));
  }
  std::string output;
  char bytes[4096];
  while (const size_t size = fread(bytes, 1, sizeof bytes, pipe)) output.append(bytes, size);
  const int status = pclose(pipe);
  const int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
  if (code == 0) return output;
  if (code == kNotFound) {
    return absl::UnavailableError(absl::StrCat(
        "cannot find Slurm's command ", command[0],
        "; run Fanmill on a login node of the Slurm cluster, or add the command to PATH"));
  }
  if (code == kTimedOut) {
    return absl::UnavailableError(
        absl::StrCat("Slurm's command ", command[0], " did not end within 60 s"));
  }
  return absl::FailedPreconditionError(absl::StrCat(command[0], " failed: ", ErrorIn(output)));
}

// With numbers instead of names, no user database is asked.
std::string OwnUser() { return absl::StrCat("--user=", geteuid()); }

}  // namespace

absl::Status Slurm::Check(const SlurmJobs& jobs) const {
  Words command = {"sbatch", "--test-only", "--nodes=1"};
  command.insert(command.end(), jobs.options.begin(), jobs.options.end());
  return Run(command, jobs.script).status();
}

// Our options stand at both ends. The last ones win over the user's. If a word among these is no
// option, sbatch takes it for the script, and reads only what is in front of it.
absl::StatusOr<std::vector<std::string>> Slurm::Submit(const SlurmJobs& jobs,
                                                       uint32_t count) const {
  const Words own = {"--parsable", "--nodes=1", "--job-name=" + job_name_,
                     absl::StrCat("--array=1-", count)};
  Words command = {"sbatch"};
  for (const Words* words : {&own, &jobs.options, &own}) {
    command.insert(command.end(), words->begin(), words->end());
  }
  const absl::StatusOr<std::string> output = Run(command, jobs.script);
  if (!output.ok()) return output.status();
  for (const std::string& line : LinesOf(*output)) {  // among warnings: "1234", or "1234;CLUSTER"
    const std::string id = line.substr(0, line.find(';'));
    if (id.find_first_not_of("0123456789") != std::string::npos) continue;
    Words ids;
    ids.reserve(count);
    for (uint32_t task = 1; task <= count; ++task) ids.push_back(absl::StrCat(id, "_", task));
    return ids;
  }
  return absl::UnavailableError("sbatch printed no job id: " + ErrorIn(*output));
}

absl::StatusOr<std::vector<Job>> Slurm::Queue() const {
  const absl::StatusOr<std::string> output = Run(
      {"squeue", "--noheader", "--array", "--name=" + job_name_, OwnUser(), "--format=%i|%T|%r"});
  if (!output.ok()) return output.status();
  std::vector<Job> jobs;
  for (const std::string& line : LinesOf(*output)) {
    const Words fields = absl::StrSplit(line, '|');
    if (fields.size() != 3) continue;  // a warning
    jobs.push_back({fields[0], fields[1] == "PENDING", fields[2]});
  }
  return jobs;
}

// One id for each array, "1234_[1,2]": scancel sends a message for each id.
absl::Status Slurm::CancelWaiting(const std::vector<std::string>& jobs) const {
  std::map<std::string, Words> tasks;  // by array
  for (const std::string& job : jobs) {
    const size_t end = job.find('_');
    tasks[job.substr(0, end)].push_back(end == std::string::npos ? "" : job.substr(end + 1));
  }
  Words command = {"scancel", "--state=PENDING", "--name=" + job_name_, OwnUser()};
  for (const auto& [array, numbers] : tasks) {
    command.push_back(absl::StrCat(array, "_[", absl::StrJoin(numbers, ","), "]"));
  }
  return Run(command).status();
}

absl::Status Slurm::CancelAllWaiting() const {
  return Run({"scancel", "--state=PENDING", "--name=" + job_name_, OwnUser()}).status();
}

absl::Status Slurm::CancelAll() const {
  return Run({"scancel", "--name=" + job_name_, OwnUser()}).status();
}

absl::StatusOr<std::string> SlurmNodeAddress() {
  const absl::StatusOr<std::string> output = Run({"sinfo", "--noheader", "--format=%o"});
  if (!output.ok()) return output.status();
  const Words lines = LinesOf(*output);
  if (lines.empty()) return absl::UnavailableError("sinfo lists no nodes");
  return std::string(absl::StripAsciiWhitespace(lines.front()));
}

}  // namespace fanmill::fleet
