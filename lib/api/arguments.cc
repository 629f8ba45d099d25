#include "lib/api/arguments.h"

#include <cstdlib>
#include <filesystem>
#include <string>
#include <system_error>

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

Duration CheckedDuration(const char* field, std::chrono::milliseconds duration, int least_ms = 0) {
  if (duration.count() >= least_ms && duration <= kLongestDuration) return duration;
  ThrowInvalid(absl::StrCat(field, " must be between ", least_ms, " ms and 10 years"));
}

std::string CheckedName(const char* field, const std::string& name) {
  if (name.size() <= kNameBytesMax && IsUtf8(name)) return name;
  ThrowInvalid(absl::StrCat(field, " must be UTF-8 text of at most ", kNameBytesMax, " bytes"));
}

void RefuseNul(const std::string& text) {
  if (text.find('\0') == std::string::npos) return;
  ThrowInvalid(absl::StrCat("'", Printable(text, kTypedBytesShown),
                            "' in the Job contains a NUL byte, which a program cannot receive"));
}

void SetHandler(const Job& job, pb::Spec& spec) {
  if (job.handler == "exec" || job.handler == "tool") {
    ThrowInvalid(absl::StrCat("the handler '", job.handler,
                              "' needs a program; set Job::command or Job::tool instead"));
  }
  if (!job.cwd.empty() || !job.env.empty()) {
    ThrowInvalid("Job::cwd and Job::env need a tool or a command; a handler uses the worker's");
  }
  spec.set_handler(CheckedName("Job::handler", job.handler));
}

void SetProgram(const Job& job, pb::Spec& spec) {
  spec.set_handler(job.tool.empty() ? "exec" : "tool");
  const std::vector<std::string>& argv = job.tool.empty() ? job.command : job.tool;
  spec.mutable_argv()->Assign(argv.begin(), argv.end());
  for (const std::string& word : argv) RefuseNul(word);
  if (argv[0].empty()) ThrowInvalid("the name of the Job's program is empty");
  if (spec.name().empty()) spec.set_name(Printable(argv[0], kTypedBytesShown));
  if (job.command.empty()) return;
  const Template command(RecipeOf(spec));
  if (!command.error().empty()) ThrowInvalid("Job::command: " + command.error());
}

void SetEnvironment(const Job& job, pb::Spec& spec) {
  for (const std::string& pair : job.env) {
    RefuseNul(pair);
    if (pair.starts_with('=') || pair.find('=') == std::string::npos) {
      ThrowInvalid(absl::StrCat("invalid entry '", Printable(pair, kTypedBytesShown),
                                "' in Job::env (expected NAME=VALUE)"));
    }
    spec.add_env(pair);
  }
  RefuseNul(job.cwd);
  std::error_code error;
  const auto cwd = std::filesystem::absolute(job.cwd.empty() ? "." : job.cwd, error);
  spec.set_cwd(cwd.lexically_normal().string());
  if (error)
    ThrowInvalid("the current directory no longer exists; set Job::cwd to an absolute path");
}

void SetTerms(const Job& job, pb::Spec& spec) {
  OrThrow(WriteTerms(
      {job.cpus, job.memory, job.need, job.on, job.not_on, job.priority, job.max_running}, spec,
      FieldOfJob));
  for (const uint32_t batch : job.after) spec.mutable_order()->add_after(batch);
  for (const uint32_t batch : job.after_any) spec.mutable_order()->add_after_any(batch);
  if (job.after_each != 0) spec.mutable_order()->set_after_each(job.after_each);
}

}  // namespace

std::string FieldOfJob(const std::string& option) {
  return "Job::" + absl::StrReplaceAll(option.substr(2), {{"-", "_"}});
}

Options OptionsOf(const ClusterOptions& given) {
  Options options;
  options.controller = OrVariable(given.controller, "FANMILL_CONTROLLER");
  options.key_file = OrVariable(given.key_file, "FANMILL_KEY");
  options.insecure_network = given.insecure_network;
  options.patience = CheckedDuration("ClusterOptions::patience", given.patience, 1);
  OrThrow(FindCluster(options.controller, options.key_file));
  return options;
}

pb::Spec SpecOf(const Job& job) {
  if (!job.handler.empty() + !job.tool.empty() + !job.command.empty() != 1) {
    ThrowInvalid("a Job needs exactly one of handler, tool and command");
  }
  if (job.retries > kRetriesMax)
    ThrowInvalid(absl::StrCat("Job::retries must be at most ", kRetriesMax));
  pb::Spec spec = NewSpec(job.handler);
  spec.set_name(CheckedName("Job::name", job.name));
  if (job.no_rerun && job.retries > 0) ThrowInvalid("Job::no_rerun excludes Job::retries");
  spec.set_retries(job.retries);
  spec.set_no_rerun(job.no_rerun);
  spec.set_timeout_us(CheckedDuration("Job::timeout", job.timeout).count());
  spec.set_grace_us(CheckedDuration("Job::grace", job.grace).count());
  if (job.handler.empty()) {
    SetProgram(job, spec);
    SetEnvironment(job, spec);
  } else {
    SetHandler(job, spec);
  }
  SetTerms(job, spec);
  return spec;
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
