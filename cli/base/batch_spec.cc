// Checks the options of a batch, and makes its spec from them.
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <system_error>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "cli/base/batch_options.h"
#include "cli/base/command.h"
#include "cli/base/handler_options.h"
#include "cli/base/shell_script.h"
#include "cli/base/value_lists.h"
#include "lib/client/batch_writer.h"
#include "lib/core/duration_text.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/retry_on.h"

namespace fanmill::cli {
namespace {

absl::Status Wrong(const std::string& sentence) { return absl::InvalidArgumentError(sentence); }

std::string Quoted(const std::string& text) {
  return absl::StrCat("'", Printable(text, kTypedBytesShown), "'");
}

using Words = std::vector<std::string>;

absl::Status CheckCommand(const BatchOptions& options, const Words& command) {
  if (command.empty()) {
    if (options.array.empty()) return absl::OkStatus();  // each value is a command
    return Wrong("COMMAND is missing: the numbers of --array cannot be commands");
  }
  if (command[0].empty()) {
    return Wrong("COMMAND starts with an empty word; is a shell variable unset?");
  }
  if (command[0] == ":" && options.header) {
    return Wrong("--header takes no value: remove the ':'");
  }
  if (options.shell) {
    if (command.size() == 1) return absl::OkStatus();
    return Wrong(
        "--shell needs COMMAND as one word: put it in quotes, as in --shell 'sort {} | uniq'");
  }
  std::error_code error;
  if (command.size() == 1 && command[0].find(' ') != std::string::npos &&
      !std::filesystem::exists(command[0], error)) {
    return Wrong(absl::StrCat("there is no program ", Quoted(command[0]),
                              ": remove the quotes, or add --shell to run it with /bin/sh"));
  }
  return absl::OkStatus();
}

// "200%" of the median.
absl::StatusOr<uint32_t> Percent(const std::string& text) {
  uint32_t percent = 0;
  const std::string number = text.substr(0, text.size() - 1);
  if (absl::SimpleAtoi(number, &percent) && percent > 100 && percent <= kTimeoutPercentMax) {
    return percent;
  }
  return Wrong(absl::StrCat("--timeout ", Quoted(text),
                            ": a percentage of the median run time must be above ",
                            "100% and at most ", kTimeoutPercentMax, "%, such as 200%"));
}

absl::Status AddTimeoutPercent(const BatchOptions& options, pb::Spec& spec) {
  absl::StatusOr<uint32_t> percent = Percent(options.timeout);
  if (!percent.ok()) return percent.status();
  if (IsTool(spec.handler())) {
    return Wrong(absl::StrCat("--timeout ", Quoted(options.timeout),
                              ": a tool needs a duration, such as 30s"));
  }
  if (spec.handler() != "exec") {
    return Wrong(absl::StrCat("--timeout ", Quoted(options.timeout),
                              " works only with COMMAND: --handler ", spec.handler(),
                              " takes a duration"));
  }
  spec.set_timeout_percent(*percent);
  return absl::OkStatus();
}

absl::Status AddDurations(const BatchOptions& options, pb::Spec& spec) {
  const bool is_percent = options.timeout.ends_with('%');
  if (is_percent) {
    if (absl::Status percent = AddTimeoutPercent(options, spec); !percent.ok()) return percent;
  }
  const struct {
    const char* option;
    std::string text;
    void (pb::Spec::*set)(uint64_t);
  } all[] = {{"--timeout", is_percent ? "" : options.timeout, &pb::Spec::set_timeout_us},
             {"--start-timeout", options.start_timeout, &pb::Spec::set_start_timeout_us},
             {"--grace", options.grace, &pb::Spec::set_grace_us}};
  for (const auto& each : all) {
    const absl::StatusOr<Duration> duration = DurationOption(each.option, each.text);
    if (!duration.ok()) return duration.status();
    if (!each.text.empty()) (spec.*each.set)(duration->count());
  }
  for (const auto& limit : {all[0], all[1]}) {
    if (ParseDuration(limit.text) != Duration{0}) continue;
    return Wrong(absl::StrCat(limit.option, " ", Quoted(limit.text),
                              " is not possible; omit the option for no limit"));
  }
  return absl::OkStatus();
}

absl::Status AddExpected(const BatchOptions& options, pb::Spec& spec) {
  if (options.expect.empty()) return absl::OkStatus();
  const absl::StatusOr<Duration> expected = DurationOption("--expect", options.expect);
  if (expected.ok()) spec.set_expected_us(expected->count());
  return expected.status();
}

absl::Status AddHalt(const BatchOptions& options, pb::Spec& spec) {
  const absl::StatusOr<std::optional<pb::Halt>> halt = ParseHalt(options.halt);
  if (halt.ok() && halt->has_value()) *spec.mutable_halt() = **halt;
  return halt.status();
}

absl::Status AddRetries(const BatchOptions& options, pb::Spec& spec) {
  spec.set_retries(options.retries);
  spec.set_no_rerun(options.no_rerun);
  std::string why;
  const std::optional<RetryOn> on = RetryOn::Parse(options.retry_on, &why);
  if (!on) return Wrong(absl::StrCat("--retry-on ", Quoted(options.retry_on), ": ", why));
  on->PackInto(spec);
  const size_t comma = options.retry_delay.find(',');
  const std::optional<Duration> first = ParseDuration(options.retry_delay.substr(0, comma));
  const std::optional<Duration> most =
      comma == std::string::npos ? first : ParseDuration(options.retry_delay.substr(comma + 1));
  if (!first || !most) {
    return Wrong(absl::StrCat("--retry-delay ", Quoted(options.retry_delay),
                              " is not a duration: write 2s to wait 2 s each time, or 100ms,10s to "
                              "double the wait each time, up to 10 s"));
  }
  if (*most < *first) {
    return Wrong(absl::StrCat("--retry-delay ", Quoted(options.retry_delay),
                              ": the longest delay must come last, as in 100ms,10s"));
  }
  spec.set_retry_delay_us(first->count());
  spec.set_retry_delay_max_us(most->count());
  return absl::OkStatus();
}

absl::Status AddEnvironment(const BatchOptions& options, pb::Spec& spec) {
  for (const std::string& variable : options.env) {
    if (variable.find('=') != std::string::npos && variable[0] != '=') {
      spec.add_env(variable);
      continue;
    }
    const char* value = std::getenv(variable.c_str());
    if (value == nullptr) {
      return Wrong(absl::StrCat("--env ", Quoted(variable),
                                ": the variable is not set; set it, or use --env NAME=VALUE"));
    }
    spec.add_env(absl::StrCat(variable, "=", value));
  }
  return absl::OkStatus();
}

absl::Status AddReplace(const BatchOptions& options, pb::Spec& spec) {
  if (options.replace.size() > kNameBytesMax || !IsUtf8(options.replace)) {
    return Wrong(absl::StrCat("-I ", Quoted(options.replace),
                              ": the text must be UTF-8, of at most ", kNameBytesMax, " bytes"));
  }
  spec.set_replace(options.replace);
  return absl::OkStatus();
}

// Slurm's --array 1-100%10 stands for --max-running 10.
absl::Status AddArrayLimit(const BatchOptions& options, pb::Spec& spec) {
  const size_t percent = options.array.find('%');
  if (percent == std::string::npos) return absl::OkStatus();
  const std::string shown = "--array " + Quoted(options.array);
  uint32_t limit = 0;
  if (!absl::SimpleAtoi(options.array.substr(percent + 1), &limit) || limit == 0) {
    return Wrong(shown +
                 ": the limit after % must be a number of at least 1 and come last, as in "
                 "1-100%10; omit it for no limit");
  }
  if (spec.max_running() != 0 && spec.max_running() != limit) {
    return Wrong(absl::StrCat(shown, " and --max-running ", spec.max_running(),
                              " set different limits; remove one of them"));
  }
  spec.set_max_running(limit);
  return absl::OkStatus();
}

absl::Status AddTerms(const BatchOptions& options, pb::Spec& spec) {
  return client::WriteTerms(options.sharing.terms, spec);
}

// Without COMMAND the values themselves are commands, as a person types them.
void AddCommand(const BatchOptions& options, const Words& command, pb::Spec& spec) {
  if (command.empty()) {
    for (const char* word : {"/bin/sh", "-c", "{}"}) spec.add_argv(word);
    spec.clear_replace();
  } else {
    spec.mutable_argv()->Assign(command.begin(), command.end());
    spec.set_shell(options.shell);
  }
}

// The spec has no directory if the current one is gone.
void AddDirectory(const BatchOptions& options, pb::Spec& spec) {
  std::error_code error;
  const std::filesystem::path path =
      std::filesystem::absolute(options.cwd.empty() ? "." : options.cwd, error);
  if (!error) spec.set_cwd(path.lexically_normal().string());
}

// Writes all settings but --expect, which may depend on the input.
absl::Status AddSettings(const BatchOptions& options, pb::Spec& spec) {
  spec.set_min_workers(options.min_workers);
  spec.set_hold(options.hold);
  if (!options.name.empty()) spec.set_name(options.name);
  if (HasCommand(spec.handler())) AddDirectory(options, spec);
  for (const auto add :
       {AddDurations, AddRetries, AddHalt, AddEnvironment, AddTerms, AddArrayLimit}) {
    if (absl::Status added = add(options, spec); !added.ok()) return added;
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Duration> DurationOption(const char* option, const std::string& text) {
  if (text.empty()) return Duration::max();
  if (const std::optional<Duration> duration = ParseDuration(text)) return *duration;
  return Wrong(absl::StrCat(
      option, " ", Quoted(text),
      " is not a duration (expected a value such as 50ms, 1.5s, 2m or 1h, up to 10 years)"));
}

absl::StatusOr<std::optional<pb::Halt>> ParseHalt(const std::string& text) {
  if (text == "never") return std::optional<pb::Halt>();
  pb::Halt halt;
  absl::string_view rest = text;
  halt.set_now(absl::ConsumePrefix(&rest, "now,"));
  const bool has_when = halt.now() || absl::ConsumePrefix(&rest, "soon,");
  halt.set_on_ok(absl::ConsumePrefix(&rest, "success="));
  const bool has_why = halt.on_ok() || absl::ConsumePrefix(&rest, "fail=");
  const bool is_percent = absl::ConsumeSuffix(&rest, "%");
  uint64_t number = 0;
  const bool has_number = rest.find_first_not_of("0123456789") == absl::string_view::npos &&
                          absl::SimpleAtoi(rest, &number) && number > 0 &&
                          !(is_percent && number > 100);
  if (!has_when || !has_why || !has_number) {
    return Wrong(
        absl::StrCat(Quoted(text),
                     " is not WHEN,WHY=N: write soon,fail=1 to start no more tasks after the first "
                     "failure, now,fail=10% to kill the running tasks when 10% have failed, "
                     "now,success=1 to stop at the first success, or never"));
  }
  is_percent ? halt.set_percent(static_cast<uint32_t>(number)) : halt.set_count(number);
  return std::optional(halt);
}

absl::StatusOr<pb::Spec> BatchOptions::ToSpec() const {
  absl::StatusOr<CommandAndLists> words = SplitValueLists(command);
  if (!words.ok()) return words.status();
  if (absl::Status is = CheckHandlerWith(*this, words->command); !is.ok()) return is;
  pb::Spec spec = client::NewSpec(handler);
  if (!words->command.empty()) spec.set_name(Printable(words->command[0], kTypedBytesShown));
  spec.set_costs_only_rank(ExpectsSize());
  const bool expects_by_task = ExpectColumn().has_value() || ExpectsSize();
  const absl::Status settings = expects_by_task ? AddSettings(*this, spec) : WriteSettings(spec);
  if (!settings.ok()) return settings;
  if (absl::Status replaced = AddReplace(*this, spec); !replaced.ok()) return replaced;
  if (absl::Status fits = CheckPipe(*this); !fits.ok()) return fits;
  if (absl::Status written = files.WriteTo(spec); !written.ok()) return written;
  if (!HasCommand(handler)) return spec;
  if (tool_start_timeout > Duration{0}) {
    spec.add_env(kToolStartTimeoutEntry + FormatDuration(tool_start_timeout));
  }
  if (absl::Status is = CheckCommand(*this, words->command); !is.ok()) return is;
  AddCommand(*this, words->command, spec);
  if (absl::Status added = AddPipe(pipe, spec); !added.ok()) return added;
  if (const std::string note = NoteOnShellSigns(words->command); !note.empty()) Say(note);
  return spec;
}

absl::Status BatchOptions::WriteSettings(pb::Spec& spec) const {
  const absl::Status added = AddSettings(*this, spec);
  return added.ok() ? AddExpected(*this, spec) : added;
}

}  // namespace fanmill::cli
