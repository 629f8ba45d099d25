#include "slurm/sbatch/job_files.h"

#include <sys/resource.h>
#include <sys/stat.h>

#include <algorithm>
#include <string_view>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "lib/command/shell_quote.h"
#include "lib/os/process.h"
#include "lib/os/variables_file.h"
#include "slurm/base/links.h"
#include "slurm/sbatch/job_scripts.h"
#include "slurm/sbatch/variables.h"

namespace fanmill::slurm {
namespace {

// With -p, bash passes exported functions on, but neither runs them nor reads $BASH_ENV.
constexpr char kSrunInBash[] = "#!/bin/bash -p\nset +p\n. \"${0%/*}/../job.as-slurm/srun\"\n";

constexpr char kAfterLogin[] = R"(PATH=$FANMILL_SLURM_PATH:$PATH
[[ $BASH_ENV != */after-login ]] || BASH_ENV=$FANMILL_SLURM_BASH_ENV
[[ $BASH_ENV ]] || unset BASH_ENV
[[ ! -r ${BASH_ENV-} ]] || . "$BASH_ENV"
)";

std::string Assignment(const std::string& name, const std::string& value) {
  return absl::StrCat(name, "=", ShellQuote(value), "\n");
}

// Returns true if the script assigns a value to OMP_NUM_THREADS, which may equal the default.
bool SetsThreads(std::string_view script) {
  constexpr std::string_view kStart = "OMP_NUM_THREADS=";
  for (size_t at = 0; (at = script.find(kStart, at)) != script.npos;) {
    at += kStart.size();
    if (!script.substr(at).starts_with("$OMP_") && !script.substr(at).starts_with("${OMP_"))
      return true;
  }
  return false;
}

// Returns the function that applies srun's input variables. A flag is off if its variable is 0.
std::string SrunVariablesText(const CommandRow& srun) {
  std::string text = "fm_read_variables() {\n";
  for (const OptionRow& row : OptionsOf(srun)) {
    if (row.variable == nullptr) continue;
    const char* const off = row.argument == Argument::kRequired ? "''" : "''|0|[nN][oO]";
    absl::StrAppend(&text, "case $", row.variable, " in ", off, ") ;; *) fm_name=", row.name,
                    "; fm_apply \"$", row.variable, "\" ;; esac\n");
  }
  return text + "}\n";
}

std::string SrunText(const Request& job) {
  const CommandRow& srun = *FindCommand("srun");
  std::string table;
  for (const OptionRow& row : OptionsOf(srun)) {
    absl::StrAppend(&table, row.name, ",", std::string(row.letter == 0 ? 0 : 1, row.letter), ",",
                    static_cast<int>(row.argument), " ");
  }
  return absl::StrCat("#!/bin/sh\n", Assignment("fm_table", table),
                      Assignment("fm_help", HelpOf(srun)), Assignment("fm_version", kVersionLine),
                      Assignment("fm_job_gres", absl::StrCat(job.resources.gres_gpus)),
                      Assignment("fm_asked_gpus", absl::StrCat(job.resources.asked_gpus)),
                      Assignment("fm_is_exclusive", IsExclusive(job.options) ? "yes" : ""),
                      Assignment("fm_keeps_threads", SetsThreads(job.script.text) ? "1" : ""),
                      SrunVariablesText(srun), kRefusalScript, kStreamsScript, kSrunOptionsScript,
                      kSrunResourcesScript, kSrunSignalsScript, kSrunStreamsScript, kSrunTaskScript,
                      kSrunScript);
}

std::string StandInText(const Request& job) {
  return absl::StrCat("#!/bin/sh\n", Assignment("fm_no_requeue", job.spec.no_rerun() ? "1" : ""),
                      kRefusalScript, kStandInScript);
}

// The job gets the caller's umask, and the caller's limits as far as its host allows.
std::string LimitsText() {
  const mode_t mask = umask(0);
  umask(mask);
  rlimit stack = {};
  getrlimit(RLIMIT_STACK, &stack);
  return absl::StrFormat(
      "umask %03o\n{ ulimit -Ss %s; ulimit -Sn %d; } 2>/dev/null\n", mask,
      stack.rlim_cur == RLIM_INFINITY ? "unlimited" : absl::StrCat(stack.rlim_cur >> 10),
      OriginalFileLimit().rlim_cur);
}

std::string InterpreterOf(const std::string& script) {
  const Words words = absl::StrSplit(script.substr(2, script.find('\n') - 2),
                                     absl::ByAnyChar(" \t"), absl::SkipEmpty());
  return words.empty() ? "/bin/sh" : words[0];
}

std::string SettingsText(const Request& job, const Variables& variables) {
  std::string text = LimitsText();
  for (const auto& [name, value] : variables) text += "export " + Assignment(name, value);
  std::string output = job.options.Last("output").value_or("");
  if (output.empty()) output = job.array.indexes.empty() ? "slurm-%j.out" : "slurm-%A_%a.out";
  const bool names_tmpdir = std::ranges::any_of(
      job.spec.env(), [](const std::string& entry) { return entry.starts_with("TMPDIR="); });
  return absl::StrCat(
      text, Assignment("fm_input", job.options.Last("input").value_or("")),
      Assignment("fm_output", output),
      Assignment("fm_error", job.options.Last("error").value_or("")), "fm_mode=$SLURM_OPEN_MODE\n",
      Assignment("fm_tmpdir",
                 names_tmpdir || !ExportsAll(job.options) ? "" : OwnVariable("TMPDIR")),
      Assignment("fm_links", LinksFolder()),
      Assignment("fm_has_trap", absl::StrContains(job.script.text, "trap") ? "1" : ""),
      Assignment("fm_is_login_shell", IsLoginShell(job.script.text) ? "1" : ""),
      Assignment("fm_interpreter", InterpreterOf(job.script.text)));
}

std::string ClusterText(const cli::ClusterOptions& cluster) {
  std::string text;
  for (const auto& [name, value] : VariablesOf(cluster)) {
    text +=
        value.empty() ? absl::StrCat("unset ", name, "\n") : "export " + Assignment(name, value);
  }
  return text;
}

std::string StartText(const Request& job, const Variables& variables,
                      const cli::ClusterOptions& cluster) {
  std::string command = "exec \"$FANMILL_FILES/slurm_script\"";
  const Words& operands = job.options.operands();
  for (size_t i = 1; i < operands.size(); ++i) command += " " + ShellQuote(operands[i]);
  return absl::StrCat(kStreamsScript, "fm_settings() {\n", SettingsText(job, variables),
                      "}\nfm_name_cluster() {\n", ClusterText(cluster), "}\nfm_exec() {\n", command,
                      "\n}\n", kStartScript);
}

}  // namespace

Parcel PackJob(Request& job, const Variables& variables, const cli::ClusterOptions& cluster) {
  Parcel parcel;
  std::map<std::string, pb::Content> files = {
      {"slurm_script", parcel.AddBytes(job.script.text)},
      {"start", parcel.AddBytes(StartText(job, variables, cluster))},
      {"job.as-slurm/srun", parcel.AddUsualBytes(SrunText(job))},
      {"bash.as-slurm/srun", parcel.AddBytes(kSrunInBash)}};
  if (IsLoginShell(job.script.text)) files["after-login"] = parcel.AddBytes(kAfterLogin);
  const pb::Content stand_in = parcel.AddUsualBytes(StandInText(job));
  files["job.as-slurm/sbcast"] = stand_in;
  for (const CommandRow& command : AllCommands())
    files.emplace(absl::StrCat("job.as-slurm/", command.name), stand_in);
  pb::FileList list;
  for (const auto& [path, content] : files) {
    pb::FileEntry& entry = *list.add_files();
    entry.set_path(path);
    entry.set_is_executable(true);
    *entry.mutable_content() = content;
  }
  *job.spec.mutable_files()->mutable_common() = parcel.AddBytes(list.SerializeAsString());

  const std::string start = ". \"$FANMILL_FILES/start\"";
  const Words command = std::ranges::all_of(job.spec.env(), IsPlainVariable) &&
                                std::ranges::all_of(job.caller_env, IsPlainVariable)
                            ? Words{"/bin/sh", "-c", start, "sbatch", "{}"}
                            : Words{"bash", "-p", "-c", "set +p; " + start, "sbatch", "{}"};
  job.spec.mutable_argv()->Assign(command.begin(), command.end());
  job.spec.set_packed(true);
  return parcel;
}

}  // namespace fanmill::slurm
