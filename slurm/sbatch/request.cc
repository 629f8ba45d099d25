#include "slurm/sbatch/request.h"

#include <algorithm>
#include <filesystem>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "fleet/jobs/slurm_options.h"
#include "lib/client/batch_terms.h"
#include "lib/client/batch_writer.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "slurm/base/host_names.h"
#include "slurm/sbatch/directives.h"
#include "slurm/sbatch/notices.h"

namespace fanmill::slurm {
namespace {

using client::BatchTerms;

constexpr size_t kBatchNameBytesMax = 128;
constexpr char kKillWait[] = "30s";  // Slurm's default time from SIGTERM to SIGKILL

std::string SlurmNameOf(const std::string& term) {
  const Variables names = {{"--cpus", "--ntasks times --cpus-per-task"},
                           {"--memory", "--mem"},
                           {"--need", "--gpus"},
                           {"--on", "--nodelist or --constraint"},
                           {"--not-on", "--exclude"}};
  return names.contains(term) ? names.at(term) : term;
}

absl::Status AddTime(Request& job, BatchTerms& terms) {
  const std::string typed = job.options.Last("time").value_or("0");
  std::string text = absl::AsciiStrToLower(typed);
  if (text == "-1" || text == "infinite" || text == "unlimited") return absl::OkStatus();
  if (text.find_first_of(":-") == std::string::npos) text += ":0";
  if (text.ends_with('-')) text += "0";
  const std::optional<Duration> time = fleet::ParseSlurmTime(text);
  if (!time.has_value())
    return InvalidValue("time", typed,
                        "MINUTES, M:S, H:M:S, D-H, D-H:M or D-H:M:S, up to 10 years");
  const auto minutes = static_cast<uint32_t>((*time + Seconds(59)) / Seconds(60));
  job.spec.mutable_job()->set_limit_minutes(minutes);
  if (minutes > 0) terms["--timeout"] = terms["--expect"] = {absl::StrCat(minutes, "m")};
  return absl::OkStatus();
}

// Reads [B:]SIGNAL[@SECONDS]. Slurm's flag R concerns reservations. REQUIRES: AddTime has run.
absl::Status AddSignal(Request& job, BatchTerms&) {
  const std::optional<std::string> typed = job.options.Last("signal");
  if (!typed.has_value()) return absl::OkStatus();
  const std::string text = absl::AsciiStrToUpper(*typed);
  const size_t colon = text.find(':');
  const std::string flags = colon == std::string::npos ? "" : text.substr(0, colon);
  const Words parts = absl::StrSplit(text.substr(colon + 1), absl::MaxSplits('@', 1));
  const uint32_t signal = SignalOf(parts[0]);
  uint32_t ahead_s = 60;
  if (signal == 0 || flags.find_first_not_of("BR") != std::string::npos ||
      (parts.size() == 2 && (!absl::SimpleAtoi(parts[1], &ahead_s) || ahead_s > UINT16_MAX))) {
    return InvalidValue("signal", *typed, "[B:]SIGNAL[@SECONDS], such as B:USR1@120");
  }
  pb::SlurmJob& record = *job.spec.mutable_job();
  const uint32_t limit_s = 60 * record.limit_minutes();
  if (limit_s == 0) return absl::OkStatus();
  record.set_signal(signal);
  // With @0, the signal still precedes the SIGTERM of the limit.
  record.set_signal_after_s(ahead_s < limit_s ? limit_s - std::max(ahead_s, 1U) : limit_s / 2);
  record.set_signals_script(flags.find('B') != std::string::npos);
  return absl::OkStatus();
}

absl::Status AddArray(Request& job, BatchTerms& terms) {
  const std::optional<std::string> text = job.options.Last("array");
  if (!text.has_value()) return absl::OkStatus();
  if (text->size() > kJobArrayBytesMax)
    return InvalidValue("array", *text, "at most 64 KiB; split the list");
  absl::StatusOr<Array> array = ParseArray(*text);
  if (!array.ok()) return array.status();
  job.array = *std::move(array);
  job.spec.set_array(job.array.text);
  job.spec.mutable_job()->set_array(job.array.text);
  if (job.array.limit != 0) terms["--max-running"] = {absl::StrCat(job.array.limit)};
  return absl::OkStatus();
}

absl::Status AddHosts(Request& job, BatchTerms& terms) {
  for (const auto& [option, term] :
       {std::pair("nodelist", "--on"), std::pair("exclude", "--not-on")}) {
    const std::string list = job.options.Last(option).value_or("");
    const absl::StatusOr<Words> hosts = HostNamesIn(list);
    if (!hosts.ok() || list.find('/') != std::string::npos) {
      return InvalidValue(option, list, "distinct hosts, such as node[1-4],gpu1");
    }
    if (!hosts->empty()) terms[term].push_back(absl::StrJoin(*hosts, ","));
  }
  return absl::OkStatus();
}

// Slurm reads a&b|c from left to right, so a mix of both signs needs parentheses here.
absl::Status AddConstraint(Request& job, BatchTerms& terms) {
  const std::string text = job.options.Last("constraint").value_or("");
  const Words all = absl::StrSplit(text, absl::ByAnyChar("&,"), absl::SkipEmpty());
  for (std::string any : all) {
    const bool is_enclosed = (any.starts_with('(') && any.ends_with(')')) ||
                             (any.starts_with('[') && any.ends_with(']'));
    if (is_enclosed) any = any.substr(1, any.size() - 2);
    if (any.find_first_of(is_enclosed || all.size() == 1 ? "()[]*" : "()[]*|") !=
        std::string::npos) {
      return InvalidValue("constraint", text, "tags of workers, such as ssd, a|b, a&b or (a|b)&c");
    }
    std::ranges::replace(any, '|', ',');
    terms["--on"].push_back(any);
  }
  return absl::OkStatus();
}

absl::Status AddExecution(Request& job, BatchTerms& terms) {
  const Options& options = job.options;
  const std::string name = options.Last("job-name").value_or(job.script.name);
  if (name.size() > kJobNameBytesMax)
    return InvalidValue("job-name", name, absl::StrCat("at most ", kJobNameBytesMax, " bytes"));
  job.spec.mutable_job()->set_name(name);
  job.spec.set_name(Printable(name, kBatchNameBytesMax));

  // The host resolves "..", because a link may precede it.
  std::error_code error;
  const std::filesystem::path here = std::filesystem::current_path(error);
  if (error)
    return absl::InvalidArgumentError(
        "the current directory no longer exists; change to another one");
  const std::string folder = options.Last("chdir").value_or("");
  job.spec.set_cwd((folder.empty() ? here : here / folder).string());

  const std::string mode = options.Last("open-mode").value_or("truncate");
  if (mode.find_first_of("aAtT") != 0) return InvalidValue("open-mode", mode, "append or truncate");
  terms["--grace"] = {kKillWait};
  job.spec.set_hold(options.Has("hold"));
  job.spec.set_no_rerun(options.LaterOf("requeue", "no-requeue") == std::string("no-requeue"));
  return absl::OkStatus();
}

BatchTerms TermsOf(const Resources& resources) {
  BatchTerms terms = {{"--cpus", {absl::StrCat(resources.cpus)}}};
  if (resources.memory_mib != 0) terms["--memory"] = {absl::StrCat(resources.memory_mib, "M")};
  if (resources.gpus != 0) terms["--need"] = {absl::StrCat("gpu=", resources.gpus)};
  return terms;
}

}  // namespace

absl::StatusOr<Request> ReadRequest(const Options& typed, const Script& script, WorkerSize least) {
  const absl::StatusOr<Directives> directives = ReadDirectives(script.text);
  if (!directives.ok()) return directives.status();
  Request job{.options = directives->options, .script = script, .spec = client::NewSpec("exec")};
  job.options.Append(Options::FromVariables(*FindCommand("sbatch")));
  job.options.Append(typed);

  const absl::StatusOr<Resources> resources = ReadResources(job.options, least);
  if (!resources.ok()) return resources.status();
  job.resources = *resources;
  BatchTerms terms = TermsOf(job.resources);
  for (const auto add : {AddTime, AddSignal, AddArray, AddHosts, AddConstraint, AddExecution}) {
    if (absl::Status added = add(job, terms); !added.ok()) return added;
  }
  if (absl::Status written = client::WriteTerms(terms, job.spec, SlurmNameOf); !written.ok())
    return written;

  if (absl::Status obeyed = RefuseUnobeyed(job, directives->has_foreign); !obeyed.ok())
    return obeyed;
  job.notices = NoticesFor(job);
  return job;
}

}  // namespace fanmill::slurm
