// squeue lists the unfinished jobs.
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "lib/client/batch_writer.h"
#include "lib/core/printable.h"
#include "slurm/query/cells.h"
#include "slurm/query/commands.h"
#include "slurm/query/line_format.h"
#include "slurm/query/selection.h"

namespace fanmill::slurm {
namespace {

constexpr char kQueueFormat[] = "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R";
constexpr char kLongQueueFormat[] = "%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R";

// The states of Slurm, most of which no job has here.
constexpr char kOpenStates[] =
    "PENDING,PD,RUNNING,R,COMPLETING,CG,SUSPENDED,S,CONFIGURING,CF,RESIZING,RS,RESV_DEL_HOLD,RD,"
    "REQUEUED,RQ,REQUEUE_FED,RF,REQUEUE_HOLD,RH,SIGNALING,SI,SPECIAL_EXIT,SE,STAGE_OUT,SO,STOPPED,"
    "ST";
constexpr char kFinalStates[] =
    "COMPLETED,CD,FAILED,F,CANCELLED,CA,TIMEOUT,TO,OUT_OF_MEMORY,OOM,NODE_FAIL,NF,PREEMPTED,PR,"
    "BOOT_FAIL,BF,DEADLINE,DL,REVOKED,RV,ALL";

std::string HostOrReason(Row row) {
  const bool has_host = row.Reason() == "None" || row.element->state == JobState::kNodeFail;
  return has_host ? row.Host("") : absl::StrCat("(", row.Reason(), ")");
}

std::string TimeLeft(Row row) {
  const Duration limit = Seconds(int64_t{60} * row.job->record.job().limit_minutes());
  if (limit == Duration{0}) return row.Limit(true);
  return SpanText(limit - std::min(limit, row.element->elapsed), true);
}

struct QueueField {
  char letter;
  const char* name;  // for --Format
  const char* title;
  std::string (*cell)(Row);
};

constexpr QueueField kQueueFields[] = {
    {'i', "JobArrayID", "JOBID", [](Row row) { return row.Id(); }},
    {'A', "JobID", "JOBID", [](Row row) { return row.RawId(); }},
    {'F', "ArrayJobID", "ARRAY_JOB_ID", [](Row row) { return absl::StrCat(row.job->id); }},
    {'K', "ArrayTaskID", "ARRAY_TASK_ID",
     [](Row row) { return row.job->IsArray() ? absl::StrCat(row.element->index) : "N/A"; }},
    {'t', "StateCompact", "ST", [](Row row) { return row.ShortState(); }},
    {'T', "State", "STATE", [](Row row) { return row.State(); }},
    {'j', "Name", "NAME", [](Row row) { return row.Name(); }},
    {'u', "UserName", "USER", [](Row row) { return row.User(); }},
    {'P', "Partition", "PARTITION", [](Row) { return std::string(kPartition); }},
    {'r', "Reason", "REASON", [](Row row) { return row.Reason(); }},
    {'R', "ReasonList", "NODELIST(REASON)", HostOrReason},
    {'B', "BatchHost", "EXEC_HOST", [](Row row) { return row.Host("n/a"); }},
    {'N', "NodeList", "NODELIST", [](Row row) { return row.Host(""); }},
    {'D', "NumNodes", "NODES", [](Row) { return std::string("1"); }},
    {'C', "NumCPUs", "CPUS", [](Row row) { return row.Cpus(); }},
    {'m', "MinMemory", "MIN_MEMORY", [](Row row) { return row.Memory(); }},
    {'l', "TimeLimit", "TIME_LIMIT", [](Row row) { return row.Limit(true); }},
    {'L', "TimeLeft", "TIME_LEFT", TimeLeft},
    {'M', "TimeUsed", "TIME", [](Row row) { return SpanText(row.element->elapsed, true); }},
    {'S', "StartTime", "START_TIME", [](Row row) { return row.Start("N/A"); }},
    {'V', "SubmitTime", "SUBMIT_TIME", [](Row row) { return row.Submitted(); }},
};

// Our ids are longer than those of most sites, and a script would not find a cut one.
absl::StatusOr<LineFormat> QueueFormatOf(const Options& options) {
  constexpr char kUncut[] = "iAFM";
  std::string letters;
  std::vector<std::string> names;
  for (const QueueField& field : kQueueFields) {
    letters += field.letter;
    names.emplace_back(field.name);
  }
  if (const std::optional<std::string> text = options.Last("Format")) {
    if (options.Has("format"))
      return absl::InvalidArgumentError("--Format and --format exclude each other; keep one");
    return LineFormat::ParseLong(*text, names, letters, kUncut);
  }
  const char* const preset = options.Has("long") ? kLongQueueFormat : kQueueFormat;
  return LineFormat::Parse(options.Last("format").value_or(preset), letters, kUncut);
}

struct StateFilter {
  std::set<std::string> names;
  bool has_final = false;

  bool Admits(Row row) const {
    return names.empty() || names.contains("ALL") || names.contains(row.State()) ||
           names.contains(row.ShortState());
  }
};

absl::StatusOr<StateFilter> ParseStates(const std::string& list) {
  StateFilter filter;
  for (const std::string& typed : SplitLists({list})) {
    const std::string name = absl::AsciiStrToUpper(typed);
    const bool is_final = std::ranges::count(SplitLists({kFinalStates}), name) > 0;
    if (!is_final && std::ranges::count(SplitLists({kOpenStates}), name) == 0) {
      return absl::InvalidArgumentError(
          absl::StrCat("--states: invalid state '", Printable(typed, kTypedBytesShown),
                       "' (expected all, or states such as PENDING, R and CG)"));
    }
    filter.names.insert(name);
    filter.has_final = filter.has_final || is_final;
  }
  return filter;
}

// The value of --jobs is optional, so it may arrive as an operand.
absl::StatusOr<std::vector<JobName>> QueuedIdsOf(const Options& options) {
  std::vector<std::string> lists = options.All("jobs");
  if (options.operands().size() > lists.size()) return UnexpectedOperand(options.operands().back());
  lists.insert(lists.end(), options.operands().begin(), options.operands().end());
  return ParseJobNames(lists, /*ignores_steps=*/true);
}

// As in Slurm, a single id is an error once its job has been over for some minutes.
absl::Status CheckIsRecent(client::Cluster& cluster, uint64_t id) {
  Selection selection;
  selection.ids.push_back({id, std::nullopt});
  selection.ended_within = kMinJobAge;
  const absl::StatusOr<std::vector<Job>> jobs = ReadJobs(cluster, selection);
  return jobs.ok() && jobs->empty() ? UnknownJob(id) : jobs.status();
}

absl::Status PrintQueue(const Options& options, const LineFormat& format, std::vector<Row> rows) {
  std::ranges::stable_sort(rows, {}, &Row::ShortState);
  std::string text;
  if (!options.Has("noheader")) {
    // Scripts skip two lines of the long form.
    if (options.Has("long"))
      text = absl::FormatTime("%a %b %d %T %Y\n", absl::Now(), absl::LocalTimeZone());
    text += format.Line([](size_t field) { return std::string(kQueueFields[field].title); });
  }
  for (const Row row : rows) {
    text += format.Line([row](size_t field) { return kQueueFields[field].cell(row); });
  }
  return PrintAnswer(text);
}

}  // namespace

absl::Status Squeue(const Call& call) {
  const Options& options = call.options;
  const absl::StatusOr<LineFormat> format = QueueFormatOf(options);
  if (!format.ok()) return format.status();
  const absl::StatusOr<StateFilter> states = ParseStates(options.Last("states").value_or(""));
  if (!states.ok()) return states.status();
  const absl::StatusOr<std::vector<JobName>> ids = QueuedIdsOf(options);
  if (!ids.ok()) return ids.status();
  const auto cluster = cli::Connect(call.cluster);
  if (!cluster.ok()) return cluster.status();

  Selection selection;
  selection.ids = *ids;
  selection.names = SplitLists({options.Last("name").value_or("")});
  selection.users =
      OwnersFor(**cluster, {options.Last(options.LaterOf("user", "users")).value_or("")});
  if (options.Has("me")) selection.users = {client::OwnName(**cluster)};
  selection.ended_within = states->has_final ? kMinJobAge : Duration{0};
  selection.wants_runs = format->HasAny("RBNLMS");
  const absl::StatusOr<std::vector<Job>> jobs = ReadJobs(**cluster, selection);
  if (!jobs.ok()) return jobs.status();
  if (jobs->empty() && ids->size() == 1) {
    if (absl::Status known = CheckIsRecent(**cluster, ids->front().id); !known.ok()) return known;
  }
  std::vector<Row> rows = RowsOf(*jobs);
  std::erase_if(rows, [&states](Row row) { return !states->Admits(row); });
  if (!rows.empty()) WarnOfIgnoredFilters(call, selection);
  return PrintQueue(options, *format, std::move(rows));
}

}  // namespace fanmill::slurm
