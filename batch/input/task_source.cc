#include "batch/input/task_source.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/input/names.h"
#include "batch/input/open_source.h"
#include "batch/input/tool_value.h"
#include "batch/options/input_files.h"
#include "batch/options/option_advice.h"
#include "batch/options/shell_script.h"
#include "lib/client/value_reader.h"
#include "lib/command/template.h"
#include "lib/command/values.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kPauseOfWriter = Millis(1);  // after which what it wrote goes out anyway
constexpr Duration kInterruptedWithin = Millis(20);
constexpr Duration kLookAgain = Seconds(1);
constexpr size_t kValueShownBytesMax = 40;
constexpr size_t kCommandShownBytesMax = 200;
constexpr size_t kMicrosDigitsMax = 15;
// The search for a task that has a run time ends at the first of these limits.
constexpr size_t kReadAheadTasksMax = 1'000'000;
constexpr size_t kReadAheadBytesMax = 64 << 20;

std::string Quoted(std::string_view text) {
  return absl::StrCat("'", Printable(text, kValueShownBytesMax), "'");
}

// The user of --array may not expect a further argument: `hostname 1` renames the host.
void ShowAddedNumber(const Template& command, int64_t first) {
  Say(absl::StrCat("COMMAND has no {}, so each task gets its number as the last argument: ",
                   Printable(command.CommandLine(absl::StrCat(first), 1), kCommandShownBytesMax),
                   ". To add nothing, use -I {}"));
}

absl::Status OfExpectFrom(const absl::Status& why) {
  return {why.code(), absl::StrCat("--expect-from: ", why.message())};
}

// The file may be missing.
bool IsSamePath(const std::string& one, const std::string& other) {
  std::error_code error;
  const auto resolved = [&error](const std::string& path) {
    return std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error);
  };
  return !other.empty() && resolved(one) == resolved(other) && !error;
}

// Of a task that has one value: {3} alone may be meant as it stands, as in grep -E 'a{3}'; beside
// {1} it is a number too high.
absl::Status CheckNumbers(const Template& command, Recipe recipe, OptionName name_of) {
  if (recipe.packed || command.values_needed() == 0) return absl::OkStatus();
  recipe.packed = true;
  const size_t needed = Template(recipe).values_needed();
  if (needed <= 1) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(name_of("COMMAND"), " contains {", needed, "}, but each task has 1 value. If {",
                   needed, "} is literal text, use {} instead of {1} for the value"));
}

// A column may be called by a name that looks the same, and that of a table in any letter case.
// Adds each such name of a table to `findings`.
absl::Status MatchNames(const BatchOptions& options, InputRules rules, Recipe& recipe,
                        std::vector<std::string>& findings) {
  std::vector<std::string> words = recipe.words;
  words.push_back(options.ValueOf("--expect"));
  const FileOptions& files = options.files;
  for (const auto* paths :
       {&files.sent, &files.returned, &files.returned_failed, &files.return_excluded}) {
    words.insert(words.end(), paths->begin(), paths->end());
  }
  if (const auto saved = options.terms.find("--checkpoint"); saved != options.terms.end())
    words.insert(words.end(), saved->second.begin(), saved->second.end());
  const std::vector<std::string> written = recipe.names;
  AcceptLookAlikes(words, recipe.names);
  if (rules >= InputRules::kThird && (options.csv || !options.colsep.empty())) {
    AcceptAnyCase(words, recipe.names);
    for (size_t i = 0; i < written.size(); ++i) {
      if (recipe.names[i] == written[i]) continue;
      findings.push_back(absl::StrCat("{", Printable(recipe.names[i], kValueShownBytesMax),
                                      "} is the column ", Quoted(written[i])));
    }
  }
  return CheckColumns(recipe, options.name_of);
}

}  // namespace

absl::StatusOr<std::string> SleepValue(std::string_view text) {
  const bool digits = !text.empty() && text.find_first_not_of("0123456789") == text.npos;
  if (digits && text.size() <= kMicrosDigitsMax) return std::string(text);
  if (text.find_first_not_of("0123456789.") != text.npos) {
    if (const std::optional<Duration> duration = ParseDuration(text)) {
      return absl::StrCat(duration->count());
    }
  }
  return absl::InvalidArgumentError(
      absl::StrCat("invalid time to sleep ", Quoted(text),
                   ": --handler sleep takes microseconds (1500) or a duration (50ms, 1.5s, 2m)"));
}

absl::StatusOr<TaskSource> TaskSource::Open(const BatchOptions& options, pb::Spec& spec,
                                            InputRules rules, bool is_quiet) {
  const bool checks = rules != InputRules::kFirst;  // else COMMAND has passed those of its time
  if (checks) {
    const absl::Status script =
        CheckScriptIn({spec.argv().begin(), spec.argv().end()}, spec.shell());
    if (!script.ok()) return script;
    if (absl::Status own = CheckForeignPlaceholders(RecipeOf(spec), options.name_of); !own.ok())
      return own;
  }
  TaskSource source;
  source.name_of_ = options.name_of;
  source.sleep_ = options.handler == "sleep";
  absl::StatusOr<OpenedSource> opened = OpenSource(options, spec, rules);
  if (!opened.ok()) return opened.status();
  source.file_ = std::move(opened->file);
  source.source_ = std::move(opened->source);
  source.if_empty_ = std::move(opened->if_empty);
  source.packed_ = spec.packed();
  Recipe recipe = RecipeOf(spec);
  if (options.header && !options.pipe.any()) {
    recipe.names = opened->names;
    absl::Status named = source.TakeNames(recipe.names);
    if (named.ok() && checks) named = MatchNames(options, rules, recipe, opened->findings);
    if (!opened->findings.empty() && !is_quiet) {
      Say(absl::StrCat("reading ", opened->name, ": ", absl::StrJoin(opened->findings, ", ")));
    }
    if (!named.ok()) return named;
    spec.mutable_names()->Assign(recipe.names.begin(), recipe.names.end());
  }
  const Template command(recipe, options.name_of("COMMAND"));
  if (!recipe.words.empty() && !command.error().empty())
    return absl::InvalidArgumentError(command.error());
  if (absl::Status numbers = CheckNumbers(command, recipe, options.name_of); !numbers.ok())
    return numbers;
  source.values_needed_ = command.values_needed();
  const size_t width = options.header ? recipe.names.size() : opened->width;
  if (width > 0 && source.values_needed_ > width) {
    return absl::InvalidArgumentError(absl::StrCat(options.name_of("COMMAND"), " contains {",
                                                   source.values_needed_, "}, but each task has ",
                                                   CountText(width, "value")));
  }
  if (width > 0) source.values_needed_ = 0;  // -n: the last task may have fewer
  if (absl::Status cost = source.TakeCost(options, recipe); !cost.ok()) return cost;
  if (options.ExpectsSize()) source.files_in_ = spec;
  const bool values_are_payloads =
      !spec.packed() && !source.cost_index_.has_value() && !options.ExpectsSize();
  source.may_be_quoted_ = !options.csv && (options.colsep == "\\t" || options.colsep == "\t");
  source.commands_ = checks && RunsEachValue(recipe.words, spec.replace());
  source.plain_ = values_are_payloads && !source.sleep_ && !source.commands_;
  if (values_are_payloads && options.expect_from.empty()) source.range_ = opened->range;
  if (checks && opened->reads_text) {
    if (absl::Status fits = source.CheckFirst(options, recipe); !fits.ok()) return fits;
  }
  if (opened->first_number.has_value() && !recipe.words.empty() && command.appends() &&
      !options.dry_run) {
    ShowAddedNumber(command, *opened->first_number);
  }
  if (recipe.is_tool && recipe.packed) {
    if (absl::Status keys = CheckKeys(recipe.names); !keys.ok()) return keys;
    source.packed_ = false;
    spec.set_packed(false);
    if (options.jsonl) return source;
    source.json_keys_ = recipe.names;
    spec.clear_names();
  }
  return source;
}

absl::Status TaskSource::LookAhead() {
  while (true) {
    const absl::StatusOr<Got> got = source_->Next(kLookAgain, values_);
    looked_ahead_ = got.ok() && *got == Got::kOne;
    if (!got.ok() || *got != Got::kNothingYet) return got.status();
  }
}

absl::Status TaskSource::TakeNames(std::vector<std::string>& names) {
  if (names.empty()) {
    if (absl::Status read = LookAhead(); !read.ok()) return read;
    if (!std::exchange(looked_ahead_, false))
      return absl::InvalidArgumentError(name_of_("--header") + ": " + if_empty_ +
                                        ", so there are no names");
    names.assign(values_.begin(), values_.end());
  }
  return CheckNames(names, name_of_);
}

// The first row of a table shows a wrong separator, and the first value that --header is missing.
absl::Status TaskSource::CheckFirst(const BatchOptions& options, const Recipe& recipe) {
  if (options.header || options.jsonl) return absl::OkStatus();
  const bool is_table = options.csv || !options.colsep.empty();
  if (!is_table && TextsInBraces(recipe).empty()) return absl::OkStatus();
  if (absl::Status read = LookAhead(); !read.ok()) return read;
  return looked_ahead_ ? CheckForHeader(recipe, values_, name_of_) : absl::OkStatus();
}

absl::Status TaskSource::TakeCost(const BatchOptions& options, const Recipe& recipe) {
  const std::optional<std::string> column = options.ExpectColumn();
  if (!column.has_value()) return absl::OkStatus();
  if (column->empty() && recipe.packed) {
    return absl::InvalidArgumentError(
        name_of_("--expect") +
        " {}: each task has several values; choose one of them, such as {1}");
  }
  cost_index_ = column->empty() ? 0 : ValueIndex(*column, recipe);
  if (cost_index_.has_value()) return absl::OkStatus();
  if (options.jsonl) {
    cost_index_ = kLastValue;
    return absl::OkStatus();
  }
  if (recipe.names.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat(name_of_("--expect"), " {", Printable(*column, kValueShownBytesMax),
                     "}: the tasks have no such value; to give values names, use ",
                     OptionToAdd(name_of_, "--header")));
  }
  return CheckName("--expect", *column, recipe.names, name_of_);
}

absl::Status TaskSource::Expect(RunTimes times) {
  Task task;
  for (size_t bytes = 0; read_ahead_.size() < kReadAheadTasksMax && bytes < kReadAheadBytesMax;) {
    const absl::StatusOr<Got> got = Read(kLookAgain, task);
    if (!got.ok()) return got.status();
    if (*got == Got::kEnd) break;
    if (*got == Got::kNothingYet) continue;
    bytes += read_ahead_.emplace_back(task.payload).size();
    if (times.Find(task.payload, read_ahead_.size()).has_value()) {
      times_ = std::move(times);
      return absl::OkStatus();
    }
    if (times.empty()) break;
  }
  return read_ahead_.empty() ? absl::OkStatus() : OfExpectFrom(times.NoMatch(read_ahead_.front()));
}

absl::Status TaskSource::ExpectJoblog(const std::string& path, const std::string& new_joblog,
                                      const pb::Spec& spec) {
  absl::StatusOr<RunTimes> times = RunTimes::FromJoblog(path, spec);
  const bool has_none = times.ok() ? times->empty() : absl::IsNotFound(times.status());
  if (has_none && IsSamePath(path, new_joblog)) {
    Say(absl::StrCat("--expect-from: ", Quoted(path),
                     " has no run times yet, so the tasks start in the order of the input"));
    return absl::OkStatus();
  }
  return times.ok() ? Expect(*std::move(times)) : OfExpectFrom(times.status());
}

void TaskSource::ExpectJoblogAgain(const std::string& path, const pb::Spec& spec) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error)) return;  // A pipe has been read already.
  absl::StatusOr<RunTimes> times = RunTimes::FromJoblog(path, spec);
  if (times.ok() && !times->empty()) times_ = *std::move(times);
}

std::optional<std::string_view> TaskSource::Peek() {
  Task task;
  absl::StatusOr<Got> got = Got::kNothingYet;
  while (got.ok() && *got == Got::kNothingYet) got = ReadWithCost(kLookAgain, task);
  peeked_.push_back({got, std::string(task.payload), task.cost, source_->Where()});
  if (!got.ok() || *got != Got::kOne) return std::nullopt;
  return peeked_.back().payload;
}

absl::StatusOr<Got> TaskSource::Next(Duration timeout, Task& task) {
  taken_.reset();
  if (peeked_.empty()) return ReadWithCost(timeout, task);
  taken_ = std::move(peeked_.front());
  peeked_.pop_front();
  task = {taken_->payload, taken_->cost, {}};
  return taken_->got;
}

absl::StatusOr<Got> TaskSource::ReadWithCost(Duration timeout, Task& task) {
  if (!times_.has_value()) return Read(timeout, task);
  if (read_ahead_.empty()) {
    const absl::StatusOr<Got> got = Read(timeout, task);
    if (!got.ok() || *got != Got::kOne) return got;
  } else {
    task.payload = payload_ = std::move(read_ahead_.front());
    read_ahead_.pop_front();
  }
  task.cost = times_->Find(task.payload, ++returned_).value_or(times_->median());
  return Got::kOne;
}

absl::StatusOr<Got> TaskSource::Read(Duration timeout, Task& task) {
  const absl::StatusOr<Got> got =
      std::exchange(looked_ahead_, false) ? Got::kOne : source_->Next(timeout, values_);
  if (!got.ok() || *got != Got::kOne) return got;
  if (plain_) {
    task = {values_[0], std::nullopt, source_->block()};
    return got;
  }
  if (absl::Status made = MakeTask(task); !made.ok()) {
    return absl::Status(made.code(), absl::StrCat(source_->Where(), ": ", made.message()));
  }
  return got;
}

absl::Status TaskSource::MakeTask(Task& task) {
  absl::StatusOr<std::optional<Duration>> cost = TakeCostOfTask();
  if (!cost.ok()) return cost.status();
  task.cost = files_in_.has_value() ? SizeOfFiles(*files_in_) : *cost;
  if (values_needed_ > values_.size()) {
    return absl::InvalidArgumentError(absl::StrCat(name_of_("COMMAND"), " contains {",
                                                   values_needed_, "}, but this task has ",
                                                   CountText(values_.size(), "value")));
  }
  if (may_be_quoted_) NoteQuotes();
  if (json_keys_.has_value()) {
    if (absl::Status made = MakeToolValue(*json_keys_, values_, payload_); !made.ok()) return made;
  } else if (packed_) {
    payload_.clear();
    for (const std::string_view value : values_) PackValue(value, payload_);
  } else if (sleep_) {
    absl::StatusOr<std::string> value = SleepValue(values_[0]);
    if (!value.ok()) return value.status();
    payload_ = *std::move(value);
  } else {
    task.payload = values_[0];
    return commands_ ? CheckScript("the command", values_[0]) : absl::OkStatus();
  }
  task.payload = payload_;
  return absl::OkStatus();
}

// Returns a microsecond for each byte in the files that the values name, and one more, because a
// cost of 0 is none.
Duration TaskSource::SizeOfFiles(const pb::Spec& spec) {
  uint64_t bytes = 0;
  bool has_file = false;
  for (const std::string_view value : values_) {
    const std::optional<uint64_t> size = SizeOfInput(spec, value);
    bytes = std::min(bytes + size.value_or(0), kDurationMax - 1);
    has_file = has_file || size.has_value();
  }
  if (!has_file && !std::exchange(lacked_file_, true)) {
    Say(absl::StrCat("--expect size: ", source_->Where(), " names no file",
                     values_.size() == 1 ? absl::StrCat(" (", Quoted(values_[0]), ")") : "",
                     "; such tasks start last"));
  }
  return Micros(static_cast<int64_t>(bytes) + 1);
}

void TaskSource::NoteQuotes() {
  const auto is_quoted = [](std::string_view value) {
    return value.size() > 1 && value.starts_with('"') && value.ends_with('"');
  };
  const auto quoted = std::ranges::find_if(values_, is_quoted);
  if (quoted == values_.end()) return;
  Say(absl::StrCat(source_->Where(), ": the value ", Quoted(*quoted),
                   " contains its quotes. If a spreadsheet wrote them, add ",
                   OptionToAdd(name_of_, "--csv")));
  may_be_quoted_ = false;
}

absl::StatusOr<std::optional<Duration>> TaskSource::TakeCostOfTask() {
  if (!cost_index_.has_value()) return std::optional<Duration>();
  const bool is_last = *cost_index_ == kLastValue;
  const size_t index = is_last ? values_.size() - 1 : *cost_index_;
  if (index >= values_.size()) {
    return absl::InvalidArgumentError(
        absl::StrCat(name_of_("--expect"), " {", index + 1, "}: this task has no such value"));
  }
  const std::string_view text = values_[index];
  const std::optional<Duration> cost = ParseDuration(text);
  if (!cost.has_value()) {
    return absl::InvalidArgumentError(absl::StrCat(name_of_("--expect"), ": invalid duration ",
                                                   Quoted(text),
                                                   " (expected 50ms, 2m or a number of seconds)"));
  }
  if (is_last) values_.pop_back();
  return cost;
}

absl::Status TaskSource::AddTo(client::BatchWriter& writer,
                               const std::function<bool()>& interrupted, const OnTask& on_task) {
  if (range_.has_value()) {
    const uint64_t there = std::min(writer.added(), range_->count);
    return writer.AddRange(range_->first + static_cast<int64_t>(there) * range_->step, range_->step,
                           range_->count - there);
  }
  Task task;
  Duration patience = kInterruptedWithin;
  while (!interrupted()) {
    const absl::StatusOr<Got> got = Next(patience, task);
    if (!got.ok()) return got.status();
    if (*got == Got::kEnd && !interrupted()) return absl::OkStatus();
    if (*got == Got::kEnd) break;
    absl::Status added;
    if (*got == Got::kOne) {
      if (on_task) on_task(writer.added(), task);
      added = writer.Add(task.payload, task.cost);
      patience = Duration{0};
    } else if (patience == Duration{0} && writer.IsUnderWay()) {
      // Nagle's rule (RFC 896): alone it goes at once, and what comes meanwhile goes together.
      patience = kPauseOfWriter;
    } else {
      added = writer.Flush();
      patience = kInterruptedWithin;
    }
    if (!added.ok()) return added;
  }
  return absl::CancelledError("interrupted");
}

TaskSource::OnTask Remembering(const TaskSource& source, TaskValues& values) {
  if (const std::optional<ArrayRange>& range = source.range(); range.has_value()) {
    values.AddRange(0, range->first, range->step, range->count);
    return nullptr;
  }
  return [&values](uint64_t number, const auto& task) { values.Add(number, task.payload); };
}

}  // namespace fanmill::cli
