// fanmill pipeline: its options, and the verb `run`.
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/options/remote.h"
#include "cli/local/pipeline_site.h"
#include "cli/local/run_options.h"
#include "cli/local/run_state.h"
#include "cli/pipeline/verbs.h"
#include "fleet/record/cluster_record.h"
#include "fleet/supervisor/drivers.h"
#include "lib/client/outage.h"
#include "lib/flags/checks.h"
#include "lib/net/keys.h"
#include "lib/net/own_cluster.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"
#include "pipeline/driver/flight.h"
#include "pipeline/graph/project.h"

namespace fanmill::pipeline {
namespace {

constexpr char kAboutPipeline[] =
    "Run stages that pass files to each other, here or on a cluster.\n\n"
    "FILE lists the stages in TOML, or single tasks if its name ends in .jsonl. A task starts when "
    "its inputs exist, and a second run repeats only what has changed. To resume a run, type the "
    "same command again.";

constexpr char kPipelineFooter[] =
    "  fanmill pipeline plan             # what would run, why, and for how long\n"
    "  fanmill pipeline run              # on this machine\n"
    "  fanmill pipeline submit --wait    # on the cluster, also after a logout\n"
    "  fanmill pipeline status           # likewise: wait, cancel\n"
    "  fanmill pipeline clean            # delete products that no task returns\n"
    "  fanmill pipeline report --html report.html\n\n"
    "Main keys of each [[stage]] in FILE:\n"
    "  name = \"count\"                    a unique name\n"
    "  each = \"texts/*.txt\"              one task for each file\n"
    "  run = \"wc {} > counts/{/.}\"       the script\n"
    "  send = \"{}\"                       the files that it reads\n"
    "  return = \"counts/{/.}\"            the files that it writes\n"
    "  log = \"logs/{/.}\"                 the file for its output\n\n"
    "A script fails at a failed command, also inside a pipe, and at an unset variable.\n\n"
    "docs/PIPELINES.md is the guide. docs/reference/pipelines.md has all keys, and the form with "
    "JSON Lines.\n\n"
    "Exit codes: 0 success, 1 a task failed or a source changed, 2 wrong usage or a fault in FILE, "
    "3 cancelled or stopped by --halt, 4 the timeout expired, 5 the run has stopped or Fanmill "
    "itself failed, 6 a "
    "worker did not confirm, 128+N ended by signal N.";

struct Verb {
  const char* name;
  int (*run)(const Request&);
  std::string_view options;
};

constexpr Verb kVerbs[] = {
    {"plan", Plan,
     "--set --remote --force --until --accept --keep-temporary --slots --offer --json --dot"},
    {"run", Run, "--set --remote --force --until --accept --keep-temporary --halt --slots --offer"},
    {"submit", Submit, "--set --remote --force --until --accept --keep-temporary --halt --wait"},
    {"status", Status, "--json"},
    {"wait", Wait, "--timeout"},
    {"cancel", Cancel, ""},
    {"report", Report, "--json --html"},
    {"clean", Clean, "--set --remote --dry-run"},
};

struct Typed {
  std::string verb;
  Words forced;
  Words until;
  Words assignments;
  Words accepted;
  Words remotes;
  bool keeps_temporary = false;
  std::string halt = "never";
  Request request;
};

absl::Status CheckOptions(const CommandSpec& command, const Verb& verb) {
  for (const auto& option : command.options) {
    const auto takes = [&](const Verb& each) {
      return each.options.find(option->Name()) != std::string_view::npos;
    };
    if (!option->is_given || takes(verb)) continue;
    const Verb* const other = std::ranges::find_if(kVerbs, takes);
    if (other == std::end(kVerbs)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "pipeline ", verb.name, " has no option ", option->Name(), "; drop it, or use pipeline ",
        option->Name() == "--dry-run" ? "plan" : other->name));
  }
  return absl::OkStatus();
}

// The order does not name the user's own cluster, whose address and key may change with the next
// `fanmill up`. It names that of a ticket, which outlives a shutdown in this state directory.
void WriteCluster(const cli::ClusterOptions& typed, const std::string& state, rows::Order& order) {
  order.set_insecure_network(typed.insecure_network);
  const bool is_own = fleet::IsRecordedController(state, typed.controller);
  if (is_own && typed.key.empty()) return;
  cli::ClusterOptions found = typed;
  const bool is_found = FindCluster(found.controller, found.key, {typed.insecure_network}).ok();
  const bool has_ticket = is_found && LoadKeyFile(found.key).value_or(KeyPair()).ticket.has_value();
  if (is_own && !has_ticket) return;
  order.set_controller((has_ticket ? found : typed).controller);
  order.set_key_file(
      cli::AbsolutePath((has_ticket || !typed.controller.empty() ? found : typed).key));
}

int RunVerb(const CommandSpec& command, const cli::CommandLine& line, Typed& typed) {
  const Verb& verb = *std::ranges::find(kVerbs, typed.verb, &Verb::name);
  if (const absl::Status fits = CheckOptions(command, verb); !fits.ok()) return cli::Complain(fits);
  if (verb.run == Run && line.Names("--controller")) {
    return cli::Complain(absl::InvalidArgumentError(
        "pipeline run uses only this machine; for --controller, use pipeline submit --wait"));
  }
  if (const auto both = std::ranges::find_first_of(typed.accepted, typed.forced);
      both != typed.accepted.end()) {
    return cli::Complain(absl::InvalidArgumentError(
        absl::StrCat("--accept and --force both name ", PathText(*both), "; drop one of them")));
  }
  Request& request = typed.request;
  rows::Order& order = request.order;
  order.set_run(RandomId());
  order.set_is_strict(true);
  order.set_began_unix_us(DriverTime().count());
  std::error_code error;
  const std::filesystem::path file = std::filesystem::absolute(request.shown, error);
  order.set_file(std::filesystem::weakly_canonical(file.parent_path(), error) / file.filename());
  for (std::string& entry : ProcessVariables()) order.add_variables(std::move(entry));
  order.mutable_forced()->Assign(typed.forced.begin(), typed.forced.end());
  order.mutable_until()->Assign(typed.until.begin(), typed.until.end());
  order.mutable_assignments()->Assign(typed.assignments.begin(), typed.assignments.end());
  order.mutable_accepted()->Assign(typed.accepted.begin(), typed.accepted.end());
  order.set_keeps_temporary(typed.keeps_temporary);
  pb::Spec spec = client::NewSpec("exec");
  if (const absl::Status read = client::WriteTerms({{"--halt", {typed.halt}}}, spec); !read.ok())
    return cli::Complain(read);
  *order.mutable_halt() = spec.halt();
  order.set_umask(umask(0));
  umask(order.umask());
  request.state = cli::AbsolutePath(request.state.empty() ? OwnState() : request.state);
  request.folder = RunFolder::Of(request.state, order.file());
  order.mutable_remotes()->Assign(typed.remotes.begin(), typed.remotes.end());
  // Without the remote folders of the last run, the record would lose their products.
  if (verb.run == Clean && typed.remotes.empty())
    *order.mutable_remotes() =
        request.folder.ReadSummary().value_or(rows::Summary()).asked().remotes();
  cli::OwnRemoteSettings().state = request.state;
  WriteCluster(line.cluster, request.state, order);
  return verb.run(request);
}

void AddDriver(CommandSpec& app) {
  const auto words = std::make_shared<std::pair<std::string, std::string>>();
  CommandSpec& drive = *app.AddSubcommand(fleet::kDriverCommand,
                                          "Send the tasks of a pipeline to the cluster.\n\nfanmill "
                                          "pipeline submit starts this command.");
  drive.heading = kUnlisted;
  drive.option_group = kGeneralOptions;
  drive.AddOption("RUN", words->second, "the folder of the run")->Required();
  drive.AddOption("--state", words->first, "directory of the cluster")->ValueName("DIR");
  drive.run = [words] { return Drive(words->first, RunFolder(words->second)); };
}

}  // namespace

int Run(const Request& request) {
  const RunFolder& folder = request.folder;
  const rows::Order& order = request.order;
  if (const auto file = OpenPipeline(order.file(), request.shown); !file.ok())
    return cli::Complain(file.status());
  const absl::StatusOr<FileDescriptor> lock = folder.Lock();
  const auto project_lock = lock.ok() ? LockProject(order.file()) : lock.status();
  if (!project_lock.ok()) return cli::Complain(project_lock.status());
  // If the cluster is down, its supervisor does this later.
  const auto replace_submitted = [&] {
    for (const char* name : {"cancel", "secrets"}) folder.Remove(name);
    const absl::StatusOr<rows::Order> submitted = folder.ReadOrder();
    if (!folder.Has("batches") || !submitted.ok()) return absl::OkStatus();
    folder.Remove("text");
    if (absl::Status fenced = ReplaceFile(FenceOf(order.file()), ""); !fenced.ok()) return fenced;
    cli::Say("this run replaces a submitted one, whose remaining tasks are cancelled");
    const auto cluster = Reach(request.state, *submitted, client::kRetryPatience);
    if (cluster.ok()) return CancelLogged(**cluster, folder);
    if (!absl::IsFailedPrecondition(cluster.status()))
      cli::Say(
          "the cluster does not answer, so those tasks may still be running; with scratch = false, "
          "they may still write to this folder");
    return absl::OkStatus();
  };
  return RunHere({order, folder, request.shown, request.slots, request.offers, replace_submitted});
}

void AddCommands(CommandSpec& app, cli::CommandLine& line) {
  const auto typed = std::make_shared<Typed>();
  Request& request = typed->request;
  CommandSpec& command = *app.AddSubcommand("pipeline", kAboutPipeline);
  command.footer = kPipelineFooter;
  command.lists_cluster_options = true;
  Words verbs;
  for (const Verb& verb : kVerbs) verbs.emplace_back(verb.name);
  OneOf(command.AddOption("VERB", typed->verb, absl::StrJoin(verbs, ", "))->Required(), verbs);
  command.AddOption("FILE", request.shown, "the pipeline; its paths are relative to its folder")
      ->Check(NamesFile)
      ->ValueName("FILE")
      ->ShowDefault();
  command.option_group = kExecutionOptions;
  command.AddOption("--set", typed->assignments, "give a parameter of [params] this value")
      ->ValueName("NAME=VALUE");
  cli::AddRemoteOption(command, typed->remotes);
  command
      .AddOption("--force", typed->forced,
                 "run this stage, this task or the task of this product, even if it is reusable")
      ->ValueName("GOAL");
  command
      .AddOption(
          "--until", typed->until,
          "run only this stage, this task or the task of this product, and the tasks that it needs")
      ->ValueName("GOAL");
  command
      .AddOption("--accept", typed->accepted,
                 "record the existing products of this stage as its results, and run only the "
                 "tasks that lack one, or whose own inputs or variables have changed")
      ->ValueName("STAGE");
  command.AddFlag("--keep-temporary", typed->keeps_temporary,
                  "delete no product of a stage with temporary = true");
  const client::Term& halt =
      *std::ranges::find(client::AllTerms(), std::string_view("--halt"), &client::Term::name);
  command.AddOption(halt.name, typed->halt, halt.help)->ValueName(std::string(halt.value_name));
  command.AddFlag("--dry-run", request.is_dry_run, "with clean, only list the leftovers");
  cli::AddSlots(command, request.slots, "one per CPU")->text =
      "with run and plan, use N slots; +N, -N and 50% are relative to the number of CPUs";
  cli::AddOffers(command, request.offers,
                 "the GPUs in $CUDA_VISIBLE_DEVICES or $ROCR_VISIBLE_DEVICES");
  command.option_group = kOutputOptions;
  command.AddFlag(
      "--wait", request.wait,
      "with submit, wait for the end and print the outputs. Ctrl-C stops only the waiting");
  Option* const json =
      command.AddFlag("--json", request.json, "with plan, status and report, print JSON");
  command.AddFlag("--dot", request.dot, "with plan, print the stages and their edges for Graphviz")
      ->Excludes(json);
  command.AddOption("--html", request.html, "with report, write a page to FILE")
      ->Check(NamesFile)
      ->ValueName("FILE");
  cli::AddTimeout(command, request.timeout, "with wait, stop waiting after this long");
  command.option_group = kGeneralOptions;
  cli::AddStateDirectory(command, request.state, "directory of the cluster, and of the last run")
      ->Default("that of fanmill up");
  command.run = [&command, &line, typed] { return RunVerb(command, line, *typed); };
  AddDriver(app);
}

}  // namespace fanmill::pipeline
