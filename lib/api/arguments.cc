#include "lib/api/arguments.h"

#include <cstdlib>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "lib/api/errors.h"
#include "lib/client/batch_terms.h"
#include "lib/client/batch_writer.h"
#include "lib/client/value_reader.h"
#include "lib/command/template.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/net/own_cluster.h"

namespace fanmill::client {
namespace {

std::string OrVariable(const std::string& given, const char* variable) {
  const char* const value = std::getenv(variable);
  return given.empty() && value != nullptr ? value : given;
}

void RefuseNul(const std::string& text) {
  if (text.find('\0') == std::string::npos) return;
  ThrowInvalid(absl::StrCat("'", Printable(text, kTypedBytesShown),
                            "' in the Job contains a NUL byte, which a program cannot receive"));
}

void CheckHandler(const Job& job) {
  if (job.handler == "exec" || job.handler == "tool") {
    ThrowInvalid(absl::StrCat("the handler '", job.handler,
                              "' needs a program; set Job::command or Job::tool instead"));
  }
  if (!job.cwd.empty() || !job.env.empty()) {
    ThrowInvalid("Job::cwd and Job::env need a tool or a command; a handler uses the worker's");
  }
  if (job.handler.size() > kNameBytesMax || !IsUtf8(job.handler)) {
    ThrowInvalid(
        absl::StrCat("Job::handler must be UTF-8 text of at most ", kNameBytesMax, " bytes"));
  }
}

void SetProgram(const Job& job, pb::Spec& spec) {
  spec.set_handler(job.tool.empty() ? "exec" : "tool");
  const std::vector<std::string>& argv = job.tool.empty() ? job.command : job.tool;
  spec.mutable_argv()->Assign(argv.begin(), argv.end());
  for (const std::string& word : argv) RefuseNul(word);
  if (argv[0].empty()) ThrowInvalid("the name of the Job's program is empty");
  spec.set_name(Printable(ProgramNameOf(argv[0]), kTypedBytesShown));
  if (job.command.empty()) return;
  const Template command(RecipeOf(spec));
  if (!command.error().empty()) ThrowInvalid("Job::command: " + command.error());
}

void CheckEnvironment(const Job& job) {
  for (const std::string& pair : job.env) {
    RefuseNul(pair);
    if (pair.starts_with('=') || pair.find('=') == std::string::npos) {
      ThrowInvalid(absl::StrCat("invalid entry '", Printable(pair, kTypedBytesShown),
                                "' in Job::env (expected NAME=VALUE)"));
    }
  }
  for (const std::string& pattern : job.checkpoint) RefuseNul(pattern);
  RefuseNul(job.cwd);
  RefuseNul(job.software);
  RefuseNul(job.container);
}

// These return a field as the values of its option. Zero or an empty field has none.
using Values = std::vector<std::string>;
Values Typed(const std::string& text) { return text.empty() ? Values() : Values{text}; }
Values Typed(int64_t number, const char* unit = "") {
  return Typed(number == 0 ? "" : absl::StrCat(number, unit));
}

BatchTerms TermsOf(const Job& job) {
  const bool is_percent = job.timeout_percent != 0;
  if (is_percent && job.timeout.count() != 0) {
    ThrowInvalid("Job::timeout_percent excludes Job::timeout");
  }
  BatchTerms terms = {{"--timeout", is_percent ? Typed(job.timeout_percent, "%")
                                               : Typed(job.timeout.count(), "ms")},
                      {"--grace", {absl::StrCat(job.grace.count(), "ms")}},
                      {"--expect", Typed(job.expect.count(), "us")},
                      {"--start-timeout", Typed(job.start_timeout.count(), "ms")},
                      {"--cwd", {job.cwd.empty() ? "." : job.cwd}},
                      {"--ok-exit", Typed(job.ok_exit)},
                      {"--retries", Typed(job.retries)},
                      {"--retry-on", Typed(job.retry_on)},
                      {"--retry-delay", Typed(job.retry_delay)},
                      {"--no-rerun", Typed(job.no_rerun)},
                      {"--checkpoint", job.checkpoint},
                      {"--checkpoint-every", Typed(job.checkpoint_every.count(), "ms")},
                      {"--halt", Typed(job.halt)},
                      {"--hold", Typed(job.hold)},
                      {"--min-workers", Typed(job.min_workers)},
                      {"--name", Typed(job.name)},
                      {"--share", Typed(job.share)},
                      {"--cpus", Typed(job.cpus)},
                      {"--pin", Typed(job.pin)},
                      {"--memory", Typed(job.memory)},
                      {"--max-running", Typed(job.max_running)},
                      {"--priority", Typed(job.priority)},
                      {"--software", Typed(job.software)},
                      {"--container", Typed(job.container)},
                      {"--mount", job.mount},
                      {"--secret", job.secrets},
                      {"--env", job.env},
                      {"--clean-env", Typed(job.clean_env)},
                      {"--need", job.need},
                      {"--on", job.on},
                      {"--not-on", job.not_on}};
  std::erase_if(terms, [](const auto& term) { return term.second.empty(); });
  return terms;
}

void SetTerms(const Job& job, pb::Spec& spec) {
  const BatchTerms terms = TermsOf(job);
  for (const Term& term : AllTerms()) {
    if (!terms.contains(term.name)) continue;
    if (term.needs != nullptr && !terms.contains(term.needs)) {
      ThrowInvalid(absl::StrCat(FieldOfJob(term.name), " needs ", FieldOfJob(term.needs)));
    }
    if (term.excludes != nullptr && terms.contains(term.excludes)) {
      ThrowInvalid(absl::StrCat(FieldOfJob(term.name), " excludes ", FieldOfJob(term.excludes)));
    }
  }
  OrThrow(WriteTerms(terms, spec, FieldOfJob));
  // The library writes no files, so they would only fill the sink.
  if (spec.files().has_checkpoints())
    spec.mutable_files()->mutable_checkpoints()->set_stays_behind(true);
  if (job.handler.empty() && spec.cwd().empty()) {
    ThrowInvalid("the current directory no longer exists; set Job::cwd to an absolute path");
  }
  for (const uint32_t batch : job.after) spec.mutable_order()->add_after(batch);
  for (const uint32_t batch : job.after_any) spec.mutable_order()->add_after_any(batch);
  if (job.after_each != 0) spec.mutable_order()->set_after_each(job.after_each);
  spec.set_allow_stale(job.allow_stale);
}

}  // namespace

std::string FieldOfJob(const std::string& option) {
  if (option == "--secret") return "Job::secrets";
  return "Job::" + absl::StrReplaceAll(option.substr(2), {{"-", "_"}});
}

Options OptionsOf(const ClusterOptions& given) {
  Options options;
  options.controller = OrVariable(given.controller, "FANMILL_CONTROLLER");
  options.key_file = OrVariable(given.key_file, "FANMILL_KEY");
  options.insecure_network = given.insecure_network;
  if (given.patience.count() < 1 || given.patience > kLongestDuration) {
    ThrowInvalid("ClusterOptions::patience must be between 1 ms and 10 years");
  }
  options.patience = given.patience;
  OrThrow(FindCluster(options.controller, options.key_file,
                      {options.insecure_network, options.patience}));
  return options;
}

pb::Spec SpecOf(const Job& job) {
  if (!job.handler.empty() + !job.tool.empty() + !job.command.empty() != 1) {
    ThrowInvalid("a Job needs exactly one of handler, tool and command");
  }
  pb::Spec spec = NewSpec(job.handler);
  if (job.handler.empty()) {
    SetProgram(job, spec);
    CheckEnvironment(job);
  } else {
    CheckHandler(job);
  }
  SetTerms(job, spec);
  return spec;
}

void CheckCost(std::chrono::microseconds cost) {
  if (cost.count() >= 0 && cost <= kLongestDuration) return;
  ThrowInvalid("the expected run time of a task must be between 0 and 10 years");
}

void CheckValue(uint64_t task, std::string_view value, const pb::Spec& spec) {
  const bool may_be_large = spec.files().large_values();
  const uint64_t limit = may_be_large ? kBlockBytesMax : kTaskPayloadBytesMax;
  if (value.size() <= limit) return;
  const char* const cure = may_be_large || !IsTool(spec.handler()) ? "" : ", or set Job::use_store";
  ThrowInvalid(absl::StrCat("the value at index ", task, " has ", value.size(),
                            " bytes; the limit is ", limit,
                            ". Put it into a file and pass the file's name", cure));
}

}  // namespace fanmill::client
