#include "batch/options/batch_options.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "batch/options/handler_options.h"
#include "lib/daemon/flags.h"
#include "lib/terminal/command_words.h"

namespace fanmill::cli {
namespace {

// For parallel, -N0 runs COMMAND once for each value, without the value.
std::string WhyNotWithoutValues(std::string& text) {
  return text == "0" ? "each task gets a value; use -I{} to run COMMAND without the value" : "";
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
  AddTermsTo(app, client::Term::Scope::kManyTasks);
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
  app.option_group = kExecutionOptions;
  app.AddFlag("--dry-run", dry_run,
              "print the command of each task, or its value for a tool, and run nothing");
  AddTermsTo(app, client::Term::Scope::kAnyBatch);
}

void BatchOptions::AddClusterOptionsTo(CommandSpec& app) {
  AddTermsTo(app, client::Term::Scope::kCluster);
  sharing.AddTo(app);
}

void BatchOptions::AddTermsTo(CommandSpec& app, client::Term::Scope scope) {
  for (const client::Term& term : client::AllTerms()) {
    if (term.scope == scope) AddTerm(app, term, terms);
  }
}

Option& AddTerm(CommandSpec& app, const client::Term& term, client::BatchTerms& terms) {
  using Takes = Option::Takes;
  const bool is_flag = term.value_name.empty();
  const Takes takes = term.is_list ? Takes::kManyValues : Takes::kOneValue;
  Option& option = *app.Add(term.name, is_flag ? Takes::kNothing : takes, term.help);
  option.Group(term.group)->ValueName(std::string(term.value_name))->Default(term.default_text);
  option.store = [&terms, &term](const Option::Values& values) { terms[term.name] = values; };
  if (term.most != 0) {
    option.range = absl::StrCat(term.least, " to ", term.most);
    option.Check([&term](std::string& value) { return term.CheckRange(value); });
  }
  if (!is_flag && !term.may_be_empty) option.Check(NotEmpty);
  if (term.needs != nullptr) option.Needs(app.FindOption(term.needs));
  if (term.excludes != nullptr) option.Excludes(app.FindOption(term.excludes));
  return option;
}

void BatchOptions::AddInputTo(CommandSpec& app) {
  app.option_group = kInputOptions;
  auto* from_file = app.AddOption("-a,--arg-file", file, "read values from FILE")
                        ->Check(NotEmpty)
                        ->ValueName("FILE")
                        ->Default("stdin");
  auto* nul_ended = app.AddFlag("-0,--null", nul, "values end in NUL, as from find -print0");
  app.AddFlag("-r,--no-run-if-empty", skip_blank, "skip blank lines");
  auto* comma = app.AddFlag("--csv", csv, "lines are rows of CSV; {1} is the first column");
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
  auto* from_glob = app.AddOption("--each", each,
                                  "the values are the local or remote files that match GLOB, "
                                  "sorted; put it in quotes. It may have *, ?, [] and **")
                        ->Check(NotEmpty)
                        ->ValueName("GLOB")
                        ->Excludes(from_array);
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
    from_glob->Excludes(other);
  }
  for (auto* other : {nul_ended, comma, separated, named, together}) json->Excludes(other);
  for (auto* other : {comma, separated}) other->Excludes(nul_ended);
  pipe.AddTo(app);
}

std::string BatchOptions::ValueOf(const char* option, const char* absent) const {
  const auto given = terms.find(option);
  return given == terms.end() ? absent : given->second.front();
}

bool BatchOptions::ReadsStdin() const {
  const bool listed =
      std::ranges::any_of(command, [](const std::string& word) { return word.starts_with(":::"); });
  return array.empty() && each.empty() && !listed && (file.empty() || file == "-");
}

std::optional<std::string> BatchOptions::ExpectColumn() const {
  const std::string expect = ValueOf("--expect");
  if (!expect.starts_with('{') || !expect.ends_with('}')) return std::nullopt;
  return expect.substr(1, expect.size() - 2);
}

}  // namespace fanmill::cli
