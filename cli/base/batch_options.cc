#include "cli/base/batch_options.h"

#include <algorithm>
#include <optional>

#include "cli/base/command_words.h"
#include "cli/base/handler_options.h"
#include "lib/core/limits.h"
#include "lib/daemon/flags.h"

namespace fanmill::cli {
namespace {

constexpr uint32_t kMinWorkersMax = 1'000'000;

// For parallel, -N0 runs COMMAND once for each value, without the value.
std::string WhyNotWithoutValues(std::string& text) {
  return text == "0" ? "each task gets a value; use -I{} to run COMMAND without the value" : "";
}

std::string WhyNoHalt(const std::string& text) {
  return std::string(ParseHalt(text).status().message());
}

}  // namespace

void BatchOptions::AddTo(CommandSpec& app) {
  app.AddOption(
         kCommandName, command,
         "the program to run for each value, and its arguments. Without COMMAND, each value is "
         "itself a command for /bin/sh")
      ->Usage("[--] [COMMAND [ARGS...]] [::: VALUES...]");
  AddInputTo(app);
  app.option_group = kExecutionOptions;
  app.AddFlag("--shell", shell,
              "run COMMAND with /bin/sh; it must be one word, and values in it are quoted");
  AddSettingsTo(app);
  AddHaltTo(app);
  Option* const declared = app.FindOption("--expect");
  declared->text =
      "expected run time of a task, such as 50ms, or the placeholder of the value that contains "
      "it, such as {cost}. Long tasks start first, and the report shows the total. With the word "
      "size, tasks with large files start first";
  app.AddOption("--expect-from", expect_from,
                "expect the run times that the same tasks had in an earlier batch or in a joblog; "
                "a new task gets the median")
      ->Check(NotEmpty)
      ->Excludes(declared)
      ->ValueName("BATCH|JOBLOG")
      ->Group(kTimeOptions);
  app.option_group = kExecutionOptions;
  AddHandlerOptions(app, *this);
  files.AddTo(app);
  files.AddForeignNamesTo(app);
}

void BatchOptions::AddSettingsTo(CommandSpec& app) {
  AddExecutionTo(app);
  sharing.AddTo(app);
  AddFailuresTo(app);
  AddTimesTo(app);
}

void BatchOptions::AddHaltTo(CommandSpec& app) {
  app.AddOption("--halt", halt,
                "stop early, depending on how tasks end: soon,fail=1 starts no more tasks after a "
                "failure, and now,fail=1 also kills the running ones; fail=10% and success=1 work "
                "too")
      ->Check(WhyNoHalt)
      ->ValueName("WHEN,WHY=N")
      ->Group(kFailureOptions);
}

void BatchOptions::AddInputTo(CommandSpec& app) {
  app.option_group = kInputOptions;
  auto* from_file = app.AddOption("-a,--arg-file", file, "read values from FILE")
                        ->Check(NotEmpty)
                        ->ValueName("FILE")
                        ->Default("stdin");
  auto* nul_ended = app.AddFlag("-0,--null", nul, "values end in NUL, as from find -print0");
  app.AddFlag("-r,--no-run-if-empty", skip_blank, "skip blank lines");
  auto* comma = app.AddFlag("--csv", csv, "lines are rows of CSV, with the columns {1}, {2} ...");
  auto* separated =
      app.AddOption("-C,--colsep", colsep, "split lines into columns at TEXT, such as ';' or '\\t'")
          ->Check(NotEmpty)
          ->ValueName("TEXT");
  auto* named = app.AddFlag("--header", header,
                            "the first line, or the first value after each :::, contains names "
                            "for {NAME}. With --csv, these names also find the separator, and a "
                            "header below a title");
  auto* json = app.AddFlag("--jsonl", jsonl,
                           "lines are JSON: an object with {KEY}, or an array with {1}, {2} ...");
  auto* from_array =
      app.AddOption("--array", array,
                    "the values are the numbers FIRST-LAST[:STEP], or a list such as 2,7,20-30; "
                    "%N at the end stands for --max-running N")
          ->Check(NotEmpty)
          ->ValueName("RANGE");
  auto* together = app.AddOption("-n,--max-args", per_task,
                                 "give each task N values: {1}, {2} ...; with --pipe, N records")
                       ->Check(WhyNotWithoutValues)
                       ->Range(1, UINT32_MAX)
                       ->ValueName("N")
                       ->ShowDefault();
  app.AddOption("-I,--replace", replace,
                "use TEXT instead of {} as the placeholder; if COMMAND does not contain it, no "
                "value is added")
      ->Check(NotEmpty)
      ->ValueName("TEXT");
  for (auto* other : {from_file, nul_ended, json, comma, separated, named}) {
    from_array->Excludes(other);
  }
  for (auto* other : {nul_ended, comma, separated, named, together}) json->Excludes(other);
  for (auto* other : {comma, separated}) other->Excludes(nul_ended);
  pipe.AddTo(app);
}

void BatchOptions::AddExecutionTo(CommandSpec& app) {
  app.option_group = kExecutionOptions;
  app.AddFlag("--dry-run", dry_run,
              "print the command of each task, or its value for a tool, and run nothing");
  app.AddOption("--cwd", cwd, "run the tasks in DIR")
      ->Check(NotEmpty)
      ->ValueName("DIR")
      ->Default("this directory");
  app.AddOption("--env", env, "set a variable for the tasks; NAME alone copies its current value")
      ->ValueName("NAME[=VALUE]");
  app.AddFlag("--hold", hold, "do not start the batch before: fanmill start BATCH");
  app.AddOption("--min-workers", min_workers, "start when N workers are ready")
      ->ShowDefault()
      ->Range(1, kMinWorkersMax)
      ->ValueName("N");
  app.AddOption("--name", name, "name of the batch in lists and reports")
      ->Check(FitsName)
      ->ValueName("NAME")
      ->Default("the name of the program");
}

void BatchOptions::AddFailuresTo(CommandSpec& app) {
  app.option_group = kFailureOptions;
  auto* further = app.AddOption("--retries", retries, "retry a failed task up to N times")
                      ->ShowDefault()
                      ->Range(0, kRetriesMax)
                      ->ValueName("N");
  app.AddOption("--retry-on", retry_on,
                "with --retries, retry only these failures: exit codes such as 75,100-110, "
                "timeout, signal or signal:9, not-started")
      ->ShowDefault()
      ->Check(NotEmpty)
      ->Needs(further)
      ->ValueName("LIST");
  app.AddOption("--retry-delay", retry_delay,
                "with --retries, wait before a retry; with MAX, twice as long each time, up to "
                "MAX. A random part of up to 50% is added")
      ->ShowDefault()
      ->Check(NotEmpty)
      ->Needs(further)
      ->ValueName("DURATION[,MAX]");
  app.AddFlag("--no-rerun", no_rerun,
              "never start a task twice: if its worker dies, is stopped or stays silent, the task "
              "ends as lost")
      ->Excludes(further);
}

void BatchOptions::AddTimesTo(CommandSpec& app) {
  app.option_group = kTimeOptions;
  app.AddOption("--timeout", timeout,
                "stop an attempt that takes longer, such as 30s or 10m; 200% is twice the median "
                "run time")
      ->Check(NotEmpty)
      ->ValueName("DURATION");
  app.AddOption("--grace", grace,
                "time from SIGTERM to SIGKILL when a task is stopped; also how long background "
                "processes may outlive their task")
      ->ShowDefault()
      ->Check(NotEmpty)
      ->ValueName("DURATION");
  app.AddOption("--expect", expect, "expected run time of a task, such as 50ms")
      ->Check(NotEmpty)
      ->ValueName("DURATION");
  app.AddOption("--start-timeout", start_timeout,
                "after this long, start with as few as one worker")
      ->Check(NotEmpty)
      ->ValueName("DURATION");
}

bool BatchOptions::ReadsStdin() const {
  const bool listed =
      std::ranges::any_of(command, [](const std::string& word) { return word.starts_with(":::"); });
  return array.empty() && !listed && (file.empty() || file == "-");
}

std::optional<std::string> BatchOptions::ExpectColumn() const {
  if (!expect.starts_with('{') || !expect.ends_with('}')) return std::nullopt;
  return expect.substr(1, expect.size() - 2);
}

}  // namespace fanmill::cli
