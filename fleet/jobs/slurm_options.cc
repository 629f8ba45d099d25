#include "fleet/jobs/slurm_options.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/core/duration_text.h"
#include "lib/core/gpu_names.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

struct ReservedOption {
  std::string_view name;
  char letter;                // 0: none
  std::string_view variable;  // empty: none
  const char* why;
};

constexpr char kLogsAreOurs[] =
    "Fanmill chooses the log file of each job; to read it: fanmill logs --host JOB";
constexpr char kSubmitsNoJob[] = "sbatch would submit no job";
constexpr ReservedOption kReservedOptions[] = {
    {"clusters", 'M', "SBATCH_CLUSTERS",
     "Fanmill would not find its jobs in another Slurm cluster; run fanmill up on a login node of "
     "that cluster"},
    {"time", 't', "SBATCH_TIMELIMIT", "the option --time of fanmill up sets the time limit"},
    {"nodes", 'N', "", "each job has one node; for more nodes, raise --max-workers"},
    {"array", 'a', "SBATCH_ARRAY_INX",
     "Fanmill chooses the number of jobs; to limit it, use --max-workers"},
    {"job-name", 'J', "SBATCH_JOB_NAME",
     "Fanmill finds its jobs by their name; to label them, use --comment"},
    {"output", 'o', "SBATCH_OUTPUT", kLogsAreOurs},
    {"error", 'e', "SBATCH_ERROR", kLogsAreOurs},
    {"wait", 'W', "SBATCH_WAIT", "Fanmill submits further jobs while the first ones run"},
    {"wrap", 0, "", "each job runs a worker; to run commands before it, use --setup"},
    {"external", 0, "", "the job would run no worker"},
    {"test-only", 0, "", kSubmitsNoJob},
    {"help", 'h', "", kSubmitsNoJob},
    {"usage", 0, "", kSubmitsNoJob},
    {"version", 'V', "", kSubmitsNoJob},
};

// These options never take the next word as their value. Plugins add options, so there can be no
// list of all others.
constexpr std::string_view kSbatchFlagLetters = "HOQsv";
constexpr std::string_view kSbatchFlags[] = {
    "contiguous", "exclusive",  "get-user-env", "hold",          "ignore-pbs",    "nice",
    "no-kill",    "no-requeue", "overcommit",   "oversubscribe", "parsable",      "propagate",
    "quiet",      "reboot",     "requeue",      "spread-job",    "use-min-nodes", "verbose"};

struct SbatchWord {
  const ReservedOption* reserved = nullptr;
  std::string value;
  bool takes_next = false;
  std::string name;  // as typed: a long name, a prefix of one, or a letter
  bool is_short = false;
};

template <typename Predicate>
const ReservedOption* FindReserved(Predicate matches) {
  const ReservedOption* const found = std::ranges::find_if(kReservedOptions, matches);
  return found == std::end(kReservedOptions) ? nullptr : found;
}

SbatchWord ReadLongOption(const std::string& word) {
  const size_t equals = word.find('=');
  const std::string name = word.substr(0, equals).substr(2);
  const auto is_meant = [&name](std::string_view whole) { return whole.starts_with(name); };
  return {FindReserved([&](const ReservedOption& option) { return is_meant(option.name); }),
          equals == std::string::npos ? "" : word.substr(equals + 1),
          equals == std::string::npos && std::ranges::none_of(kSbatchFlags, is_meant), name};
}

SbatchWord ReadShortOptions(const std::string& word) {
  const size_t at = word.find_first_not_of(kSbatchFlagLetters, 1);
  if (at == std::string::npos) return {};
  return {FindReserved([&](const ReservedOption& option) { return option.letter == word[at]; }),
          word.substr(at + 1), at + 1 == word.size() && word[at] != 'k',  // -k[off]
          word.substr(at, 1), true};
}

// Reads the option at `at`, and moves `at` to its last word. REQUIRES: that word starts with "-".
SbatchWord ReadSbatchOption(const std::vector<std::string>& options, size_t& at) {
  const std::string& word = options[at];
  SbatchWord read = word.starts_with("--") ? ReadLongOption(word) : ReadShortOptions(word);
  if (read.takes_next && at + 1 < options.size() && !options[at + 1].starts_with('-')) {
    read.value = options[++at];
  }
  return read;
}

void NoteChoice(const SbatchWord& word, SbatchChoices& choices) {
  const auto is = [&word](std::string_view name, std::string_view letter = "") {
    return !word.name.empty() &&
           (word.is_short ? word.name == letter : name.starts_with(word.name));
  };
  const auto lists = [&word](const char* name) { return absl::StrContains(word.value, name); };
  if (is("comment")) choices.comment = word.value;
  if (is("cpus-per-task", "c") && !absl::SimpleAtoi(word.value, &choices.cpus)) choices.cpus = 0;
  choices.has_cpus |= is("cpus-per-task", "c") || (is("tres-per-task") && lists("cpu"));
  choices.has_cpus_per_gpu |= is("cpus-per-gpu");
  choices.has_memory |= is("mem-per-cpu") || is("mem-per-gpu");  // also their prefix --mem
  choices.has_gpus |= is("gpus-per-node", "G") || is("gpus-per-socket") || is("gpus-per-task") ||
                      ((is("gres") || is("tres-per-task")) && lists("gpu"));
}

bool StartsWithAny(const std::string& name, std::initializer_list<std::string_view> prefixes) {
  return std::ranges::any_of(prefixes,
                             [&name](std::string_view prefix) { return name.starts_with(prefix); });
}

bool IsSlurmCredential(const std::string& name) {
  return StartsWithAny(name, {"SLURM_JWT", "SLURM_SACK_"});
}

bool LocatesSlurm(const std::string& name) {
  return name == "SLURM_CONF" || name == "SLURM_CONF_SERVER" || name == "SLURM_CLUSTERS";
}

// Slurm sets a hundred variables in a job, and each version adds some. So in a job, only the known
// settings count as the user's.
bool IsSetByJob(const std::string& name) {
  const bool is_setting = LocatesSlurm(name) || name == "SLURM_HINT";
  return StartsWithAny(name, {"SLURM_", "SBATCH_MEM_BIND"}) && !is_setting;
}

}  // namespace

std::optional<Duration> ParseSlurmTime(const std::string& text) {
  if (const std::optional<Duration> own = ParseDuration(text)) return own;
  constexpr int64_t kDay = int64_t{24} * 3600;
  constexpr Duration kTimeMax = Seconds(3650 * kDay);  // as in ParseDuration
  Duration time{0};
  if (text.find_first_not_of("0123456789:-") != std::string::npos) return std::nullopt;
  const size_t dash = text.find('-');
  const bool has_days = dash != std::string::npos;
  std::vector<std::string> fields = absl::StrSplit(has_days ? text.substr(dash + 1) : text, ':');
  if (!has_days && fields.size() == 2) fields.insert(fields.begin(), "0");
  fields.insert(fields.begin(), has_days ? text.substr(0, dash) : "0");
  constexpr int64_t kUnits[] = {kDay, 3600, 60, 1};
  if (fields.size() > std::size(kUnits)) return std::nullopt;
  for (size_t i = 0; i < fields.size(); ++i) {
    uint32_t number = 0;
    if (fields[i].size() > 7 || !absl::SimpleAtoi(fields[i], &number)) return std::nullopt;
    time += Seconds(number * kUnits[i]);
  }
  return time <= kTimeMax ? std::optional(time) : std::nullopt;
}

absl::Status CheckSbatchOptions(const std::vector<std::string>& options) {
  if (std::ranges::any_of(options, [](const auto& word) { return word.find('\n') != word.npos; })) {
    return absl::InvalidArgumentError("an option for sbatch cannot contain a line break");
  }
  for (size_t i = 0; i < options.size(); ++i) {
    const std::string& word = options[i];
    const std::string shown = Printable(word, kTypedBytesShown);
    if (!word.starts_with('-') || word == "-" || word == "--" || word.starts_with("--=")) {
      return absl::InvalidArgumentError(absl::StrCat(
          "'", shown,
          "' is not an option of sbatch; write for example: -- --partition=p1 --account=x"));
    }
    const SbatchWord read = ReadSbatchOption(options, i);
    if (read.reserved == nullptr) continue;
    if (read.reserved->name == "nodes" && (read.value == "1" || read.value == "1-1")) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("cannot pass '", shown, "' to sbatch: ", read.reserved->why));
  }
  return absl::OkStatus();
}

// These variables have the names of their options, except that --mem has SBATCH_MEM_PER_NODE.
SbatchChoices SbatchChoicesIn(const std::vector<std::string>& options,
                              const std::vector<std::string>& variables) {
  SbatchChoices choices;
  for (const std::string& variable : variables) {
    const bool is_choice =
        StartsWithAny(variable, {"SBATCH_CPUS_PER_GPU=", "SBATCH_MEM_PER_", "SBATCH_GPUS",
                                 "SBATCH_GRES=", "SBATCH_TRES_PER_TASK="});
    if (!is_choice || variable.ends_with('=')) continue;
    const std::string option =
        absl::StrReplaceAll(variable, {{"SBATCH_", "--"}, {"MEM_PER_NODE", "MEM"}, {"_", "-"}});
    NoteChoice(ReadLongOption(absl::AsciiStrToLower(option)), choices);
  }
  for (size_t i = 0; i < options.size(); ++i) {
    if (options[i].starts_with('-')) NoteChoice(ReadSbatchOption(options, i), choices);
  }
  return choices;
}

absl::StatusOr<SlurmVariables> SlurmVariablesOf(const std::vector<std::string>& environment) {
  const bool is_in_job = std::ranges::any_of(environment, [](const std::string& variable) {
    return StartsWithAny(variable, {"SLURM_JOB_ID=", "SLURM_JOBID="});
  });
  SlurmVariables variables;
  for (const std::string& variable : environment) {
    const std::string name = variable.substr(0, variable.find('='));
    if (!StartsWithAny(name, {"SBATCH_", "SLURM_"}) || IsSlurmCredential(name)) continue;
    if (is_in_job && IsSetByJob(name)) continue;
    const ReservedOption* const reserved =
        FindReserved([&name](const ReservedOption& option) { return option.variable == name; });
    if (reserved == nullptr) {
      variables.settings.push_back(variable);
    } else if (reserved->name == "clusters") {  // without it, the jobs would run in the wrong place
      return absl::InvalidArgumentError(absl::StrCat("cannot use ", name, ": ", reserved->why));
    } else {
      variables.ignored.push_back(absl::StrCat("ignoring ", name, ": ", reserved->why));
    }
  }
  std::ranges::sort(variables.settings);
  return variables;
}

bool IsWithheldFromSlurm(const std::string& name) {
  if (IsGpuVariable(name)) return true;
  return StartsWithAny(name, {"SLURM_", "SBATCH_", "SQUEUE_", "SCANCEL_", "SINFO_"}) &&
         !LocatesSlurm(name) && !IsSlurmCredential(name);
}

}  // namespace fanmill::fleet
