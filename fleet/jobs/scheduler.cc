#include "fleet/jobs/scheduler.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <map>
#include <span>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "fleet/jobs/search_path.h"
#include "fleet/jobs/slurm_options.h"
#include "lib/core/duration_text.h"
#include "lib/core/gpu_names.h"
#include "lib/core/printable.h"
#include "lib/journal/crc32c.h"
#include "lib/net/address.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/subprocess.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kErrorBytesMax = 360;
constexpr size_t kErrorLinesMax = 4;     // remarks on the configuration come before the error
constexpr size_t kIdsAtOnceMax = 500;    // Linux limits a variable to 128 KiB
constexpr size_t kNodesResolvedMax = 8;  // a name that is unknown may take seconds
constexpr Duration kLogFetchesTimeMax = Seconds(10);
constexpr Duration kSilentWaitMax = Seconds(5);
constexpr int kExitWrongOptions = 2;
constexpr int kExitNotExecutable = 126;
// The script's programs end with Fanmill. Otherwise they could submit jobs after `fanmill down`.
// A shell's & ignores SIGINT, which a newer env can undo.
constexpr char kEndWithCaller[] = R"(trap 'kill -9 0' USR1
env --default-signal true 2>/dev/null && set -- env --default-signal /bin/sh -c 'exec "$@"' sh "$@"
"$@" & wait $!)";

std::string ErrorIn(const std::string& output) {
  const size_t start = output.size() - std::min(output.size(), 10 * kErrorBytesMax);
  std::vector<std::string> lines =
      absl::StrSplit(output.substr(start), '\n', absl::SkipWhitespace());
  while (lines.size() > kErrorLinesMax ||
         (lines.size() > 1 && absl::StrJoin(lines, "; ").size() > kErrorBytesMax)) {
    lines.erase(lines.begin());
  }
  return Printable(absl::StrJoin(lines, "; "), kErrorBytesMax);
}

}  // namespace

absl::Status Scheduler::Check(const JobRequest& job, ScriptAnswer& answer) const {
  const Outcome outcome = Run("check", {.job = job, .count = 1});
  answer = ScriptAnswer::Parse(plan_.kind, outcome.output);
  return outcome.status;
}

// The script's name follows from its text, so the scripts of waiting jobs never change.
absl::StatusOr<Scheduler::Words> Scheduler::Submit(const JobRequest& job, uint32_t count,
                                                   const Words& avoid) const {
  const std::string script =
      absl::StrCat(plan_.JobFolder(), "/job-", absl::Hex(Crc32c(job.script)), ".sh");
  if (absl::Status written = WriteExecutable(script, job.script); !written.ok()) return written;
  const absl::StatusOr<ScriptAnswer> answer = Ask(
      "submit", {.job = job, .script = script, .count = count, .avoid = absl::StrJoin(avoid, " ")});
  if (!answer.ok()) return answer.status();
  if (!answer->submitted.empty()) return answer->submitted;
  return absl::UnavailableError("submit printed no job id (expected the line: job ID)");
}

absl::StatusOr<ScriptAnswer> Scheduler::List() const { return Ask("list", {}); }

absl::Status Scheduler::Cancel(const Words& jobs, bool only_waiting) const {
  absl::Status status;
  for (size_t at = 0; at < jobs.size(); at += kIdsAtOnceMax) {
    const auto some = std::span(jobs).subspan(at, std::min(jobs.size() - at, kIdsAtOnceMax));
    status.Update(
        Run("cancel", {.ids = absl::StrJoin(some, " "), .only_waiting = only_waiting}).status);
  }
  return status;
}

absl::Status Scheduler::CancelAll(const Words& known, bool only_waiting) const {
  if (!plan_.kind.IsSlurm()) return Cancel(known, only_waiting);
  return Run("cancel", {.only_waiting = only_waiting}).status;
}

std::string Scheduler::FetchLog(const std::string& job, const std::string& log_folder) const {
  const std::string own = plan_.LogOf(job);
  const std::string kept = absl::StrCat(log_folder, "/job-", job, ".log");
  if (access(own.c_str(), F_OK) == 0) return plan_.LogOf(job);
  const Outcome log = Run("log", {.ids = job});
  if (log.status.ok() && !log.output.empty()) (void)ReplaceFile(kept, log.output, false);
  return access(kept.c_str(), F_OK) == 0 ? kept : own;
}

absl::Status Scheduler::Remove(const Words& jobs, const std::string& log_folder) const {
  const Instant deadline = Now() + kLogFetchesTimeMax;
  for (size_t i = 0; i < jobs.size() && Now() < deadline; ++i) FetchLog(jobs[i], log_folder);
  return Cancel(jobs);
}

absl::StatusOr<ScriptAnswer> Scheduler::Ask(const char* verb, const Call& call) const {
  const Outcome outcome = Run(verb, call);
  if (!outcome.status.ok()) return outcome.status;
  ScriptAnswer answer = ScriptAnswer::Parse(plan_.kind, outcome.output);
  if (!answer.invalid_id.has_value()) return answer;
  return absl::UnavailableError(
      absl::StrCat(verb, " printed the invalid job id '", *answer.invalid_id,
                   "' (expected a letter or a digit, and up to 199 of these or of . _ -)"));
}

Scheduler::Outcome Scheduler::Run(const char* verb, const Call& call) const {
  const char* const text = plan_.kind.Script();
  const Words script =
      text == nullptr ? Words{plan_.script_file} : Words{"/bin/sh", "-c", text, plan_.kind.name};
  ProgramCall program{.argv = {"/bin/sh", "-c", kEndWithCaller, "sh"},
                      .variables = VariablesOf(call)};
  for (const Words& words : {script, Words{verb}, plan_.options, call.job.options}) {
    program.argv.insert(program.argv.end(), words.begin(), words.end());
  }
  // The last directory that exists wins, because sbatch fails in a deleted one.
  for (const std::string& path : {std::string("/"), plan_.shared, plan_.directory}) {
    if (access(path.c_str(), X_OK) == 0) program.directory = path;
  }
  const absl::StatusOr<Subprocess> process = Subprocess::Start(program, SIGUSR1);
  if (!process.ok()) return {process.status(), ""};
  Instant message_due = say_ == nullptr ? kNever : Now() + kSilentWaitMax;
  const absl::StatusOr<int> code = process->WaitWithin(verb_time_max_, verb, [&] {
    if (Now() >= message_due) {
      message_due = kNever;
      say_(absl::StrCat("waiting up to ", AboutText(verb_time_max_), " for ", plan_.kind.Title(),
                        " to answer the request '", verb, "'; Ctrl-C ends the wait"));
    }
    return is_interrupted_ != nullptr && is_interrupted_();
  });
  if (code.ok() && *code == 0) return {absl::OkStatus(), process->Output()};
  std::string error = ErrorIn(process->Errors());
  if (error.empty()) error = ErrorIn(process->Output());
  if (!code.ok()) {
    return {absl::DeadlineExceededError(
                absl::StrCat(code.status().message(), error.empty() ? "" : ": ", error)),
            process->Output()};
  }
  if (error.empty()) {
    error = absl::StrCat("the script's ", verb, " exited with ", *code, ", and printed no cause");
  } else if (!plan_.kind.IsSlurm() && verb != std::string("check")) {
    error = absl::StrCat(verb, " failed: ", error);  // Slurm's script names its command itself.
  }
  const bool is_missing = *code == kExitNotInPath || *code == kExitNotExecutable;
  return {*code == kExitWrongOptions ? absl::InvalidArgumentError(error)
          : is_missing               ? absl::UnavailableError(error)
                                     : absl::FailedPreconditionError(error),
          process->Output()};
}

Scheduler::Words Scheduler::VariablesOf(const Call& call) const {
  std::map<std::string, std::string> values = {
      {"FANMILL_FLEET", plan_.JobName()},
      {"FANMILL_FLEET_FOLDER", plan_.JobFolder()},
      {"FANMILL_JOB_COUNT", absl::StrCat(call.count)},
      {"FANMILL_JOB_CPUS", absl::StrCat(call.job.cpus)},
      {"FANMILL_JOB_MIB", absl::StrCat(call.job.memory_mib)},
      {"FANMILL_JOB_GPUS", absl::StrCat(call.job.gpus)},
      {"FANMILL_JOB_SECONDS", absl::StrCat(plan_.job_time / Seconds(1))},
      {"FANMILL_JOB_PROGRAM", call.job.program.substr(0, call.job.program.rfind('/'))},
      {"FANMILL_JOB_SCRIPT", call.script},
      {"FANMILL_JOB_IDS", call.ids},
      {"FANMILL_JOB_AVOID", call.avoid},
      {"FANMILL_ONLY_WAITING", call.only_waiting ? "1" : ""}};
  // The first value of a name wins.
  values.insert(plan_.place.begin(), plan_.place.end());
  const auto split = [](const std::string& variable) -> std::pair<std::string, std::string> {
    return absl::StrSplit(variable, absl::MaxSplits('=', 1));
  };
  for (const std::string& variable : plan_.variables) values.insert(split(variable));
  for (const std::string& variable : ProcessVariables()) {
    const auto [name, value] = split(variable);
    if (!(plan_.kind.IsSlurm() ? IsWithheldFromSlurm(name) : IsGpuVariable(name)))
      values.emplace(name, value);
  }
  if (values.contains("PATH")) values["PATH"] = WithoutAsSlurm(values["PATH"]);
  Words variables;
  for (const auto& [name, value] : values) variables.push_back(absl::StrCat(name, "=", value));
  return variables;
}

// This machine may be a node too, and /etc/hosts may map its name to a loopback address. Its own
// addresses count only if there is no other node.
absl::StatusOr<std::string> AddressSeenByNodes(const JobPlan& plan) {
  if (plan.nodes.empty()) {
    return absl::UnavailableError(plan.kind.IsSlurm() ? "sinfo lists no nodes"
                                                      : "the script names no nodes");
  }
  absl::Status failure;
  std::string own;
  for (size_t i = 0; i < std::min(plan.nodes.size(), kNodesResolvedMax); ++i) {
    const absl::StatusOr<std::string> host = ResolveHost(plan.nodes[i]);
    const Address address{host.value_or(""), kControlPort, ""};
    absl::StatusOr<std::string> seen = host.ok() ? OwnHostTowards(address) : host;
    failure.Update(seen.status());
    if (!seen.ok()) continue;
    if (!IsLocal(address) && *seen != *host) return seen;
    if (own.empty() || !IsLocal(address)) own = *seen;
  }
  if (failure.ok()) return own;
  return absl::UnavailableError(
      absl::StrCat("could not determine the address of this machine that ", plan.kind.Title(),
                   "'s nodes see (", failure.message(), "); pass it with --address HOST"));
}

}  // namespace fanmill::fleet
