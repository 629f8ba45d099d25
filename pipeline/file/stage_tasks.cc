// Makes the tasks of a TOML stage from its values.
#include <algorithm>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "batch/input/task_source.h"
#include "lib/command/template.h"
#include "pipeline/file/keys.h"
#include "pipeline/file/payload.h"
#include "pipeline/file/script.h"

namespace fanmill::pipeline {
namespace {

struct ValueRow {
  std::string payload;
  std::optional<Duration> cost;
};

// Lets the spec run the script with each task's values.
void RunWithValues(const std::string& script, const Words& shell, pb::Spec& spec) {
  spec.mutable_argv()->Assign(shell.begin(), shell.end());
  if (!shell.empty()) spec.add_argv("-c");
  // Behind -c, a lone placeholder would stand for code, so it gets a blank.
  const bool is_lone =
      !shell.empty() && script.starts_with('{') && script.find('}') == script.size() - 1;
  spec.add_argv(is_lone ? script + " " : script);
  spec.set_shell(shell.empty());
  spec.set_replace("{}");
}

bool LooksLikeComment(std::string_view payload, bool is_packed) {
  if (!is_packed || payload.find('#') == payload.npos)
    return !is_packed && payload.starts_with('#');
  const auto values = UnpackValues(payload);
  return values && values->front().starts_with('#');
}

// Returns the combinations of the files and the rows, but at most `room` + 1.
std::deque<ValueRow> WithFiles(std::span<const std::string> files, const std::deque<ValueRow>& rows,
                               bool are_packed, size_t room) {
  std::deque<ValueRow> all;
  for (const std::string& file : files) {
    for (const ValueRow& row : rows) {
      if (all.size() > room) return all;
      std::string& payload = all.emplace_back(ValueRow{are_packed ? "" : file, row.cost}).payload;
      if (!are_packed) continue;
      auto values = UnpackValues(row.payload).value_or(std::vector<std::string_view>(1));
      values.front() = file;
      for (const std::string_view value : values) PackValue(value, payload);
    }
  }
  return all;
}

// Completes the spec, and returns at most `room` + 1 rows.
absl::StatusOr<std::deque<ValueRow>> ReadRows(Definition& pipeline, uint32_t index,
                                              std::span<const std::string> matches, size_t room,
                                              pb::Spec& spec) {
  const Stage& stage = pipeline.stages[index];
  std::deque<ValueRow> rows;
  pb::Files& files = *spec.mutable_files();
  files.mutable_returned()->Assign(stage.ties.returned.begin(), stage.ties.returned.end());
  const Words& failed = stage.ties.returned_failed;
  files.mutable_returned_failed()->Assign(failed.begin(), failed.end());
  const Words& saved = stage.ties.checkpoints;
  if (!saved.empty())
    files.mutable_checkpoints()->mutable_paths()->Assign(saved.begin(), saved.end());
  if (!stage.has_values) {
    PackValue(stage.name, rows.emplace_back().payload);
    PackValue(stage.run, rows.back().payload);
    return rows;
  }
  RunWithValues(stage.run, pipeline.settings[index].shell, spec);
  cli::BatchOptions options = stage.options;
  // The source gets one stand-in for the files of `each`, and each file then takes its place.
  if (!stage.each.empty()) {
    if (stage.has_lists()) options.command.insert(options.command.begin(), ":::");
    options.command.insert(options.command.begin(), "0");
    if (options.header) options.command.insert(options.command.begin(), kNameOfEach);
  }
  if (!options.command.empty()) options.command.insert(options.command.begin(), ":::");
  options.command.insert(options.command.begin(), "sh");
  if (!options.file.empty()) options.file = std::filesystem::path(spec.cwd()) / options.file;
  if (!stage.table_copy.empty()) options.file = stage.table_copy;
  options.skip_blank = !options.file.empty();
  // The source looks for the names of values in these paths.
  const Words& inputs = options.files.sent = stage.ties.Inputs();
  options.files.returned = stage.ties.returned;
  options.files.returned_failed = failed;
  options.terms["--checkpoint"] = saved;
  options.files.returned_failed.push_back(stage.ties.log);
  files.add_returned_failed(stage.ties.log);
  files.mutable_sent()->Assign(inputs.begin(), inputs.end());
  absl::StatusOr<cli::TaskSource> source = cli::TaskSource::Open(options, spec);
  files.clear_sent();
  files.mutable_returned_failed()->RemoveLast();
  if (!source.ok()) return source.status();
  bool seeks_comment = !options.file.empty() && !options.jsonl;
  for (cli::TaskSource::Task next; rows.size() <= room;) {
    const absl::StatusOr<cli::Got> got = source->Next(Seconds(1), next);
    if (!got.ok()) return got.status();
    if (*got == cli::Got::kEnd) break;
    if (*got != cli::Got::kOne) continue;
    rows.push_back({std::string(next.payload), next.cost});
    if (!seeks_comment || !LooksLikeComment(next.payload, spec.packed())) continue;
    seeks_comment = false;
    pipeline.Note(0, absl::StrReplaceAll(source->Where(), {{options.file, stage.options.file}}) +
                         " starts with #, but it counts as a row, because an arg-file has no "
                         "comments; to leave it out, delete it");
  }
  return stage.each.empty() ? std::move(rows) : WithFiles(matches, rows, spec.packed(), room);
}

// These files may be missing, so nothing else would show a misspelt name.
absl::Status CheckNamesInLogs(const Definition& pipeline, const Stage& stage,
                              const pb::Spec& spec) {
  const Words names(spec.names().begin(), spec.names().end());
  for (const auto& [key, words] : {std::pair("log", Words{stage.ties.log}),
                                   {"return-failed", stage.ties.returned_failed},
                                   {"checkpoint", stage.ties.checkpoints}}) {
    for (const std::string& name : NamesIn(absl::StrJoin(words, " "), names)) {
      if (std::ranges::count(names, name) > 0) continue;
      return pipeline.Fault(
          stage.LineOf(key),
          absl::StrCat(key, ": ",
                       names.empty()
                           ? "the values have no names; write {} instead of {" + name + "}"
                           : SimilarOrAll(name, names, "column")));
    }
  }
  return absl::OkStatus();
}

class TaskMaker {
 public:
  TaskMaker(const Stage& stage, const Settings& settings, const pb::Spec& spec)
      : stage_(stage), settings_(settings), spec_(spec) {
    const Ties& ties = stage.ties;
    for (const Words& words : {{stage.run}, ties.sent, ties.watched, ties.returned}) {
      for (const std::string& word : words) {
        for (const Piece& piece : ParseWord(word, recipe_)) {
          const auto* used = std::get_if<Placeholder>(&piece);
          if (used == nullptr || !stage.has_values) continue;
          used_.insert(used->of == Placeholder::Of::kOneValue ? used->index : SIZE_MAX);
        }
      }
    }
  }

  bool uses_values() const { return !used_.empty(); }

  // After an error, `key` names its key.
  absl::Status Make(ValueRow row, NewTask& made, std::string& key) const {
    Task& task = made.task;
    task.payload = std::move(row.payload);
    task.id = IdOf(task.payload);
    task.line = stage_.line;
    task.cost = stage_.lines.contains("expect") && !stage_.options.ExpectColumn()
                    ? Micros(spec_.expected_us())
                    : row.cost;
    key = "run";
    Expanded command = command_.Expand(task.payload, 1, 1);
    if (!command.error.empty()) return absl::InvalidArgumentError(command.error);
    if (stage_.has_values && settings_.spec.strict()) {
      if (absl::Status text = CheckValuesStayText(task.payload); !text.ok()) return text;
    }
    if (!stage_.each.empty() && !settings_.has_scratch()) task.each = ValuesOf(task.payload)[0];
    if (absl::Status tied = MakeTies(task.payload, made.ties, key); !tied.ok()) return tied;
    const std::string& script = stage_.has_values ? command.argv.back() : stage_.run;
    task.command = CommandDigest(script, settings_, made.ties.returned);
    key = "run";
    const bool fits = settings_.has_scratch()
                          ? script.size() <= kArgumentBytesMax
                          : PackScript(script, settings_.has_own_shell(), false, made) == 1;
    if (fits) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "the script must be smaller than 128 KiB; move it to a file, and send that");
  }

 private:
  absl::Status MakeTies(const std::string& payload, Ties& ties, std::string& key) const {
    const auto expand = [&](const Words& words) {
      if (words.empty()) return words;
      return ExpandPaths({words.begin(), words.end()}, recipe_, payload, 1,
                         ValuesAre::kLiteralInPatterns);
    };
    const Ties& written = stage_.ties;
    ties = {expand(written.sent), expand(written.watched), expand(written.returned), {}};
    ties.returned_failed = expand(written.returned_failed);
    ties.checkpoints = expand(written.checkpoints);
    if (!written.log.empty()) {
      key = "log";
      Words logs = expand({written.log});
      if (logs.size() != 1 || logs[0].empty()) {
        return absl::InvalidArgumentError(
            PathText(written.log) +
            " does not give one path; name single values, as in logs/{1}-{2}.log");
      }
      ties.log = std::move(logs[0]);
    }
    // With its values, another input may contain the program.
    Words& read = settings_.has_scratch() ? ties.sent : ties.watched;
    if (!read.empty() && read.back() == stage_.guessed_program) read.pop_back();
    // An empty cell stands for no file.
    for (Words* inputs : {&ties.sent, &ties.watched}) std::erase(*inputs, std::string());
    absl::Status clean = CleanTies(spec_.cwd(), settings_.has_scratch(), ties, key);
    if (clean.ok()) AddProgram(stage_.guessed_program, settings_, ties);
    return clean;
  }

  std::vector<std::string_view> ValuesOf(std::string_view payload) const {
    const std::vector<std::string_view> whole = {payload};
    return recipe_.packed ? UnpackValues(payload).value_or(whole) : whole;
  }

  // The strict shell may be bash. A script may join its values, so they count as one text.
  absl::Status CheckValuesStayText(std::string_view payload) const {
    if (!has_arithmetic_) return absl::OkStatus();
    std::string joined;
    for (const std::string_view value : ValuesOf(payload)) joined += value;
    if (!HasCodeInIndex(joined)) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "the script may have arithmetic, where bash could run a part of the value as code; remove "
        R"(each $ and ` between [ and ] from the value, or add shell = "sh -eu")");
  }

  // The id has only the values that the task uses.
  std::string IdOf(std::string_view payload) const {
    const std::vector<std::string_view> values = ValuesOf(payload);
    std::string id = stage_.name;
    for (size_t i = 0; i < values.size(); ++i) {
      if (!used_.contains(i) && !used_.contains(SIZE_MAX)) continue;
      id.append(id.size() == stage_.name.size() ? ":" : " ").append(values[i]);
    }
    return id;
  }

  const Stage& stage_;
  const Settings& settings_;
  const pb::Spec& spec_;
  const Recipe recipe_ = RecipeOf(spec_);
  const Template command_{recipe_, "'run'"};
  const bool has_arithmetic_ = !NamesInArithmetic(stage_.run).empty();
  std::set<size_t> used_;  // the indexes of values; SIZE_MAX stands for all
};

bool IsHidden(const std::string& path) {
  return std::ranges::any_of(PartsOfPath(path),
                             [](const std::string& part) { return part[0] == '.'; });
}

// An empty cell turns out/{sample}.bam into a name that no glob matches.
void NoteHiddenProduct(Definition& pipeline, const Stage& stage, const NewTask& made) {
  const auto hidden = std::ranges::find_if(made.ties.returned, IsHidden);
  if (hidden == made.ties.returned.end() || std::ranges::any_of(stage.ties.returned, IsHidden))
    return;
  pipeline.Note(stage.LineOf("return"),
                absl::StrCat("task ", PathText(made.task.id), " returns the hidden file ",
                             PathText(*hidden), ", which * does not match; check its row in ",
                             PathText(stage.options.file), " for an empty cell"));
}

Digest DigestOfWork(const NewTask& made) {
  std::vector<std::string_view> parts(made.ties.sent.begin(), made.ties.sent.end());
  parts.push_back(made.task.command.view());
  parts.insert(parts.end(), made.ties.watched.begin(), made.ties.watched.end());
  return Digest::Of(parts);
}

}  // namespace

absl::StatusOr<std::deque<NewTask>> TasksOfStage(Definition& pipeline, uint32_t index,
                                                 std::span<const std::string> matches,
                                                 size_t room) {
  const Stage& stage = pipeline.stages[index];
  // A task in place carries its own script, so the stage's spec stays as it is.
  Settings& settings = pipeline.settings[index];
  pb::Spec copy = settings.spec;
  pb::Spec& spec = settings.has_scratch() ? settings.spec : copy;
  absl::StatusOr<std::deque<ValueRow>> rows = ReadRows(pipeline, index, matches, room, spec);
  if (!rows.ok() || rows->size() > room) {
    const std::string why = rows.ok()
                                ? kTooManyTasks
                                : absl::StrReplaceAll(rows.status().message(),
                                                      {{stage.table_copy, stage.options.file}});
    return pipeline.Fault(stage.LineOf(why.starts_with("'run'") ? "run" : ""),
                          absl::StrCat("stage '", stage.name, "': ", why));
  }
  if (!spec.shell() && stage.has_values && ScriptAt(RecipeOf(spec).words) != spec.argv_size() - 1)
    return pipeline.Fault(stage.LineOf("run"),
                          "the shell would read 'run' as an option; start it with a command");
  if (absl::Status known = CheckNamesInLogs(pipeline, stage, spec); !known.ok()) return known;
  if (stage.has_values && settings.has_scratch()) settings.script_parts = 0;
  const TaskMaker maker(stage, settings, spec);
  if (rows->size() > 1 && !maker.uses_values() && pipeline.is_strict) {
    return pipeline.Fault(
        stage.LineOf("run"),
        absl::StrCat("the stage '", stage.name,
                     "' has several values, but no placeholder; write {} where its value belongs, "
                     "or remove its values"));
  }
  std::deque<NewTask> tasks;
  std::set<Digest> works;
  std::unordered_set<std::string> ids;
  for (size_t paths = 0; !rows->empty(); rows->pop_front()) {
    NewTask made;
    std::string key;
    if (const absl::Status status = maker.Make(std::move(rows->front()), made, key); !status.ok()) {
      return pipeline.Fault(stage.LineOf(key), absl::StrCat("task ", PathText(made.task.id), ": ",
                                                            key, ": ", status.message()));
    }
    paths += made.ties.sent.size() + made.ties.watched.size();
    if (paths > kEdgesMax) return pipeline.Fault(stage.line, kTooManyEdges);
    if (!works.insert(DigestOfWork(made)).second) continue;
    while (!ids.insert(made.task.id).second) made.task.id += '\'';  // Values may contain blanks.
    made.task.settings = index;
    if (!stage.options.file.empty()) NoteHiddenProduct(pipeline, stage, made);
    tasks.push_back(std::move(made));
  }
  return tasks;
}

}  // namespace fanmill::pipeline
