// fanmill submit: streams tasks to a cluster, and with --wait their outputs back.
#include "cli/batch/submit.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "batch/input/dry_run.h"
#include "batch/input/run_times.h"
#include "batch/input/task_source.h"
#include "batch/input/task_values.h"
#include "batch/options/batch_options.h"
#include "batch/options/foreign_options.h"
#include "batch/options/own_command.h"
#include "batch/options/remote.h"
#include "batch/options/shell_script.h"
#include "batch/options/software.h"
#include "batch/submit/file_sender.h"
#include "cli/batch/fresh_inputs.h"
#include "cli/batch/measured_times.h"
#include "cli/batch/send_batch.h"
#include "fleet/outlast_outage.h"
#include "lib/client/batch_writer.h"
#include "lib/client/connection.h"
#include "lib/client/directory_writer.h"
#include "lib/client/named_variables.h"
#include "lib/command/caller_variables.h"
#include "lib/core/secrets.h"
#include "lib/core/status_macros.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr char kAboutSubmit[] =
    "Send a batch of tasks to a cluster.\n\n"
    "The command prints the number of the batch, and the batch runs in the background. With "
    "--wait, it prints the outputs of the tasks instead.\n\n"
    "The values are the lines of stdin, or the words after :::. Each value takes the place of {} "
    "in COMMAND, or is added at its end. Several ::: give every combination, and :::+ pairs its "
    "values with those of the list before. Options for Fanmill come before COMMAND.";

// -h lists the first options of these examples.
constexpr char kSubmitExamples[] =
    "  seq 100 | fanmill submit --wait echo task {}\n"
    "  fanmill submit --wait --shell 'sort {} | uniq -c' ::: /etc/*.conf\n"
    "  fanmill submit --wait --send {} --return {.}.out ./count.sh {} ::: *.txt\n"
    "  fanmill submit --cpus 4 --memory 8G,32G --retries 2 -a rates ./train {}\n"
    "  fanmill submit --array 1-1000 --need gpu --timeout 10m ./simulate {}\n"
    "  fanmill submit --expect {cost} --csv --header -a runs.csv ./job {name}\n"
    "  fanmill submit --after-each last -a rates ./evaluate {}\n"
    "  batch=$(fanmill submit --hold -a jobs.txt ./job {})\n"
    "  fanmill start $batch; fanmill wait $batch; fanmill report $batch";

constexpr uint64_t kTasksCheckedFirst = 100'000;

struct SubmitOptions {
  BatchOptions batch;
  WaitOptions waiting;
};

absl::Status ExpectEarlierTimes(const ClusterOptions& options, const SubmitOptions& submit,
                                const pb::Spec& spec, TaskSource& source) {
  const std::string& earlier = submit.batch.expect_from;
  if (earlier.empty()) return absl::OkStatus();
  if (!NamesBatch(earlier)) return source.ExpectJoblog(earlier, submit.waiting.output.joblog, spec);
  const auto cluster = ConnectPatiently(options);
  if (!cluster.ok()) return cluster.status();
  absl::StatusOr<RunTimes> times = ReadRunTimes(**cluster, earlier);
  if (times.ok()) return source.Expect(*std::move(times));
  return {times.status().code(), absl::StrCat("--expect-from: ", times.status().message())};
}

void PrintNoTasks(const BatchOptions& options, const TaskSource& source) {
  const bool may_be_one = options.handler == "exec" && !options.command.empty() &&
                          options.ReadsStdin() && !options.pipe.any();
  Say(absl::StrCat("there are no tasks: ", source.if_empty(),
                   may_be_one ? ". To run COMMAND once, without values, use fanmill exec" : ""));
}

// Returns "" if the input is not a file with a name.
std::string PathOfInput(const BatchOptions& batch) {
  return batch.ReadsStdin() ? PathOfStdin() : batch.file;
}

// Returns true if the values are on the command line or in a regular file.
bool HasValuesAtHand(const BatchOptions& batch) {
  if (batch.pipe.any()) return false;
  std::error_code error;
  return (batch.file.empty() && !batch.ReadsStdin()) ||
         std::filesystem::is_regular_file(PathOfInput(batch), error);
}

absl::StatusOr<client::InputCheck> PrepareSubmit(const ClusterOptions& options,
                                                 const SubmitOptions& submit, pb::Spec& spec) {
  const BatchOptions& batch = submit.batch;
  if (batch.per_task == 1) spec.set_array(batch.array);
  if (batch.dry_run || !batch.sharing.HasOrder()) return client::InputCheck();
  pb::Spec copy = spec;
  const auto common = TakeCommonPaths(copy);
  const bool sends = !spec.files().sent().empty() || (common.ok() && !common->empty());
  const InputUse use{.waits = submit.waiting.wait,
                     .sends = sends || !batch.each.empty() || batch.pipe.any(),
                     .sends_stdin = batch.pipe.any() && batch.ReadsStdin()};
  const auto cluster = ConnectPatiently(options);
  if (!cluster.ok()) return cluster.status();
  absl::StatusOr<client::InputCheck> check = PrepareOrder(**cluster, batch.sharing, use, spec);
  if (!check.ok()) return check;
  const std::string input = PathOfInput(batch);
  const absl::Status fresh = batch.pipe.any()     ? check->CheckSent(spec, ".", input)
                             : batch.each.empty() ? check->CheckValues(spec, input)
                                                  : check->CheckGlob(spec, batch.each);
  return fresh.ok() ? check : fresh;
}

// Checks the common paths, and the first tasks of an input that can be read twice. A refusal then
// leaves no batch behind.
absl::Status CheckInputs(const BatchOptions& batch, pb::Spec spec,
                         const std::vector<std::string>& common, client::InputCheck& check) {
  absl::Status fresh = check.CheckSoftware(spec);
  for (const std::string& path : common) fresh.Update(check.CheckSent(spec, spec.cwd(), path));
  if (!check.ChecksTasks(spec) || batch.ReadsStdin() || !HasValuesAtHand(batch)) return fresh;
  spec.clear_names();
  absl::StatusOr<TaskSource> source = TaskSource::Open(batch, spec, kNewestRules, true);
  TaskSource::Task task;
  for (uint64_t number = 1; source.ok() && fresh.ok() && number <= kTasksCheckedFirst; ++number) {
    if (source->Next(Seconds(1), task).value_or(Got::kEnd) != Got::kOne) break;
    fresh = check.CheckTask(spec, task.payload, number);
  }
  return fresh;
}

// With a ticket, the variables are chosen before the first value is read. R200
absl::Status CheckVariablesOfValue(const pb::Spec& spec, std::string_view command) {
  const std::string text(command);
  for (const std::string& name : client::NamedVariables({text}, {})) {
    const bool is_read =
        absl::StrContains(text, "$" + name) || absl::StrContains(text, "${" + name);
    if (!is_read || name == "PATH" || std::getenv(name.c_str()) == nullptr ||
        !VariableForTask(name + "=").has_value() || SetsSecret(name, spec) ||
        std::ranges::count(spec.env(), name, VariableName) > 0)
      continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "a value uses your variable ", name,
        ", but a ticket sends only those that COMMAND names; add --env ", name, " or --clean-env"));
  }
  return absl::OkStatus();
}

void DescribeDirectory(const BatchOptions& batch, TaskSource& source, pb::Spec& spec) {  // R289
  if (batch.terms.contains("--cwd")) return;
  client::DirectoryWriter directory(spec);
  if (batch.pipe.any()) return directory.Close();  // The blocks name no files.
  if (!HasValuesAtHand(batch)) return;
  for (uint64_t number = 1; directory.WantsTasks(); ++number) {
    const std::optional<std::string_view> payload = source.Peek();
    if (!payload.has_value()) return directory.Close();
    directory.AddTask(*payload, number);
  }
}

// Completes the spec.
absl::StatusOr<NewBatch> ReadCommonInputs(const BatchOptions& options, pb::Spec& spec,
                                          client::InputCheck& check) {
  ASSIGN_OR_RETURN(const std::vector<std::string> paths, TakeCommonPaths(spec));
  RETURN_IF_ERROR(CheckInputs(options, spec, paths, check));
  RETURN_IF_ERROR(CheckRemotesOf(spec, options.each));
  RETURN_IF_ERROR(AddRemoteTools(spec));
  NewBatch batch;
  RETURN_IF_ERROR(HashCommonFiles(paths, spec, batch.common.emplace()));
  RETURN_IF_ERROR(PackWithProgress(spec, batch.software));
  batch.spec = spec;
  return batch;
}

int Submit(ClusterOptions options, const SubmitOptions& submit,
           const ClusterStart& start = nullptr) {
  if (absl::Status fits = submit.waiting.Check(); !fits.ok()) return Complain(fits);
  absl::StatusOr<pb::Spec> spec = submit.batch.ToSpec();
  if (!spec.ok()) return Complain(spec.status());
  if (absl::Status exists = CheckDirectory(*spec); !exists.ok()) return Complain(exists);
  absl::StatusOr<client::InputCheck> check = PrepareSubmit(options, submit, *spec);
  if (!check.ok()) return Complain(check.status());
  absl::StatusOr<TaskSource> source = TaskSource::Open(submit.batch, *spec);
  if (!source.ok()) return Complain(source.status());
  const absl::Status expects = ExpectEarlierTimes(options, submit, *spec, *source);
  if (!expects.ok()) return Complain(expects);
  if (submit.batch.dry_run) return DryRun(*source, *spec);
  if (submit.batch.pipe.stream) RecordPipedFile(PathOfInput(submit.batch), *spec);
  absl::StatusOr<NewBatch> batch = ReadCommonInputs(submit.batch, *spec, *check);
  if (!batch.ok()) return Complain(batch.status());
  DescribeDirectory(submit.batch, *source, batch->spec);
  if (const std::string notice = check->Notice(*spec); !notice.empty()) Say(notice);
  const absl::StatusOr<ClusterOptions> started = start ? start() : options;
  if (!started.ok()) return Complain(started.status());
  options = *started;
  NewTasks tasks;
  tasks.are_typed = submit.batch.ReadsStdin() && isatty(STDIN_FILENO) != 0;
  tasks.are_at_hand = HasValuesAtHand(submit.batch) && spec->files().sent().empty();
  tasks.add = [&](client::BatchWriter& writer, FileSender& sender,
                  const std::function<bool()>& interrupted, TaskValues* values) {
    const bool may_lack = spec->inherits() && writer.cluster().connection().HasTicket() &&
                          RunsEachValue(ArgumentsOf(*spec), spec->replace());
    if (may_lack || check->ChecksTasks(*spec)) {
      writer.OnAdd([&, may_lack](std::string_view payload) {
        if (may_lack) RETURN_IF_ERROR(CheckVariablesOfValue(*spec, payload));
        return check->ChecksTasks(*spec) ? check->CheckTask(*spec, payload, writer.added() + 1)
                                         : absl::OkStatus();
      });
    }
    absl::Status added = sender.AddAll(*source, interrupted, values);
    if (added.ok() && writer.added() == 0) PrintNoTasks(submit.batch, *source);
    return added;
  };
  return SendBatch(options, *std::move(batch), tasks, submit.waiting);
}

}  // namespace

int SubmitAndWait(const ClusterOptions& cluster, const BatchOptions& batch,
                  const OutputOptions& output, bool progress, const ClusterStart& start) {
  return Submit(cluster, {batch, {.wait = true, .progress = progress, .output = output}}, start);
}

void AddSubmit(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<SubmitOptions>();
  CommandSpec* submit = app.AddSubcommand("submit", kAboutSubmit);
  submit->footer = absl::StrCat(kPlaceholders, "\n", kSubmitExamples);
  options->batch.AddTo(*submit);
  options->batch.AddClusterOptionsTo(*submit);
  options->waiting.AddTo(*submit);
  AddForeignNames(*submit);
  submit->run = [&line, options, submit] {
    options->batch.command = line.command;
    const absl::Status meant = RefuseOtherMeaning(*submit, line, options->batch);
    if (!meant.ok()) return Complain(meant);
    return Submit(line.cluster, *options);
  };
}

}  // namespace fanmill::cli
