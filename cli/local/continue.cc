// fanmill continue: a run that did not end well, taken up where it was left.
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/local/earlier_outputs.h"
#include "cli/local/embedded_cluster.h"
#include "cli/local/failed_tasks.h"
#include "cli/local/kept_values.h"
#include "cli/local/run_choice.h"
#include "cli/local/run_environment.h"
#include "cli/local/run_order.h"
#include "cli/local/run_progress.h"
#include "cli/local/run_state.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/os/process.h"
#include "lib/os/user.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr char kAboutContinue[] =
    "Resume a fanmill run that did not finish.\n\n"
    "This works after Ctrl-C, after a kill, and, with --state, after a power failure. The run "
    "resumes with its original command line and directory, and does not repeat finished tasks. "
    "The values that it has read must be the same as before, and so must the programs and the "
    "variables that its command names. If the run had read only a part of stdin, send all input "
    "again, or end it with -a /dev/null.";

constexpr char kContinueExamples[] =
    "  fanmill continue                       # the last run\n"
    "  fanmill continue --list\n"
    "  fanmill continue 17 >> results.txt     # adds the remaining outputs\n"
    "  fanmill continue 17 --all-output | sort\n"
    "  seq 1000 | fanmill continue 17         # with the same input again\n"
    "  fanmill continue 17 --failed\n"
    "  fanmill continue 17 --failed --memory 8G\n\n"
    "Exit codes: 0 all tasks succeeded, 1 a task failed, 2 wrong usage or changed input, 3 stopped "
    "by --halt, 5 Fanmill itself failed, 128+N ended by signal N.";

constexpr size_t kWordShownBytesMax = 40;
constexpr std::string_view kChangeableTerms[] = {"--memory", "--ok-exit", "--timeout"};

struct ContinueOptions {
  std::string run = "last";
  bool failed = false;
  bool list = false;
  bool all_output = false;
  bool new_env = false;
  std::string file;                 // -a; empty: as it was
  uint32_t slots = 0;               // 0: as it was
  std::vector<std::string> offers;  // empty: as they were
  client::BatchTerms terms;
  bool progress = false;
  std::string state;
};

std::string WhyNoRun(const std::string& text) {
  uint64_t number = 0;
  if (text == "last" || (absl::SimpleAtoi(text, &number) && number > 0)) return "";
  return absl::StrCat("'", Printable(text, kWordShownBytesMax),
                      "' is not the number of a run; to see the runs: fanmill continue --list");
}

// The next round: the tasks that failed in the one that has ended.
absl::Status BeginAgain(RunOrder& order) {
  const KeptRun& kept = *order.kept;
  const bool synced = order.facts.durability == Durability::kFull;
  auto progress = ProgressFile::Open(kept.ProgressOf(order.facts.round), synced);
  if (!progress.ok()) return progress.status();
  const RunProgress& shown = progress->last();
  const bool has_begun = order.facts.round > 1 && shown.batch == 0;  // and then failed to start
  if (has_begun) return absl::OkStatus();
  if (!shown.over()) {
    return absl::InvalidArgumentError(
        absl::StrCat("--failed: run ", kept.number(), " has unfinished tasks (", shown.ended(),
                     " of ", shown.sealed ? "" : "at least ", shown.tasks,
                     " done). Resume it first: fanmill continue ", kept.number()));
  }
  auto failed = FailedTasksFile::Read(kept.FailedOf(order.facts.round));
  if (!failed.ok()) return failed.status();
  if (failed->empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("--failed: no task of run ", kept.number(), " failed"));
  }
  if (!order.KeepsNumbers() && failed->back().number != failed->size()) {
    Say("an older version of Fanmill started this run, so {#} and FANMILL_TASK_ID count from 1 "
        "again");
  }
  ++order.facts.round;
  order.facts.token = client::BatchToken::New();
  return order.facts.Write(kept.path());
}

absl::StatusOr<RunOrder> OrderOf(const ContinueOptions& options, const std::string& state) {
  RunOrder order;  // first: it notes where it was typed
  absl::StatusOr<uint64_t> number = NumberOf(options.run, state);
  if (!number.ok()) return number.status();
  absl::StatusOr<KeptRun> kept = KeptRun::TakeUp(state, *number);
  if (!kept.ok()) return kept.status();
  absl::StatusOr<RunFacts> facts = RunFacts::Read(kept->path());
  if (!facts.ok()) return facts.status();
  if (absl::Status noted = NotePrinted(*kept, *facts); !noted.ok()) return noted;
  // The user may mean another run, also with an old number from the shell's history.
  if (options.run == "last" || isatty(STDERR_FILENO) != 0)
    Say(absl::StrCat("resuming ", DescribeRun(*number, *facts)));
  absl::StatusOr<RunOptions> typed = RunOptions::FromWords(facts->words);
  if (!typed.ok()) return typed.status();
  const std::string file = options.file == "-" ? "-" : AbsolutePath(options.file);
  if (!facts->directory.empty() && chdir(facts->directory.c_str()) != 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        "cannot change to ", facts->directory, ", the directory of the run: ", ErrorText(errno)));
  }
  order.options = *std::move(typed);
  if (facts->implies_csv) order.options.batch.csv = true;
  if (!facts->list.empty()) order.options.batch.file = facts->list;
  if (!file.empty()) {
    order.options.batch.file = file;
    // It is no file that the run has read, so that its values are compared in any case.
    facts->file = FileFacts::Of(file).has_value() ? std::optional(FileFacts()) : std::nullopt;
    order.has_new_list = true;
  }
  order.options.state = state;
  order.options.output.spool_directory = kept->path();
  if (options.slots > 0) order.options.slots = options.slots;
  if (!options.offers.empty()) order.options.offers = options.offers;
  for (const auto& [name, values] : options.terms) facts->terms[name] = values;
  for (const auto& [name, values] : facts->terms) order.options.batch.terms[name] = values;
  order.options.progress = order.options.progress || options.progress;
  order.facts = *std::move(facts);
  order.kept = *std::move(kept);
  order.goes_on = true;
  return order;
}

absl::Status ResumeEnvironment(RunOrder& order, bool is_new) {
  if (is_new) {
    NoteEnvironment(order.facts);
    return absl::OkStatus();
  }
  if (order.facts.umask.has_value()) umask(*order.facts.umask);
  BatchOptions batch = order.options.batch;
  batch.terms["--env"] = order.facts.env;
  const absl::StatusOr<pb::Spec> spec = batch.ToSpec();
  return spec.ok() ? CheckEnvironment(*spec, order.facts) : spec.status();
}

// Unless what was lost has been put back since.
absl::Status BeginAnewIfLost(const RunOrder& order) {
  const KeptRun& run = *order.kept;
  if (!run.ToldOfLoss()) return absl::OkStatus();
  const auto progress = ProgressFile::Open(run.ProgressOf(order.facts.round), false);
  if (!progress.ok()) return progress.status();
  const absl::StatusOr<KeptBatch> kept = ReadKeptValues(
      JournalIn(run.path(), kManifest), order.facts.durability, order.facts.token, {});
  if (!kept.ok()) return kept.status();
  if (LacksTasks(*kept, progress->last())) run.ForgetTasks(order.facts.round);
  return absl::OkStatus();
}

int Continue(const CommandLine& line, const ContinueOptions& options) {
  const std::string named = AbsolutePath(options.state);
  const std::vector<std::string> states =
      line.Names("--state") ? std::vector{named} : StatesWithRuns(named);
  if (options.list) return ListRuns(states);
  absl::StatusOr<RunOrder> order = OrderOf(options, StateWithRun(options.run, states));
  if (!order.ok()) return Complain(order.status());
  absl::Status fits = order->options.CheckStdout();
  if (fits.ok()) fits = order->worker.FitTo(order->options);
  if (fits.ok()) fits = ResumeEnvironment(*order, options.new_env);
  if (fits.ok()) fits = BeginAnewIfLost(*order);
  if (fits.ok() && options.failed) fits = BeginAgain(*order);
  if (fits.ok()) fits = ResumeOutputs(*order, options.all_output);
  if (!fits.ok()) return Complain(fits);
  return RunKept(*std::move(order));
}

}  // namespace

void AddContinue(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<ContinueOptions>();
  CommandSpec* command = app.AddSubcommand("continue", kAboutContinue);
  command->footer = kContinueExamples;
  command->AddOption("RUN", options->run, "number of the run, as run and --list print it, or last")
      ->Check(WhyNoRun)
      ->ShowDefault()
      ->ValueName("");
  command->option_group = kExecutionOptions;
  auto* failed =
      command->AddFlag("--failed", options->failed,
                       "run the failed tasks again, once all tasks of the run have ended");
  command->AddFlag(
      "--new-env", options->new_env,
      "accept the current programs, variables and umask, although the run began with others");
  AddSlots(*command, options->slots, "as before");
  AddOffers(*command, options->offers, "as before");
  for (const client::Term& term : client::AllTerms()) {
    if (std::ranges::count(kChangeableTerms, term.name) == 0) continue;
    AddTerm(*command, term, options->terms).Default("as before");
  }
  command->option_group = kOutputOptions;
  auto* all = command->AddFlag("--all-output", options->all_output,
                               "print the outputs of all tasks, also those that the run printed "
                               "before. Up to 1 GiB of them is stored; tasks with more run again");
  command->AddFlag("--list", options->list, "list the runs that can be resumed")
      ->Excludes(failed)
      ->Excludes(all);
  command->AddFlag("--progress", options->progress,
                   "show progress even where it is off by default");
  options->state = DefaultState();
  command->option_group = kInputOptions;
  command
      ->AddOption("-a,--arg-file", options->file,
                  "read the values from FILE, for example if they came from <( )")
      ->Check(NotEmpty)
      ->ValueName("FILE")
      ->Default("as before");
  AddStateDirectory(*command, options->state, "the --state directory of the run");
  command->run = [&line, options] { return Continue(line, *options); };
}

}  // namespace fanmill::cli
