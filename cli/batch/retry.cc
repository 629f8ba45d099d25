// fanmill retry: submits tasks of a batch again, as a new batch in which they keep their numbers.
#include <algorithm>
#include <csignal>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/options/batch_names.h"
#include "batch/options/batch_options.h"
#include "batch/options/handler_options.h"
#include "batch/options/own_command.h"
#include "batch/options/software.h"
#include "batch/output/family_words.h"
#include "batch/output/follow.h"
#include "batch/output/returned_files.h"
#include "batch/submit/file_sender.h"
#include "cli/batch/earlier_batch.h"
#include "cli/batch/measured_times.h"
#include "cli/batch/retry_files.h"
#include "cli/batch/retry_order.h"
#include "cli/batch/retry_variables.h"
#include "cli/batch/send_batch.h"
#include "fleet/outlast_outage.h"
#include "lib/client/await.h"
#include "lib/client/batch_terms.h"
#include "lib/client/batch_writer.h"
#include "lib/client/value_reader.h"
#include "lib/command/caller_variables.h"
#include "lib/command/live_output.h"
#include "lib/command/template.h"
#include "lib/core/count_text.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/range_algebra.h"
#include "lib/core/range_set.h"
#include "lib/core/task_numbers.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr char kAboutRetry[] =
    "Run the failed tasks of a batch again.\n\n"
    "The tasks form a new batch, in which they keep their numbers and values. The command prints "
    "the number of that batch, or with --wait its outputs. BATCH.TASKS repeats these tasks, "
    "however they ended. Otherwise it leaves out the tasks that another retry has mended or will "
    "run. The new batch has the files, the order and the options of the old one, except --hold and "
    "those that you give here. The old batch may still be running. A command of fanmill exec "
    "--nodes runs again with all its parts.";

constexpr char kRetryExamples[] =
    "  fanmill retry 12\n"
    "  fanmill retry --wait --timeout 2h last\n"
    "  fanmill retry --cancelled 12     # finishes a cancelled or halted batch\n"
    "  fanmill retry --memory 32G 12\n"
    "  fanmill retry --resend 12        # with the files as they are now\n"
    "  fanmill retry 12.5-9,17\n\n"
    "Without tasks to repeat, the command opens no batch and exits with 0.";

// The owner and the time of the submit need this much room in the spec.
constexpr size_t kOwnerRoomBytes = 1024;

struct RetryOptions {
  std::string batch;
  bool failed = false;
  bool cancelled = false;
  bool no_order = false;
  bool resend = false;
  BatchOptions settings;
  WaitOptions waiting;
};

// Returns true if the user wants the named tasks again, however they have ended.
bool Insists(const NamedBatch& named, const RetryOptions& options) {
  return named.numbers.has_value() && !options.failed && !options.cancelled;
}

// Returns the positions of the tasks to repeat.
absl::StatusOr<RangeSet> ChooseTasks(const EarlierBatch& earlier, const NamedBatch& named,
                                     const RetryOptions& options) {
  const client::TaskEnds& ends = earlier.ends;
  RangeSet chosen;
  if (named.numbers.has_value()) {
    auto positions = PositionsOf(*named.numbers, earlier.status.progress, earlier.numbers);
    if (!positions.ok()) return positions.status();
    chosen = *std::move(positions);
  } else if (earlier.status.progress.tasks() > 0) {
    chosen.Add(0, earlier.status.progress.tasks());
  }
  if (earlier.spec.has_gang()) return ChooseParts(earlier, chosen, Insists(named, options));
  if (options.cancelled && ends.end.has_value()) return Subtract(chosen, ends.ok);
  if (options.cancelled || options.failed || !named.numbers.has_value()) {
    return Intersect(ends.failed, chosen);
  }
  const RangeSet open = Subtract(Subtract(chosen, ends.ok), ends.failed);
  if (open.empty() || ends.end.has_value()) return chosen;
  const bool is_one = open.size() == 1;
  return absl::InvalidArgumentError(absl::StrCat(
      is_one ? "task " : "tasks ", earlier.batch, ".", NumbersText(earlier.numbers.NumbersOf(open)),
      is_one ? " has not ended; wait for it, or cancel it first"
             : " have not ended; wait for them, or cancel them first"));
}

// Returns why a retry of the whole batch does not complete it, or "".
std::string WhyIncomplete(const EarlierBatch& earlier, const client::Family& family,
                          const RetryOptions& options) {
  const std::optional<client::BatchEnd>& end = earlier.ends.end;
  const pb::BatchProgress& progress = earlier.status.progress;
  if (!end.has_value()) return "it has not ended, so more tasks may fail";
  const client::Relative& own = family.batches.at(earlier.batch);
  const RangeSet cancelled = family.Unmended(Subtract(Subtract(own.tasks, own.ok), own.failed));
  if (end->cancelled_tasks > 0 && !cancelled.empty() && !options.cancelled) {
    return absl::StrCat("it has ", CountText(cancelled.size(), "cancelled task"),
                        ", which only --cancelled repeats");
  }
  if (!end->cancelled || progress.sealed()) return "";
  return absl::StrCat("it was stopped after ", CountText(progress.tasks(), "task"),
                      " had been sent, so it lacks the rest of its input");
}

void PrintRetryNotice(const EarlierBatch& earlier, const client::Family& family,
                      const NamedBatch& named, const RetryOptions& options,
                      const RangeSet& chosen) {
  if (earlier.spec.group() != 0) {
    Say(absl::StrCat("batch ", earlier.batch,
                     " is a stage of a pipeline, which ignores the results of a retry; to continue "
                     "the pipeline: fanmill pipeline submit"));
  }
  const bool is_whole = !named.numbers.has_value();
  std::string notice = is_whole ? WhyIncomplete(earlier, family, options) : "";
  if (chosen.empty()) {
    notice = absl::StrCat(is_whole ? "no task" : "none of these tasks", " has failed",
                          options.cancelled ? " or was cancelled" : "", notice.empty() ? "" : "; ",
                          notice);
  }
  if (!notice.empty()) SayAbout(earlier.batch, notice);
}

void PrintVariablesOfOtherOwner(const EarlierBatch& earlier, const pb::Spec& spec) {
  const std::string owner = Printable(earlier.spec.owner(), kNameBytesMax);
  const auto kept = std::ranges::count_if(spec.env(), [&earlier](const std::string& entry) {
    return !entry.starts_with("FANMILL_") && std::ranges::count(earlier.spec.env(), entry) > 0;
  });
  if (kept > 0) {
    Say(absl::StrCat("this retry uses ", CountText(kept, "variable"), " that ", owner,
                     " gave to batch ", earlier.batch, "; to replace one, use --env NAME"));
  }
  if (earlier.spec.secrets().empty()) return;
  Say(absl::StrCat("this retry passes your ", absl::StrJoin(earlier.spec.secrets(), ", "),
                   " to a command of ", owner));
}

void PrintLeftOut(const client::Family& family, uint32_t batch, const RangeSet& left_out,
                  const RangeSet& repeated) {
  if (!left_out.empty()) Say("not repeated: " + RetriedText(family, batch, left_out));
  if (const RangeSet twice = Intersect(repeated, family.open); !twice.empty()) {
    Say(RetriedText(family, batch, twice) + ", so two copies may run at the same time");
  }
  if (const RangeSet unknown = Intersect(repeated, family.unknown); !unknown.empty()) {
    Say("a retry whose results are deleted may have mended " + TasksText(batch, unknown));
  }
}

// Writes the files that another retry returns for these tasks, unless a reader has had them.
int FetchFilesOf(client::Cluster& cluster, uint32_t batch, const RangeSet& numbers,
                 const std::string& return_to) {
  pb::Spec spec = client::ValueReader(cluster, batch).ReadSpec().value_or(pb::Spec());
  if (spec.files().returned().empty()) return kExitOk;
  const absl::StatusOr<client::TaskEnds> ends = client::ReadEnds(cluster, batch);
  if (!ends.ok()) return Complain(ends.status());
  if (ends->is_read) return kExitOk;
  ReturnedFiles files;
  if (absl::Status opened = files.WriteTo(return_to, spec); !opened.ok()) return Complain(opened);
  Output unprinted(WordsOf(spec));
  const auto followed = Follow(cluster, batch, unprinted,
                               {.stop = [] { return SignalSeen() != 0; },
                                .only_tasks = TaskNumbers(spec.numbers()).PositionsOf(numbers),
                                .files = &files});
  return followed.ok() ? files.ExitCode(kExitOk) : Complain(followed.status());
}

// The files and the exit code of --wait also cover the tasks that were left to another retry.
int AwaitLeftOut(client::Cluster& cluster, const client::Family& before, uint32_t batch,
                 const RangeSet& tasks, const std::string& return_to) {
  RangeSet unfetched = tasks;
  for (auto next = before.batches.rbegin(); next != before.batches.rend(); ++next) {
    const auto& [id, each] = *next;
    const bool is_open = !Intersect(each.open, tasks).empty();
    if (is_open)
      SayAbout(id, "waiting for its end",
               absl::StrCat("to print its outputs: fanmill results ", id));
    const RangeSet own = Intersect(unfetched, Unite(each.ok, each.open));
    unfetched = Subtract(unfetched, own);
    const int code = own.empty() ? kExitOk : FetchFilesOf(cluster, id, own, return_to);
    if (code != kExitOk) return code;
    const absl::Status ended = is_open ? AwaitStop(cluster, id).status() : absl::OkStatus();
    if (!ended.ok()) return Complain(ended);
    if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
  }
  const absl::StatusOr<client::Family> family = client::ReadFamily(cluster, batch);
  if (!family.ok()) return Complain(family.status());
  const RangeSet failed = Subtract(tasks, family->ok);
  if (failed.empty()) return kExitOk;
  Say("the earlier retry has not mended " + TasksText(batch, failed));
  return kExitTaskFailed;
}

// A batch of `fanmill exec` that does not inherit may store all variables of its caller. They must
// not replace the values that the worker sets for a new need, or defeat new software.
//
// The Python package ties a batch to one version of its function's file. A retry often follows a
// correction of that file.
void DropStaleVariables(const pb::Spec& before, pb::Spec& spec) {
  const bool is_exec = HasCommandAsValues(spec) && !before.inherits();
  const bool has_new_software = SoftwareOf(spec) != SoftwareOf(before);
  const std::vector<std::string> all(spec.env().begin(), spec.env().end());
  spec.clear_env();
  for (const std::string& each : all) {
    if (each == kLiveOutputEntry) continue;
    if (is_exec && IsSetByWorker(each, spec.needs()) && !IsSetByWorker(each, before.needs()))
      continue;
    const std::optional<std::string> kept =
        is_exec && has_new_software ? VariableWithSoftware(each, spec.software(), all) : each;
    if (kept.has_value() && !each.starts_with("FANMILL_FUNCTION_FILE=")) spec.add_env(*kept);
  }
}

// Replaces the settings whose options were typed.
absl::Status ReplaceSettings(BatchOptions settings, pb::Spec& spec) {
  settings.handler = spec.handler();
  if (!HasCommand(spec.handler())) {
    if (absl::Status fits = CheckHandlerWith(settings, {}); !fits.ok()) return fits;
  }
  spec.clear_hold();
  if (settings.terms.contains("--name")) spec.clear_name();  // The new one may be empty.
  const pb::Spec before = spec;
  const uint32_t limit = spec.max_running();
  client::BatchTerms variables;  // They come last, so that none of them is dropped.
  variables.insert(settings.terms.extract("--env"));
  if (absl::Status fits = client::WriteTerms(settings.terms, spec); !fits.ok()) return fits;
  for (const char* option : {"--retry-on", "--retry-delay"}) {
    if (!settings.terms.contains(option) || settings.terms.contains("--retries")) continue;
    if (spec.retries() > 0) continue;
    return absl::InvalidArgumentError(absl::StrCat(option, " requires --retries"));
  }
  if (spec.limit_of() == 0) spec.set_limit_of(spec.retry_of());  // R163
  if (limit == 0 || spec.max_running() != limit) spec.clear_limit_of();
  DropStaleVariables(before, spec);
  if (SoftwareOf(spec) != SoftwareOf(before)) ExcludeSoftware(spec);
  if (absl::Status fits = client::WriteTerms(variables, spec); !fits.ok()) return fits;
  return settings.terms.contains("--cwd") ? CheckDirectory(spec) : absl::OkStatus();
}

// The numbers travel in the spec, whose size is limited. R158
absl::Status AddNumbers(const RangeSet& numbers, const RetryOptions& options, pb::Spec& spec) {
  spec.clear_numbers();
  const size_t room =
      kSpecBytesMax - std::min(kSpecBytesMax, spec.ByteSizeLong() + kOwnerRoomBytes);
  *spec.mutable_numbers() = numbers.Pack();
  size_t fitting = numbers.range_count();
  while (fitting > 1 && numbers.Pack(fitting).ByteSizeLong() > room) fitting -= (fitting + 9) / 10;
  if (fitting == numbers.range_count()) return absl::OkStatus();
  const auto first = numbers.ranges().begin();
  const auto last = std::next(first, static_cast<ptrdiff_t>(fitting) - 1);
  return absl::InvalidArgumentError(absl::StrCat(
      "the tasks form ", numbers.range_count(),
      " separate ranges, too many for one batch. Retry them in parts, first: fanmill retry ",
      options.cancelled ? "--cancelled " : "--failed ", spec.retry_of(), ".", first->first, "-",
      last->second - 1));
}

// Decides the costs of the repeated tasks. The run time of a success replaces its declared cost.
// That of a failure does not, because the task may have stopped early.
class RetryCosts {
 public:
  static absl::StatusOr<RetryCosts> Read(client::Cluster& cluster, const EarlierBatch& earlier,
                                         const RangeSet& chosen) {
    RetryCosts costs;
    const RangeSet ok = Intersect(chosen, earlier.ends.ok);
    if (ok.empty() || ok.size() > kRunTimesMax || earlier.spec.costs_only_rank()) return costs;
    auto measured = ReadMeasuredTimes(cluster, earlier.batch, ok);
    if (!measured.ok()) return measured.status();
    if (measured->empty()) return costs;
    costs.measured_ = *measured;
    const auto middle = measured->begin() + std::ssize(*measured) / 2;
    std::ranges::nth_element(*measured, middle, {}, &MeasuredTime::run);
    const auto expected = Micros(static_cast<int64_t>(earlier.spec.expected_us()));
    costs.usual_ = expected > Duration{0} ? expected : middle->run;
    return costs;
  }

  std::optional<Duration> Of(uint64_t task, std::optional<Duration> declared) const {
    const auto found = std::ranges::lower_bound(measured_, task, {}, &MeasuredTime::task);
    if (found != measured_.end() && found->task == task) return found->run;
    return declared.has_value() ? declared : usual_;
  }

 private:
  std::vector<MeasuredTime> measured_;
  std::optional<Duration> usual_;  // for the other tasks, if some have a measured time
};

int PrintRetryCommands(const EarlierBatch& earlier, const RangeSet& chosen,
                       client::ValueReader& values) {
  const Template command(RecipeOf(earlier.spec));
  std::signal(SIGPIPE, SIG_IGN);
  absl::Status printed =
      ForEachPayload(chosen, values, [&](uint64_t task, const std::string& payload) {
        const uint64_t number = earlier.numbers.NumberOf(task);
        const bool is_tool = IsTool(earlier.spec.handler());
        return WriteStdout((is_tool ? payload : command.CommandLine(payload, number)) + "\n");
      });
  if (printed.ok()) printed = FlushStdout();
  if (absl::IsAborted(printed)) return kExitSignalBase + SIGPIPE;
  return printed.ok() ? kExitOk : Complain(printed);
}

int SendRetry(const ClusterOptions& cluster_options, const RetryOptions& options,
              client::Cluster& cluster, const EarlierBatch& earlier, const client::Family& family,
              const RangeSet& numbers, pb::Spec spec, client::Relatives& relatives) {
  pb::Order inherited = spec.has_conditions() ? spec.conditions() : earlier.spec.order();
  if (options.no_order) inherited.Clear();
  const auto stages =
      KeepOrder(cluster, family.batches.at(earlier.batch), inherited, numbers, spec);
  if (!stages.ok()) return Complain(stages.status());
  const RangeSet chosen = earlier.numbers.PositionsOf(numbers);
  RetryParcels parcels;
  absl::Status prepared = AddNumbers(numbers, options, spec);
  if (prepared.ok()) prepared = CheckRetryInputs(cluster, earlier, chosen, *stages, spec);
  if (prepared.ok())
    prepared = PrepareFiles(cluster, earlier, family, chosen,
                            {options.resend, options.settings.sharing.allow_stale}, spec, parcels);
  const client::BatchTerms& typed = options.settings.terms;
  if (prepared.ok() && (typed.contains("--software") || typed.contains("--container")))
    prepared = PackWithProgress(spec, parcels.software);
  if (!prepared.ok()) return Complain(prepared);
  client::ValueReader values(cluster, earlier.batch);
  if (options.settings.dry_run) return PrintRetryCommands(earlier, chosen, values);
  const absl::StatusOr<std::string> command =
      HasCommandAsValues(spec) ? client::ValueReader(cluster, earlier.batch).Of(0) : std::string();
  prepared =
      command.ok() ? CheckRetryVariables(cluster, earlier, *command, spec) : command.status();
  if (!prepared.ok()) return Complain(prepared);
  const bool has_one_cost = options.settings.terms.contains("--expect") || spec.has_gang();
  const auto costs = has_one_cost ? RetryCosts() : RetryCosts::Read(cluster, earlier, chosen);
  if (!costs.ok()) return Complain(costs.status());
  DescribeDirectoryAgain(cluster, earlier, chosen, spec);
  NewTasks tasks;
  tasks.are_at_hand = !options.resend;
  tasks.add = [&](client::BatchWriter& writer, FileSender& sender,
                  const std::function<bool()>& interrupted, TaskValues* in_flight) {
    const auto add = [&](uint64_t task, const std::string& payload) {
      if (interrupted()) return absl::CancelledError("interrupted");
      if (in_flight != nullptr) in_flight->Add(sender.added(), payload);
      const auto cost = has_one_cost ? std::nullopt : costs->Of(task, values.CostOf(task));
      if (!spec.has_files()) return writer.Add(payload, cost);
      return sender.AddAgain({payload, cost, earlier.numbers.NumberOf(task)},
                             values.AttachmentOf(task), options.resend);
    };
    return ForEachPayload(chosen, values, add);
  };
  NewBatch batch{.spec = spec,
                 .software = std::move(parcels.software),
                 .common = std::nullopt,
                 .payload = *command,
                 .relatives = &relatives,
                 .variables = VariablesOfRetry(spec)};
  if (options.resend) batch.common = std::move(parcels.common);
  return SendBatch(cluster_options, std::move(batch), tasks, options.waiting);
}

absl::StatusOr<pb::Spec> SpecOfRetry(client::Cluster& cluster, const RetryOptions& options,
                                     const EarlierBatch& earlier) {
  pb::Spec spec = earlier.spec;
  spec.set_retry_of(earlier.batch);
  absl::Status made = ReplaceSettings(options.settings, spec);
  if (made.ok()) made = options.settings.sharing.CheckFor(spec);
  if (made.ok()) made = options.settings.sharing.Resolve(cluster, spec);
  if (made.ok()) made = client::RequireTerms(cluster, spec);  // before any notice
  if (!made.ok()) return made;
  return spec;
}

// A retry must not run the calls that a program has cancelled, or has sent again. R234
absl::Status CheckWithdrawn(const client::Family& family, uint32_t batch) {
  const client::Relative& own = family.batches.at(batch);
  if (own.status.counts().withdrawn == 0 || own.failed.empty() || !own.withdrawn.empty())
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "cannot distinguish the failed tasks of batch ", batch,
      " from those that its program has withdrawn; run the program again, or name the tasks: "
      "fanmill retry ",
      batch, ".TASKS"));
}

int RetryUnmended(const ClusterOptions& cluster_options, const RetryOptions& options,
                  client::Cluster& cluster, const NamedBatch& named, client::Relatives& relatives) {
  const absl::StatusOr<EarlierBatch> earlier = ReadEarlierBatch(cluster, named.batch);
  if (!earlier.ok()) return Complain(earlier.status());
  const absl::StatusOr<RangeSet> chosen = ChooseTasks(*earlier, named, options);
  if (!chosen.ok()) return Complain(chosen.status());
  const absl::StatusOr<client::Family> family = ReadSettledFamily(cluster, named.batch);
  if (!family.ok()) return Complain(family.status());
  for (const auto& [id, each] : family->batches) relatives.known.push_back(id);
  const bool insists = Insists(named, options);
  if (insists) relatives.known.clear();
  const RangeSet wanted =
      Subtract(earlier->numbers.NumbersOf(*chosen), insists ? RangeSet() : family->withdrawn);
  RangeSet numbers = insists ? wanted : family->Unmended(wanted);  // R190
  // The family takes a gang for an ordinary batch if the controller has kept only its phase.
  if (earlier->spec.has_gang() && !numbers.empty()) numbers = wanted;
  if (const absl::Status known = CheckWithdrawn(*family, named.batch); !insists && !known.ok())
    return Complain(known);
  const absl::StatusOr<pb::Spec> spec = SpecOfRetry(cluster, options, *earlier);
  if (!spec.ok()) return Complain(spec.status());
  const RangeSet left_out = Subtract(wanted, numbers);
  PrintRetryNotice(*earlier, *family, named, options, wanted);
  PrintLeftOut(*family, named.batch, left_out, numbers);
  if (const std::string& owner = earlier->spec.owner();
      !numbers.empty() && !owner.empty() && owner != client::OwnName(cluster))
    PrintVariablesOfOtherOwner(*earlier, *spec);
  const int code = numbers.empty() ? kExitOk
                                   : SendRetry(cluster_options, options, cluster, *earlier, *family,
                                               numbers, *spec, relatives);
  const bool waits = options.waiting.wait && !options.settings.dry_run && !left_out.empty();
  if (code != kExitOk || !waits) return code;
  return AwaitLeftOut(cluster, *family, named.batch, left_out, options.waiting.output.return_to);
}

int Retry(const ClusterOptions& cluster_options, const RetryOptions& options) {
  if (absl::Status fits = options.waiting.Check(); !fits.ok()) return Complain(fits);
  const auto connected = ConnectPatiently(cluster_options);
  if (!connected.ok()) return Complain(connected.status());
  client::Cluster& cluster = **connected;
  const absl::StatusOr<NamedBatch> named = FindBatch(cluster, options.batch);
  if (!named.ok()) return Complain(named.status());
  client::Relatives relatives;
  while (true) {
    const int code = RetryUnmended(cluster_options, options, cluster, *named, relatives);
    if (relatives.missed == 0) return code;
    const absl::Status known = client::AwaitKnown(cluster, relatives.missed);
    if (!known.ok() && !absl::IsFailedPrecondition(known)) return Complain(known);
    // The family lacks that batch if the controller has deleted its report.
    relatives.known.push_back(std::exchange(relatives.missed, 0));
  }
}

}  // namespace

void AddRetry(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<RetryOptions>();
  CommandSpec* retry = app.AddSubcommand("retry", kAboutRetry);
  retry->footer = kRetryExamples;
  AddBatchName(*retry, options->batch, {.tasks = true})->Required();
  const size_t own_options = retry->options.size();
  options->settings.AddSettingsTo(*retry);
  options->settings.AddTermsTo(*retry, client::Term::Scope::kManyTasks);
  options->settings.AddClusterOptionsTo(*retry);
  // The old batch has the defaults, and may have the --retries that other options need.
  for (size_t i = own_options; i < retry->options.size(); ++i) {
    retry->options[i]->default_text.clear();
    retry->options[i]->needed.clear();
  }
  retry->FindOption("--checkpoint")->Group(kUnlisted);
  retry->option_group = kInputOptions;
  retry->AddFlag("--cancelled", options->cancelled,
                 "repeat the failed tasks, and also those that a cancel or --halt left undone");
  retry->AddFlag("--failed", options->failed, "with BATCH.TASKS, repeat only those that failed");
  retry->option_group = kOrderOptions;
  retry->AddFlag("--no-order", options->no_order,
                 "drop the --after, --after-any and --after-each of the old batch");
  retry->option_group = kFileOptions;
  retry->AddFlag("--resend", options->resend,
                 "send the files and the software as they are now. If they have changed, a retry "
                 "needs this option or --allow-stale");
  retry->FindOption("--allow-stale")->text =
      "use the files that the old batch sent, even if they have changed since, or an earlier batch "
      "returns or writes them";
  options->waiting.AddTo(*retry);
  retry->run = [&line, options] { return Retry(line.cluster, *options); };
}

}  // namespace fanmill::cli
