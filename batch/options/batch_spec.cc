// Checks the options of a batch, and makes its spec from them.
#include <filesystem>
#include <optional>
#include <system_error>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "batch/options/batch_options.h"
#include "batch/options/handler_options.h"
#include "batch/options/shell_script.h"
#include "batch/options/software.h"
#include "batch/options/value_lists.h"
#include "lib/client/batch_writer.h"
#include "lib/command/template.h"
#include "lib/core/duration_text.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

absl::Status Wrong(const std::string& sentence) { return absl::InvalidArgumentError(sentence); }

std::string Quoted(const std::string& text) {
  return absl::StrCat("'", Printable(text, kTypedBytesShown), "'");
}

using Words = std::vector<std::string>;

absl::Status CheckCommand(const BatchOptions& options, const Words& command) {
  if (command.empty()) {
    if (!options.each.empty())
      return Wrong("COMMAND is missing: name the program for the files of --each");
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
  const std::string shown = options.name_of("--array") + " " + Quoted(options.array);
  uint32_t limit = 0;
  if (!absl::SimpleAtoi(options.array.substr(percent + 1), &limit) || limit == 0) {
    return Wrong(shown +
                 ": the limit after % must be a number of at least 1 and come last, as in "
                 "1-100%10; omit it for no limit");
  }
  if (spec.max_running() != 0 && spec.max_running() != limit) {
    return Wrong(absl::StrCat(shown, " and ", options.name_of("--max-running"), " ",
                              spec.max_running(), " set different limits; remove one of them"));
  }
  spec.set_max_running(limit);
  return absl::OkStatus();
}

// Without COMMAND the values themselves are commands, as a person types them.
void AddCommand(const BatchOptions& options, const Words& command, pb::Spec& spec) {
  if (command.empty()) {
    for (const char* word : {"/bin/sh", "-c", "{}"}) spec.add_argv(word);
    spec.clear_replace();
  } else {
    spec.mutable_argv()->Assign(command.begin(), command.end());
    spec.set_shell(options.shell);
    if (options.shell)
      PointProgramAtSoftware(spec.software().folder(), spec.cwd(), *spec.mutable_argv(0));
  }
}

}  // namespace

absl::StatusOr<Duration> DurationOption(const char* option, const std::string& text) {
  if (text.empty()) return Duration::max();
  if (const std::optional<Duration> duration = ParseDuration(text)) return *duration;
  return Wrong(absl::StrCat(option, " ", Quoted(text),
                            " is not a duration (expected a value such as 50ms, 1.5s, 1h30m, 2d or "
                            "01:30:00, up to 10 years)"));
}

absl::StatusOr<pb::Spec> BatchOptions::ToSpec() const {
  absl::StatusOr<CommandAndLists> words = SplitValueLists(command);
  if (!words.ok()) return words.status();
  if (absl::Status is = CheckHandlerWith(*this, words->command); !is.ok()) return is;
  pb::Spec spec = client::NewSpec(handler);
  if (!words->command.empty())
    spec.set_name(Printable(ProgramNameOf(words->command[0]), kTypedBytesShown));
  spec.set_costs_only_rank(ExpectsSize());
  const bool expects_by_task = ExpectColumn().has_value() || ExpectsSize();
  const absl::Status settings = WriteSettings(spec, expects_by_task);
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

absl::Status BatchOptions::WriteSettings(pb::Spec& spec, bool expects_by_task) const {
  client::BatchTerms all = terms;
  all.insert({"--cwd", {"."}});
  if (expects_by_task) all.erase("--expect");
  const absl::Status written = client::WriteTerms(all, spec, name_of);
  return written.ok() ? AddArrayLimit(*this, spec) : written;
}

}  // namespace fanmill::cli
