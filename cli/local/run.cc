// fanmill run: a batch on this machine alone, in a cluster of its own inside this process.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/input/block_source.h"
#include "batch/options/foreign_options.h"
#include "cli/batch/submit.h"
#include "cli/local/run_environment.h"
#include "cli/local/run_on_hosts.h"
#include "cli/local/run_order.h"
#include "cli/local/run_state.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr char kAboutRun[] =
    "Run a command for each input value, in parallel.\n\n"
    "The values are the lines of stdin, or the words after :::. Each value takes the place of {} "
    "in COMMAND, or is added at its end. Several ::: give every combination, and :::+ pairs its "
    "values with those of the list before. Options for Fanmill come before COMMAND.";

constexpr char kRunExamples[] =
    "  ls *.log | fanmill run gzip\n"
    "  find . -name '*.txt' -print0 | fanmill run -0 -j8 cp {} {.}.bak\n"
    "  fanmill run -k echo {1}-{2} ::: a b ::: 1 2 3\n"
    "  fanmill run --shell 'sort {} | uniq -c > {.}.count' ::: *.txt\n"
    "  fanmill run --csv --header -a hosts.csv ping -c1 {ip}\n"
    "  fanmill run -a urls.txt --retries 3 --timeout 10m curl -sSO\n"
    "  fanmill run --offer gpu=0,1 --need gpu=1 --memory 8G ./train ::: a b c\n"
    "  ls *.png | fanmill run --tool python3 resize.py\n"
    "  fanmill run --hosts node1,node2 --send {} --return . ./count.sh ::: *.txt\n\n"
    "Ctrl-C lets the running tasks finish. A second Ctrl-C kills them, and so does one Ctrl-\\ or "
    "SIGTERM. Ctrl-Z also pauses the tasks. fanmill continue resumes a run that did not finish.\n\n"
    "Exit codes: 0 all tasks succeeded, 1 a task failed, 2 wrong usage, 3 stopped by --halt "
    "because of failures, 5 Fanmill itself failed (disk full, output incomplete), 128+N ended by "
    "signal N.";

// Later it would be whatever was opened first.
absl::Status CheckStdin(const RunOptions& options) {
  if (!options.ReadsStdin() || fcntl(STDIN_FILENO, F_GETFD) >= 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "stdin is closed, so there are no values: use -a FILE, ::: or --array");
}

RunFacts FactsOf(const CommandLine& line, const RunOptions& options) {
  RunFacts facts;
  facts.words = line.words;
  std::error_code error;  // the directory may be gone
  facts.directory = std::filesystem::current_path(error);
  facts.began_s = std::time(nullptr);
  facts.durability = line.Names("--state") ? Durability::kFull : Durability::kOs;
  facts.token = client::BatchToken::New();
  facts.lineage = RandomId();
  if (!options.batch.file.empty()) facts.file = FileFacts::Of(options.batch.file);
  facts.implies_csv = ImpliesCsv(options.batch);
  NoteEnvironment(facts);
  return facts;
}

int Run(const CommandLine& line, const RunOptions& options) {
  if (absl::Status fits = options.Check(); !fits.ok()) return Complain(fits);
  for (const absl::Status& open : {CheckStdin(options), options.CheckStdout()}) {
    if (!open.ok()) return Complain(open);
  }
  RunOrder order;
  order.options = options;
  order.facts = FactsOf(line, options);
  if (options.batch.dry_run) return RunKept(std::move(order));
  if (absl::Status fits = order.worker.FitTo(options); !fits.ok()) return Complain(fits);
  if (absl::Status kept = KeepOrder(order); !kept.ok()) return Complain(kept);
  return RunKept(std::move(order));
}

// The same as submit --wait.
int RunOnCluster(const CommandLine& line, const RunOptions& options, bool names_slots) {
  if (names_slots) {
    return Complain(
        absl::InvalidArgumentError("the workers of the cluster set how many tasks run at once "
                                   "(fanmill-worker --slots): drop either -j or --controller"));
  }
  if (absl::Status fits = options.CheckForCluster("--controller"); !fits.ok())
    return Complain(fits);
  return SubmitAndWait(line.cluster, options.batch, options.output, options.progress);
}

// The option of all commands, with a text and a default of its own.
void AddController(CommandSpec& run, const Option& common) {
  run.AddAlias("--controller", common,
               "run the tasks on the cluster of this controller, as fanmill submit --wait does")
      ->Default("on this machine")
      ->Group(kClusterOptions);
}

}  // namespace

void AddRun(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<RunOptions>();
  CommandSpec* run = app.AddSubcommand("run", kAboutRun);
  run->footer = absl::StrCat(kPlaceholders, "\n", kRunExamples);
  options->AddTo(*run);
  run->lists_cluster_options = true;
  AddController(*run, *app.FindOption("--controller"));
  auto hosts = std::make_shared<RunHosts>();
  hosts->AddTo(*run);
  run->run = [&line, options, hosts, run] {
    options->batch.command = line.command;
    const absl::Status meant = RefuseOtherMeaning(*run, line, options->batch);
    if (!meant.ok()) return Complain(meant);
    if (!hosts->lists.empty()) {
      const absl::Status open = CheckStdin(*options);
      return open.ok() ? RunOnHosts(line, *options, *hosts) : Complain(open);
    }
    return line.Names("--controller")
               ? RunOnCluster(line, *options, run->FindOption("--slots")->is_given)
               : Run(line, *options);
  };
}

}  // namespace fanmill::cli
