// The settings of a batch, in the order in which the help and `fanmill status` list them.
#include <algorithm>
#include <climits>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/client/batch_terms.h"
#include "lib/client/term_writer.h"
#include "lib/command/shell_quote.h"
#include "lib/core/duration_text.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/core/retry_on.h"
#include "lib/core/size_text.h"
#include "lib/flags/command_spec.h"

namespace fanmill::client {
namespace {

constexpr uint32_t kMinWorkersMax = 1'000'000;

std::string TypedTime(uint64_t us) { return FormatDuration(Micros(static_cast<int64_t>(us))); }

std::string TypedTimeout(const pb::Spec& spec) {
  const uint32_t percent = spec.timeout_percent();
  return percent > 0 ? absl::StrCat(percent, "%") : TypedTime(spec.timeout_us());
}

std::vector<std::string> TypedCodes(const pb::Ranges& packed) {
  RangeSet codes;
  RangeSet::Unpack(packed, kExitCodeMax + 1, &codes);
  std::vector<std::string> words;
  for (const auto& [begin, end] : codes.ranges()) {
    words.push_back(end == begin + 1 ? absl::StrCat(begin) : absl::StrCat(begin, "-", end - 1));
  }
  return words;
}

std::string TypedRetryOn(const pb::Spec& spec) {
  const auto on = RetryOn::Of(spec);
  std::vector<std::string> words = TypedCodes(spec.retry_on().codes());
  if (on.timed_out) words.emplace_back("timeout");
  const bool has_all = on.signals.size() == kSignalNumberMax;
  if (has_all) words.emplace_back("signal");
  for (uint32_t signal = 1; !has_all && signal <= kSignalNumberMax; ++signal) {
    if (on.signals.Contains(signal)) words.push_back(absl::StrCat("signal:", signal));
  }
  if (on.not_started) words.emplace_back("not-started");
  return absl::StrJoin(words, ",");
}

std::string TypedRetryDelay(const pb::Spec& spec) {
  const uint64_t first = spec.retry_delay_us(), most = spec.retry_delay_max_us();
  return TypedTime(first) + (most > first ? "," + TypedTime(most) : "");
}

std::string TypedHalt(const pb::Spec& spec) {
  const pb::Halt& halt = spec.halt();
  return absl::StrCat(halt.now() ? "now," : "soon,", halt.on_ok() ? "success=" : "fail=",
                      halt.percent() > 0 ? halt.percent() : halt.count(),
                      halt.percent() > 0 ? "%" : "");
}

std::string TypedMemory(const pb::Spec& spec) {
  const uint64_t first = spec.needs().memory_bytes(), most = spec.needs().memory_max_bytes();
  return FormatSize(first) + (most > first ? "," + FormatSize(most) : "");
}

std::string TypedItems(const pb::Spec& spec) {
  return absl::StrJoin(
      spec.needs().items(), " --need ",
      [](std::string* text, const pb::Amount& item) { *text += TypedAmount(item); });
}

std::string TypedOn(const pb::Spec& spec) {
  return absl::StrJoin(spec.needs().on(), " --on ", [](std::string* text, const pb::Tags& tags) {
    text->append(absl::StrJoin(tags.any(), ","));
  });
}

std::string TypedPath(const std::string& path) { return Printable(ShellQuote(path), PATH_MAX); }

std::string TypedPaths(const google::protobuf::RepeatedPtrField<std::string>& paths,
                       const char* between) {
  return absl::StrJoin(
      paths, between, [](std::string* text, const std::string& path) { *text += TypedPath(path); });
}

constexpr Term kTerms[] = {
    {.name = "--timeout",
     .value_name = "DURATION",
     .group = kTimeOptions,
     .help =
         "stop an attempt that takes longer, such as 30s or 10m; 200% is twice the median run time",
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { in.WriteTimeout(spec); },
     .print = TypedTimeout},
    {.name = "--grace",
     .value_name = "DURATION",
     .group = kTimeOptions,
     .help = "time from SIGTERM to SIGKILL when a task is stopped; also how long background "
             "processes may outlive their task",
     .default_text = "5s",
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { spec.set_grace_us(in.DurationUs()); },
     .print = [](auto& spec) { return TypedTime(spec.grace_us()); }},
    {.name = "--expect",
     .value_name = "DURATION",
     .group = kTimeOptions,
     .help = "expected run time of a task, such as 50ms",
     .in_stage = Term::InStage::kKeepsResults,
     .write =
         [](auto& in, auto& spec) {
           spec.set_expected_us(in.DurationUs());
           spec.clear_costs_only_rank();
         },
     .print = [](auto& spec) { return TypedTime(spec.expected_us()); }},
    {.name = "--start-timeout",
     .value_name = "DURATION",
     .group = kTimeOptions,
     .help = "after this long, start with as few as one worker",
     .in_stage = Term::InStage::kNoKey,
     .write = [](auto& in, auto& spec) { spec.set_start_timeout_us(in.LimitUs()); },
     .print = [](auto& spec) { return TypedTime(spec.start_timeout_us()); }},
    {.name = "--ok-exit",
     .value_name = "CODES",
     .group = kFailureOptions,
     .help = "treat these exit codes as 0, such as 1 for grep, or 1,3-5",
     .in_stage = Term::InStage::kRepeatsTasks,
     .write = [](auto& in, auto& spec) { in.WriteOkExit(spec); },
     .print = [](auto& spec) { return absl::StrJoin(TypedCodes(spec.ok_exit()), ","); }},
    {.name = "--retries",
     .value_name = "N",
     .group = kFailureOptions,
     .help = "retry a failed task up to N times",
     .default_text = "0",
     .most = kRetriesMax,
     .in_stage = Term::InStage::kKeepsResults,
     .write =
         [](auto& in, auto& spec) {
           spec.set_retries(in.Number());
           if (spec.retries() > 0) spec.clear_no_rerun();
         },
     .print = [](auto& spec) { return absl::StrCat(spec.retries()); }},
    {.name = "--retry-on",
     .value_name = "LIST",
     .group = kFailureOptions,
     .help = "with --retries, retry only these failures: exit codes such as 75,100-110, timeout, "
             "signal or signal:9, not-started",
     .default_text = "any",
     .needs = "--retries",
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { in.WriteRetryOn(spec); },
     .print = TypedRetryOn},
    {.name = "--retry-delay",
     .value_name = "DURATION[,MAX]",
     .group = kFailureOptions,
     .help = "with --retries, wait before a retry; with MAX, twice as long each time, up to MAX. A "
             "random part of up to 50% is added",
     .default_text = "100ms,10s",
     .needs = "--retries",
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { in.WriteRetryDelay(spec); },
     .print = TypedRetryDelay},
    {.name = "--no-rerun",
     .group = kFailureOptions,
     .help = "never start a task twice: if its worker dies, is stopped or stays silent, the task "
             "ends as lost",
     .excludes = "--retries",
     .in_stage = Term::InStage::kKeepsResults,
     .write =
         [](auto& in, auto& spec) {
           spec.set_no_rerun(true);
           spec.clear_retries();
         },
     .print = [](auto& spec) { return std::to_string(spec.no_rerun()); }},
    {.name = "--checkpoint",
     .value_name = "PATH",
     .group = kFailureOptions,
     .help = "save these files while a task runs, and give them to its next attempt on any host. "
             "PATH is a pattern, as in --return; the files also return",
     .is_list = true,
     .line = Term::Line::kFiles,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { in.WriteCheckpoints(spec); },
     .print =
         [](auto& spec) {
           return TypedPaths(spec.files().checkpoints().paths(), " --checkpoint ");
         }},
    {.name = "--checkpoint-every",
     .value_name = "DURATION",
     .group = kFailureOptions,
     .help = "save a changed checkpoint at most this often, and also when its task stops",
     .default_text = "1m",
     .needs = "--checkpoint",
     .line = Term::Line::kFiles,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { in.WriteCheckpointInterval(spec); },
     .print = [](auto& spec) { return TypedTime(spec.files().checkpoints().every_us()); }},
    {.name = "--halt",
     .value_name = "WHEN,WHY=N",
     .group = kFailureOptions,
     .help = "stop early, depending on how tasks end: soon,fail=1 starts no more tasks after a "
             "failure, and now,fail=1 also kills the running ones; fail=10% and success=1 work too",
     .scope = Term::Scope::kManyTasks,
     .in_stage = Term::InStage::kNoKey,
     .write = [](auto& in, auto& spec) { in.WriteHalt(spec); },
     .print = TypedHalt},
    {.name = "--cwd",
     .value_name = "DIR",
     .group = kExecutionOptions,
     .help = "run the tasks in DIR",
     .default_text = "this directory",
     .in_stage = Term::InStage::kNoKey,
     .write = [](auto& in, auto& spec) { in.WriteDirectory(spec); }},
    {.name = "--secret",
     .value_name = "NAME",
     .group = kExecutionOptions,
     .help = "pass your variable NAME to the tasks; no file keeps its value after the batch",
     .is_list = true,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { in.WriteSecrets(spec); },
     .print =
         [](auto& spec) {
           return Printable(absl::StrJoin(spec.secrets(), " --secret "), PATH_MAX);
         }},
    {.name = "--env",
     .value_name = "NAME[=VALUE]",
     .group = kExecutionOptions,
     .help = "set a variable for the tasks; NAME alone copies its current value",
     .is_list = true,
     .in_stage = Term::InStage::kRepeatsByContent,
     .write = [](auto& in, auto& spec) { in.WriteVariables(spec); }},
    {.name = "--clean-env",
     .group = kExecutionOptions,
     .help = "let the tasks have the variables of their workers instead of yours, and those of "
             "--env and --secret",
     .scope = Term::Scope::kCluster,
     .line = Term::Line::kOwn,
     .in_stage = Term::InStage::kRepeatsTasks,
     .write = [](auto& in, auto& spec) { spec.clear_inherits(); },
     .print = [](auto& spec) { return std::to_string(spec.inherits()); }},
    {.name = "--software",
     .value_name = "DIR",
     .group = kExecutionOptions,
     .help = "run the tasks in this conda environment or venv; it travels to the hosts, with its "
             "interpreter",
     .is_path = true,
     .line = Term::Line::kOwn,
     .in_stage = Term::InStage::kRepeatsByContent,
     .write = [](auto& in, auto& spec) { in.WriteEnvironment(spec); },
     .print = [](auto& spec) { return TypedPath(spec.software().folder()); }},
    {.name = "--container",
     .value_name = "IMAGE",
     .group = kExecutionOptions,
     .help =
         "run each task in this image, under Apptainer or podman; a .sif file travels to the hosts",
     .is_path = true,
     .excludes = "--software",
     .line = Term::Line::kOwn,
     .in_stage = Term::InStage::kRepeatsByContent,
     .write = [](auto& in, auto& spec) { in.WriteImage(spec); },
     .print = [](auto& spec) { return TypedPath(spec.software().image()); }},
    {.name = "--mount",
     .value_name = "PATH",
     .group = kExecutionOptions,
     .help = "let the container read and write this folder or file of its host, at the same path",
     .is_list = true,
     .is_path = true,
     .needs = "--container",
     .line = Term::Line::kOwn,
     .in_stage = Term::InStage::kRepeatsByContent,
     .write = [](auto& in, auto& spec) { in.WriteMounts(spec); },
     .print = [](auto& spec) { return TypedPaths(spec.software().mounts(), " --mount "); }},
    {.name = "--hold",
     .group = kExecutionOptions,
     .help = "do not start the batch before: fanmill start BATCH",
     .in_stage = Term::InStage::kNoKey,
     .write = [](auto& in, auto& spec) { spec.set_hold(true); }},
    {.name = "--min-workers",
     .value_name = "N",
     .group = kExecutionOptions,
     .help = "start when N workers are ready",
     .default_text = "1",
     .least = 1,
     .most = kMinWorkersMax,
     .in_stage = Term::InStage::kNoKey,
     .write = [](auto& in, auto& spec) { spec.set_min_workers(in.Number()); },
     .print = [](auto& spec) { return absl::StrCat(std::max(spec.min_workers(), 1U)); }},
    {.name = "--name",
     .value_name = "NAME",
     .group = kExecutionOptions,
     .help = "name of the batch in lists and reports",
     .default_text = "the name of the program",
     .may_be_empty = true,
     .in_stage = Term::InStage::kNoKey,
     .write = [](auto& in, auto& spec) { in.WriteName(spec); }},
    {.name = "--share",
     .group = kExecutionOptions,
     .help = "let colleagues with tickets read the batch's command, values, outputs and files",
     .line = Term::Line::kOwn,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { spec.set_is_shared(true); },
     .print = [](auto& spec) { return std::to_string(spec.is_shared()); }},
    {.name = "--cpus",
     .value_name = "N",
     .group = kResourceOptions,
     .help = "give each task N slots of one worker, and set OMP_NUM_THREADS to N",
     .least = 1,
     .most = kSlotsPerWorkerMax,
     .line = Term::Line::kOptions,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { spec.mutable_needs()->set_cpus(in.Number()); },
     .print = [](auto& spec) { return absl::StrCat(spec.needs().cpus()); }},
    {.name = "--pin",
     .group = kResourceOptions,
     .help = "bind each task to its own CPUs, one for each of its slots",
     .line = Term::Line::kOptions,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { spec.mutable_needs()->set_pin(true); },
     .print = [](auto& spec) { return std::to_string(spec.needs().pin()); }},
    {.name = "--memory",
     .value_name = "SIZE[,LARGEST]",
     .group = kResourceOptions,
     .help = "reserve this much memory for each task, such as 8G, and kill a task that uses more; "
             "with LARGEST, that task runs again with twice as much, up to LARGEST",
     .line = Term::Line::kOptions,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { in.WriteMemory(*spec.mutable_needs()); },
     .print = TypedMemory},
    {.name = "--need",
     .value_name = "NAME[=COUNT]",
     .group = kResourceOptions,
     .help = "give each task its own items of a resource, such as gpu or gpu=2; it finds them in "
             "FANMILL_RESOURCE_NAME, and GPUs also in CUDA_VISIBLE_DEVICES. With gpu=1/4, up to "
             "4 tasks share one GPU",
     .is_list = true,
     .line = Term::Line::kOptions,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { in.WriteItems(*spec.mutable_needs()); },
     .print = TypedItems},
    {.name = "--on",
     .value_name = "TAGS",
     .group = kResourceOptions,
     .help = "use only workers with one of these tags, hosts or names, such as ssd,node7; a worker "
             "has to match each --on",
     .is_list = true,
     .scope = Term::Scope::kCluster,
     .line = Term::Line::kOptions,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { in.WriteOn(*spec.mutable_needs()); },
     .print = TypedOn},
    {.name = "--not-on",
     .value_name = "TAGS",
     .group = kResourceOptions,
     .help = "use no worker with one of these tags, hosts or names",
     .is_list = true,
     .scope = Term::Scope::kCluster,
     .line = Term::Line::kOptions,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { in.WriteNotOn(*spec.mutable_needs()); },
     .print = [](auto& spec) { return absl::StrJoin(spec.needs().not_on(), ","); }},
    {.name = "--priority",
     .value_name = "N",
     .group = kOrderOptions,
     .help = "run before your batches with a lower priority; a batch below 0 gets only slots that "
             "no other batch can use",
     .default_text = "0",
     .least = -kPriorityMax,
     .most = kPriorityMax,
     .scope = Term::Scope::kCluster,
     .line = Term::Line::kOptions,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { spec.set_priority(in.Number()); },
     .print = [](auto& spec) { return absl::StrCat(spec.priority()); }},
    {.name = "--max-running",
     .value_name = "N",
     .group = kResourceOptions,
     .help = "run at most N tasks of the batch at once",
     .least = 1,
     .most = UINT32_MAX,
     .line = Term::Line::kOptions,
     .in_stage = Term::InStage::kKeepsResults,
     .write = [](auto& in, auto& spec) { spec.set_max_running(in.Number()); },
     .print = [](auto& spec) { return absl::StrCat(spec.max_running()); }},
};

static_assert(std::ranges::count(kTerms, Term::InStage(), &Term::in_stage) == 0,
              "each row must set `in_stage`");

}  // namespace

std::span<const Term> AllTerms() { return kTerms; }

}  // namespace fanmill::client
