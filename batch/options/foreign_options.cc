#include "batch/options/foreign_options.h"

#include <algorithm>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "lib/core/printable.h"
#include "lib/flags/option_text.h"

namespace fanmill::cli {
namespace {

constexpr struct {
  const char* foreign;
  const char* own;
} kNames[] = {{"--jobs,--max-procs,--maxprocs", "--slots"},
              {"--bar,--eta", "--progress"},
              {"--lb,--linebuffer,--line-buffered,--linebuffered", "--line-buffer"},
              {"--dryrun,--dr", "--dry-run"},
              {"-N,--max-replace-args", "--max-args"},
              {"--argfile", "--arg-file"},
              {"--jl", "--joblog"},
              {"--res,--result", "--results"},
              {"--halt-on-error", "--halt"},
              {"--job-name", "--name"}};

// Fanmill always does what these ask for.
constexpr const char* kNeedless[] = {"--group,--silent,--plain",
                                     "--gnu,--will-cite,--willcite,--no-notice,--nonotice,--nn",
                                     "--parsable"};

// The names of a row mean the same. Long names also match without their inner hyphens.
constexpr struct {
  const char* options;
  const char* instead;
} kInstead[] = {
    // Input.
    {"-d --delimiter", "each line is a value; use: tr , '\\n' | fanmill run COMMAND"},
    {"-E -e --eof", "use: sed '/^END$/,$d' list | fanmill run COMMAND"},
    {"-L -l --max-lines",
     "each line is a task, and -n N takes N lines. To make each word an argument, use --colsep ' ' "
     "if all lines have as many words, or else: sed 's/^/COMMAND /' list | fanmill run. "
     "With --pipe, give -n a multiple of a record's lines: for FASTQ (-L4), use -n 40000 or "
     "--recstart @"},
    {"--link --xapply", "write :::+ between lists to pair their values: ::: a b :::+ 1 2"},
    {"--skip-first-line",
     "use: tail -n +2 list | fanmill run COMMAND; or --header to name columns"},
    {"--trim", "use: sed 's/^ *//; s/ *$//' list | fanmill run COMMAND"},
    {"--shuf", "use: shuf list | fanmill run COMMAND"},
    {"--filter", "use: grep PATTERN list | fanmill run COMMAND"},
    {"--round-robin --round --tee --shard --bin --group-by",
     "--pipe starts one task for each block, in the order of the input; --block SIZE or -n N sets "
     "the size of a block"},
    {"--cat --fifo", "with --pipe, COMMAND can open its block as /dev/stdin"},
    {"--regexp --remove-rec-sep --rrs",
     "--recend and --recstart take literal text, and the blocks keep every byte"},
    {"--shebang", "use: fanmill run -a FILE COMMAND"},
    // COMMAND and its arguments.
    {"-i", "{} is the placeholder by default; -I TEXT changes it"},
    {"-s --max-chars --show-limits -m --xargs", "-n N sets how many values a command gets"},
    {"-X",
     "-n N sets how many values a command gets, but the text around {} is not repeated: add it "
     "first, as in: sed 's/.*/pict&.jpg/' list | fanmill run -n 1000 touch"},
    {"-x --exit", "-n N gives a command N values, or as many as fit"},
    {"--plus --rpl --parens", "use the shell: --shell 'f={}; echo ${f%.*.*}'"},
    {"-q --quote",
     "COMMAND needs no quotes, because no shell runs it (except with --shell); remove the option"},
    {"--shell-quote", "--dry-run prints the commands with quotes"},
    {"--wrap", "use --shell 'COMMAND'"},
    {"--process-slot-var", "use $FANMILL_SLOT, or {%} in COMMAND"},
    {"--record-env --export", "tasks get the current variables; --env NAME=VALUE sets another one"},
    {"--wd --workdir --chdir", "use --cwd DIR"},
    // How tasks run.
    {"-j -P --slots --jobs --max-procs --ntasks",
     "the workers of the cluster set how many tasks run at once (fanmill-worker --slots); "
     "--max-running N sets a lower limit for the batch"},
    {"--limit --load", "only -j and --max-running limit how many tasks run at once"},
    {"--mem --mem-per-cpu --mem-per-gpu --memfree --memsuspend --noswap",
     "--memory 8G reserves that much for each task, and kills a task that uses more; with 8G,32G, "
     "that task runs again with more"},
    {"-c --cpus-per-task --cpus-per-gpu --mincpus --cores --threads",
     "--cpus N gives each task N slots"},
    {"--cpu-bind", "--pin binds each task to its own CPUs"},
    {"--exclusive", "--cpus N gives each task N slots; use all slots of a worker as N"},
    {"-G --gres --gpu --gpus --gpus-per-task --gpus-per-node",
     "--need gpu=N gives each task N GPUs"},
    {"--licenses",
     "--need NAME=COUNT gives each task items of a resource (fanmill-worker --offer)"},
    {"-w --nodelist --constraint --partition",
     "--on TAGS chooses the workers of a cluster by their tags or hosts"},
    {"--on --not-on --priority --after --after-any --after-each",
     "this option is for batches on a cluster; use fanmill submit --wait"},
    {"--delay --line-buffer --lb -u --ungroup --report",
     "only fanmill run on this machine has this option"},
    {"--nice",
     "use: nice fanmill run COMMAND; on a cluster, --priority -1 lets other batches go first"},
    {"--time", "--timeout 10m stops an attempt that takes longer"},
    {"--term-seq", "--grace sets the time from SIGTERM to SIGKILL"},
    {"--requeue", "--retries N runs a failed task again"},
    {"--fg --tty --tmux --tmux-pane -o --open-tty", "tasks run without a terminal"},
    {"--semaphore --semaphore-name --id --bg",
     "write the commands to one list: for i in 1 2 3; do echo \"./job $i\"; done | fanmill run "
     "-j2"},
    {"--dependency",
     "on a cluster, use --after BATCHES for afterok, --after-any BATCHES for afterany, and "
     "--after-each BATCH for aftercorr"},
    {"--resume", "fanmill continue resumes a run, without a log"},
    {"--resume-failed --retry-failed",
     "fanmill continue --failed runs the failed tasks again, and fanmill retry does so on a "
     "cluster"},
    // Output.
    {"-p --interactive -t --verbose -v",
     "--dry-run prints the commands, and --joblog FILE records them"},
    {"--tagstring --ctag --ctagstring", "--tag starts each line with the task's values"},
    {"--files --output-as-files --error", "--results DIR writes the outputs to files"},
    {"--latest-line --ll", "--progress shows how many tasks have ended"},
    {"--color --colour --color-failed",
     "Fanmill prints outputs as they are; -u lets the tasks print to the terminal themselves"},
    {"--tmpdir --tempdir --compress --compress-program",
     "outputs that do not fit into memory wait in the directory of --state DIR"},
    {"--sqlmaster --sqlworker --sqlandworker --sql",
     "--output jsonl prints results that a database can load"},
    // Other machines.
    {"--nodes --mpi",
     "each task runs on one host; fanmill exec --nodes N COMMAND starts one command on N hosts"},
    {"-S --hosts --sshlogin --sshloginfile --slf --ssh --sshdelay -M --controlmaster",
     "use fanmill run --hosts node1,node2 or --hosts ./FILE; or start a cluster with fanmill up "
     "node1 node2, then use fanmill submit --wait"},
    {"--hostgroups --hgrp",
     "on a cluster (fanmill up node1 node2), fanmill submit --on TAGS chooses the workers"},
    {"--onall --nonall", "use: fanmill run --tag ssh {} COMMAND ::: node1 node2"},
};

}  // namespace

void AddForeignNames(CommandSpec& command) {
  for (const auto& [foreign, own] : kNames) {
    const Option* option = command.FindOption(own);
    if (option != nullptr) command.AddAlias(foreign, *option)->Group(kUnlisted);
  }
  for (const char* names : kNeedless) command.Add(names, Option::Takes::kNothing)->Group(kUnlisted);
}

absl::Status RefuseOtherMeaning(const CommandSpec& command, const CommandLine& line,
                                const BatchOptions& options) {
  const std::vector<std::string>& words = line.command;
  const bool is_missing = words.empty() || words[0].starts_with(":::");
  const char* option = command.FindOption("--max-args")->is_given ? "-n"
                       : options.skip_blank                       ? "-r"
                                                                  : nullptr;
  if (is_missing && options.handler == "exec" && option != nullptr) {
    return absl::InvalidArgumentError(absl::StrCat(
        option, " needs COMMAND. Without COMMAND, each value runs as a command itself: to print ",
        "the values, use echo as COMMAND; to run them, remove ", option));
  }
  // For xargs and parallel, the value of --replace is optional, and stands behind a =.
  const bool apart = std::ranges::find(line.options, "--replace") != line.options.end();
  const bool is_used = std::ranges::any_of(words, [&options](const std::string& word) {
    return absl::StrContains(word, options.replace);
  });
  if (!apart || is_used) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--replace '", Printable(options.replace, kTypedBytesShown),
                   "': COMMAND does not contain this placeholder. {} works without --replace; to "
                   "run COMMAND without the value, use -I"));
}

std::string InsteadOf(const std::string& word) {
  const std::string name =
      WithoutHyphens(word.substr(0, word.starts_with("--") ? word.find('=') : 2));
  for (const auto& [options, instead] : kInstead) {
    for (const absl::string_view each : absl::StrSplit(options, ' ')) {
      if (WithoutHyphens(std::string(each)) == name) return instead;
    }
  }
  return "";
}

}  // namespace fanmill::cli
