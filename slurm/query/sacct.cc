// sacct lists jobs with their ends.
#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "lib/client/batch_writer.h"
#include "lib/core/printable.h"
#include "lib/core/status_macros.h"
#include "slurm/query/cells.h"
#include "slurm/query/commands.h"
#include "slurm/query/line_format.h"
#include "slurm/query/past_time.h"
#include "slurm/query/selection.h"

namespace fanmill::slurm {
namespace {

constexpr char kAccountFormat[] = "JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode";
constexpr char kBriefAccountFormat[] = "JobID,State,ExitCode";
constexpr Duration kDefaultWindow = Seconds(86400);

// Slurm's accounting has no state COMPLETING, so engines do not expect it.
std::string AccountedState(Row row) {
  return row.element->state == JobState::kCompleting ? "RUNNING" : row.State();
}

// Slurm shows its own signal only in the row of a step.
std::string AccountedExitCode(Row row) {
  const JobState state = row.element->state;
  return state == JobState::kCancelled || state == JobState::kTimeout ? "0:0" : row.ExitCode();
}

std::string PeakText(Row row) {
  return row.element->peak_bytes == 0 ? "" : absl::StrCat(row.element->peak_bytes >> 10, "K");
}

struct Column {
  std::string title;
  int width = 10;                      // A negative one aligns the cells on the left.
  std::string (*cell)(Row) = nullptr;  // null: the cells are empty
  bool needs_run = false;
};

// An abbreviation means the first column that starts with it.
std::vector<Column> KnownColumns() {
  return {
      {"Account"},
      {"AllocCPUS", 10, [](Row row) { return row.Cpus(); }},
      {"Elapsed", 10, [](Row row) { return SpanText(row.element->elapsed, false); }, true},
      {"End", 19, [](Row row) { return row.End(); }, true},
      {"ExitCode", 8, AccountedExitCode},
      {"JobID", -12, [](Row row) { return row.Id(); }},
      {"JobIDRaw", -12, [](Row row) { return row.RawId(); }},
      {"JobName", 10, [](Row row) { return row.Name(); }},
      {"MaxRSS", 10, PeakText, true},
      {"NCPUS", 10, [](Row row) { return row.Cpus(); }},
      {"NNodes", 8, [](Row) { return std::string("1"); }},
      {"NodeList", 15, [](Row row) { return row.Host("None assigned"); }, true},
      {"Partition", 10, [](Row) { return std::string(kPartition); }},
      {"ReqMem", 10, [](Row row) { return row.Memory(); }},
      {"Start", 19, [](Row row) { return row.Start("Unknown"); }, true},
      {"State", 10, AccountedState},
      {"Submit", 19, [](Row row) { return row.Submitted(); }},
      {"Timelimit", 10, [](Row row) { return row.Limit(false); }},
      {"User", 9, [](Row row) { return row.User(); }},
  };
}

absl::Status AddColumn(const std::string& field, std::vector<Column>& columns) {
  constexpr int kWidthMax = kColumnWidthMax;
  const size_t mark = field.find('%');
  std::string name = field.substr(0, mark);
  absl::StripAsciiWhitespace(&name);
  int width = 0;
  if (name.empty() || !std::ranges::all_of(name, absl::ascii_isalpha) ||
      (mark != std::string::npos && !absl::SimpleAtoi(field.substr(mark + 1), &width))) {
    return absl::InvalidArgumentError(
        absl::StrCat("--format: invalid field '", Printable(field, kTypedBytesShown),
                     "' (expected NAME or NAME%WIDTH); to see the names: sacct --helpformat"));
  }
  std::vector<Column> meant = KnownColumns();
  if (!absl::EqualsIgnoreCase(name, "all")) {
    std::erase_if(meant, [&name](const Column& column) {
      return !absl::StartsWithIgnoreCase(column.title, name);
    });
    meant.resize(1, {name});
  }
  for (Column& column : meant) {
    if (width != 0) column.width = std::clamp(width, -kWidthMax, kWidthMax);
    columns.push_back(column);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Column>> ColumnsOf(const Options& options) {
  std::vector<std::string> lists = options.All("format");
  if (options.Has("brief")) lists.emplace_back(kBriefAccountFormat);
  if (SplitLists(lists).empty()) lists.emplace_back(kAccountFormat);
  std::vector<Column> columns;
  for (const std::string& field : SplitLists(lists)) {
    if (absl::Status added = AddColumn(field, columns); !added.ok()) return added;
  }
  return columns;
}

size_t WidthOf(const Column& column) { return static_cast<size_t>(std::abs(column.width)); }

// Our ids are longer than those of most sites, and a script would not find a cut one.
void WidenIds(const std::vector<Row>& rows, std::vector<Column>& columns) {
  for (Column& column : columns) {
    if (column.cell == nullptr || !column.title.starts_with("JobID")) continue;
    size_t width = WidthOf(column);
    for (const Row row : rows) width = std::max(width, column.cell(row).size());
    column.width = static_cast<int>(width) * (column.width < 0 ? -1 : 1);
  }
}

class AccountTable {
 public:
  AccountTable(const Options& options, const std::vector<Column>& columns)
      : columns_(columns),
        omits_last_bar_(options.Has("parsable2")),
        has_bars_(omits_last_bar_ || options.Has("parsable")) {}

  std::string Header() const {
    std::string text = Line("", [](const Column& column) { return column.title; });
    if (has_bars_) return text;
    return text + Line("", [](const Column& column) { return std::string(WidthOf(column), '-'); });
  }

  std::string LineOf(Row row) const {
    return Line("+", [row](const Column& column) {
      return column.cell == nullptr ? "" : column.cell(row);
    });
  }

 private:
  std::string Line(const std::string& cut_mark,
                   absl::FunctionRef<std::string(const Column&)> cell) const {
    std::string line;
    for (const Column& column : columns_) {
      std::string text = cell(column);
      const size_t width = has_bars_ ? text.size() : WidthOf(column);
      if (text.size() > width) {
        CutCell(width - cut_mark.size(), text);
        text += cut_mark;
      }
      AppendCell(text, width, column.width > 0, line);
      line += has_bars_ ? '|' : ' ';
    }
    if (omits_last_bar_) line.pop_back();
    return line + "\n";
  }

  const std::vector<Column>& columns_;
  const bool omits_last_bar_;
  const bool has_bars_;
};

std::string ColumnNames() {
  const std::vector<Column> columns = KnownColumns();
  std::string text;
  for (size_t count = 1; count <= columns.size(); ++count) {
    AppendCell(columns[count - 1].title, 19, false, text);
    text += count % 4 == 0 || count == columns.size() ? '\n' : ' ';
  }
  return text;
}

struct TimeWindow {
  time_t start = 0;
  time_t end = std::numeric_limits<time_t>::max();

  bool Admits(Row row) const {
    const time_t submitted = static_cast<time_t>(row.job->record.submitted_unix_us() / 1'000'000);
    const time_t ended = row.EndTime() / Seconds(1);
    return submitted <= end && (ended == 0 || ended >= start);
  }
};

absl::StatusOr<TimeWindow> TimeWindowOf(const Options& options) {
  const time_t now = time(nullptr);
  TimeWindow window;
  for (const auto& [name, bound] :
       {std::pair("starttime", &window.start), std::pair("endtime", &window.end)}) {
    const std::optional<std::string> text = options.Last(name);
    if (!text.has_value()) continue;
    const std::optional<time_t> read = ParsePastTime(*text, now);
    if (!read.has_value())
      return InvalidValue(name, *text, "a time such as 2026-01-31T14:30, 0131, 14:30 or now-2days");
    *bound = *read;
  }
  // The submitter's clock may be ahead, and an engine would take a missing job for an ended one.
  if (window.end >= now) window.end = TimeWindow().end;
  return window;
}

Selection AccountedJobs(client::Cluster& cluster, const Options& options,
                        const std::vector<JobName>& ids) {
  Selection selection;
  selection.ids = ids;
  selection.names = SplitLists(options.All("name"));
  selection.users = OwnersFor(cluster, options.All("user"));
  if (selection.users.empty() && ids.empty()) selection.users = {client::OwnName(cluster)};
  if (options.Has("allusers")) selection.users.clear();
  if (ids.empty() && selection.names.empty() && !options.Has("starttime"))
    selection.ended_within = kDefaultWindow;
  return selection;
}

}  // namespace

absl::Status Sacct(const Call& call) {
  const Options& options = call.options;
  if (!options.operands().empty()) return UnexpectedOperand(options.operands().front());
  if (options.Has("helpformat")) return PrintAnswer(ColumnNames());
  absl::StatusOr<std::vector<Column>> columns = ColumnsOf(options);
  if (!columns.ok()) return columns.status();
  const auto ids = ParseJobNames(options.All("jobs"), /*ignores_steps=*/true);
  if (!ids.ok()) return ids.status();
  ASSIGN_OR_RETURN(const TimeWindow window, TimeWindowOf(options));
  const auto cluster = cli::Connect(call.cluster);
  if (!cluster.ok()) return cluster.status();

  Selection selection = AccountedJobs(**cluster, options, *ids);
  selection.wants_runs =
      options.Has("starttime") || std::ranges::any_of(*columns, &Column::needs_run);
  const absl::StatusOr<std::vector<Job>> jobs = ReadJobs(**cluster, selection);
  if (!jobs.ok()) return jobs.status();
  std::vector<Row> rows = RowsOf(*jobs);
  std::erase_if(rows, [&window](Row row) { return !window.Admits(row); });
  if (!rows.empty()) WarnOfIgnoredFilters(call, selection);
  WidenIds(rows, *columns);
  const AccountTable table(options, *columns);
  std::string text = options.Has("noheader") ? "" : table.Header();
  for (const Row row : rows) text += table.LineOf(row);
  return PrintAnswer(text);
}

// There are no accounts, so the list is empty.
absl::Status Sacctmgr(const Call& call) {
  const std::vector<std::string>& words = call.options.operands();
  if (words.size() >= 2 && (IsWord(words[0], "list", 1) || IsWord(words[0], "show", 3)) &&
      IsWord(words[1], "users", 1)) {
    return absl::OkStatus();
  }
  return UnknownVerb(words, "list user");
}

// There are no shares either.
absl::Status Sshare(const Call& call) {
  const std::vector<std::string>& words = call.options.operands();
  return words.empty() ? absl::OkStatus() : UnexpectedOperand(words.front());
}

}  // namespace fanmill::slurm
