// Reads the plain form: a JSON object for each task. A task's values are its id, its script and its
// returned paths, so that different tasks can share a batch.
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "batch/input/json_text.h"
#include "batch/input/line_reader.h"
#include "lib/core/duration_text.h"
#include "lib/core/limits.h"
#include "pipeline/file/keys.h"
#include "pipeline/file/payload.h"

namespace fanmill::pipeline {
namespace {

constexpr char kDefaultStage[] = "tasks";
constexpr size_t kReturnsMax = 32768;
constexpr size_t kFailedReturnsMax = 1024;

// The numbers of the values in a payload, behind the id.
struct Shape {
  auto operator<=>(const Shape&) const = default;

  size_t script_parts = 0;
  size_t returned = 0;
  size_t returned_failed = 0;
  size_t checkpoints = 0;
};

// Returns the number of the added values. The last path fills the list to a power of two, so that a
// stage needs few batches.
size_t PackPaths(const Words& patterns, std::string& payload) {
  const size_t count = patterns.empty() ? 0 : std::bit_ceil(patterns.size());
  for (size_t i = 0; i < count && payload.size() <= kTaskPayloadBytesMax; ++i)
    PackValue(WithoutEscapes(patterns[std::min(i, patterns.size() - 1)]), payload);
  return count;
}

Key::Type ReadJsonValue(std::string_view value, Words& words) {
  std::string decoded;
  if (value[0] == '{') return Key::Type::kOther;
  if (value[0] != '[') {
    words.emplace_back(cli::JsonValue(value, decoded));
    if (value[0] == '"') return Key::Type::kText;
    // Programs write a short time as 5e-05, but a duration has no exponent.
    if (double number = 0;
        value.find_first_of("eE") != value.npos && absl::SimpleAtod(words.back(), &number))
      words.back() = std::to_string(number);
    return value == "true" || value == "false" ? Key::Type::kFlag : Key::Type::kNumber;
  }
  for (const cli::JsonPart& part : cli::CutValidJson(value).parts) {
    if (part.value[0] != '"') return Key::Type::kOther;
    words.emplace_back(cli::JsonValue(part.value, decoded));
  }
  return Key::Type::kTexts;
}

class PlainReader {
 public:
  explicit PlainReader(Definition& pipeline) : pipeline_(pipeline) {}

  absl::Status AddLine(std::string_view text, uint32_t line) {
    const std::optional<cli::JsonText> object = cli::CutJson(text, false);
    if (!object || object->kind != cli::JsonText::Kind::kObject) {
      return pipeline_.Fault(
          line, R"(the line is not a JSON object in UTF-8, such as {"id": "a", "run": "true"})");
    }
    Keys keys(pipeline_, line);
    for (const cli::JsonPart& part : object->parts) {
      if (part.value == "null") continue;
      std::string decoded;
      Key key{std::string(cli::JsonValue(part.key, decoded)), line};
      key.type = ReadJsonValue(part.value, key.words);
      if (absl::Status added = keys.Add(std::move(key)); !added.ok()) return added;
    }
    if (absl::Status checked = keys.Finish(); !checked.ok()) return checked;
    return AddTask(keys, line);
  }

  // Any line may return a program, so the programs wait for the last one.
  absl::Status Finish() {
    for (const auto& [use, tasks] : programs_) {
      const auto& [path, is_guess, index] = use;
      const Settings& settings = pipeline_.settings[index];
      const absl::StatusOr<std::string> guess =
          CheckProgram({path, 0, is_guess}, pipeline_, settings,
                       [this](const std::string& clean) { return IsProduct(clean); });
      if (!guess.ok())
        return pipeline_.Fault(tasks[0]->task.line, std::string(guess.status().message()));
      for (NewTask* made : tasks) AddProgram(*guess, settings, made->ties);
    }
    return absl::OkStatus();
  }

 private:
  bool IsProduct(std::string_view path) {
    if (!products_) {
      products_.emplace();
      for (const NewTask& made : pipeline_.tasks)
        products_->insert(made.ties.returned.begin(), made.ties.returned.end());
    }
    for (; !path.empty(); path = FolderOf(path)) {
      if (products_->contains(path) || products_->contains(std::string(path) + "/")) return true;
    }
    return products_->contains("./");
  }

  absl::Status AddTask(const Keys& keys, uint32_t line) {
    NewTask made{{}, keys.ties()};
    Task& task = made.task;
    task.id = keys.Text("id");
    task.line = line;
    const auto wrong = [&](const auto&... why) {
      return pipeline_.Fault(line, absl::StrCat("task ", PathText(task.id), ": ", why...));
    };
    if (const std::string expect = keys.Text("expect"); !expect.empty()) {
      task.cost = ParseDuration(expect);
      if (!task.cost)
        return wrong("expect: invalid duration ", PathText(expect),
                     " (expected 50ms, 2m or a number of seconds)");
    }
    Words& returned = made.ties.returned;
    for (Words* words : {&made.ties.sent, &made.ties.watched, &returned, &made.ties.returned_failed,
                         &made.ties.checkpoints}) {
      for (std::string& word : *words) word = WithEscapes(word);
    }
    made.ties.log = WithEscapes(made.ties.log);
    std::string key;
    const absl::Status clean = CleanTies(pipeline_.folder, keys.has_scratch(), made.ties, key);
    if (!clean.ok()) return wrong(key, ": ", clean.message());
    const bool has_own_shell = !keys.shell().empty() && !keys.is_strict();
    Shape shape{PackScript(keys.List("run")[0], has_own_shell, keys.has_scratch(), made)};
    if (keys.has_scratch()) {
      shape.returned = PackPaths(returned, task.payload);
      shape.returned_failed = PackPaths(made.ties.returned_failed, task.payload);
      shape.checkpoints = PackPaths(made.ties.checkpoints, task.payload);
    }
    if (shape.checkpoints > kFailedReturnsMax)
      return wrong("it names too many files in 'checkpoint'; name their folder");
    if (shape.returned_failed > kFailedReturnsMax)
      return wrong("it names too many files in 'return-failed'; return their folder");
    if (shape.returned > kReturnsMax || task.payload.size() > kTaskPayloadBytesMax)
      return wrong("it names too many files in 'return'; return their folder");
    const absl::StatusOr<uint32_t> settings = SettingsOf(keys, line, shape);
    if (!settings.ok()) return settings.status();
    task.settings = *settings;
    task.command = CommandDigest(keys.List("run")[0], pipeline_.settings[*settings], returned);
    pipeline_.tasks.push_back(std::move(made));
    if (const Program& program = keys.program(); !program.path.empty())
      programs_[{program.path, program.is_guess, *settings}].push_back(&pipeline_.tasks.back());
    return absl::OkStatus();
  }

  absl::StatusOr<uint32_t> SettingsOf(const Keys& keys, uint32_t line, Shape shape) {
    const absl::StatusOr<Words> options = keys.Options();
    if (!options.ok()) return options.status();
    const std::string name = keys.List("stage").empty() ? kDefaultStage : keys.Text("stage");
    auto& by_shape = known_[{name, keys.has_scratch(), keys.IsTrue("temporary"),
                             keys.IsTrue("allow-empty"), keys.is_strict(), keys.shell(), *options}];
    const auto [entry, is_new] = by_shape.try_emplace(shape, pipeline_.settings.size());
    if (!is_new) return entry->second;
    if (known_.size() > kStagesMax) {
      return pipeline_.Fault(
          line, absl::StrCat("a pipeline has at most ", kStagesMax,
                             " stages or distinct settings; let more tasks share theirs"));
    }
    const size_t stage =
        std::ranges::find(pipeline_.stages, name, &Stage::name) - pipeline_.stages.begin();
    if (stage == pipeline_.stages.size()) {
      pipeline_.stages.emplace_back().name = name;
      pipeline_.stages.back().line = line;
    }
    cli::BatchOptions batch;
    absl::StatusOr<Settings> settings = keys.MakeSettings(stage, *options, batch);
    if (!settings.ok()) return settings.status();
    RunPackedScript(shape.script_parts, *settings);
    pb::Files& files = *settings->spec.mutable_files();
    size_t value = 1 + shape.script_parts;
    const auto next = [&value] { return absl::StrCat("{", ++value, "}"); };
    for (size_t i = 0; i < shape.returned; ++i) files.add_returned(next());
    for (size_t i = 0; i < shape.returned_failed; ++i) files.add_returned_failed(next());
    for (size_t i = 0; i < shape.checkpoints; ++i) files.mutable_checkpoints()->add_paths(next());
    pipeline_.settings.push_back(*std::move(settings));
    return entry->second;
  }

  Definition& pipeline_;
  std::map<std::tuple<std::string, bool, bool, bool, bool, Words, Words>, std::map<Shape, uint32_t>>
      known_;
  std::map<std::tuple<std::string, bool, uint32_t>, std::vector<NewTask*>> programs_;
  std::optional<std::set<std::string_view>> products_;
};

// Passes each line that is not blank, with its number.
absl::Status ReadLines(int fd, const std::string& name,
                       absl::FunctionRef<absl::Status(std::string_view, uint32_t)> take) {
  lseek(fd, 0, SEEK_SET);
  cli::LineReader lines(fd, name);
  for (std::string_view text;;) {
    const absl::StatusOr<cli::Got> got = lines.Next(Seconds(1), text);
    if (!got.ok() || *got == cli::Got::kEnd) return got.status();
    if (*got != cli::Got::kOne || text.find_first_not_of(" \t") == std::string_view::npos) continue;
    if (absl::Status taken = take(text, lines.lines()); !taken.ok()) return taken;
  }
}

}  // namespace

// The first pass only counts, so that too many tasks get a quick refusal.
absl::Status ReadPlain(int fd, Definition& pipeline) {
  if (!pipeline.assignments.empty())
    return pipeline.Fault(1,
                          "--set: a file of JSON Lines has no parameters; pass the value to the "
                          "program that writes it");
  size_t tasks = 0;
  absl::Status counted = ReadLines(fd, pipeline.shown, [&](std::string_view, uint32_t line) {
    return ++tasks <= kTasksMax ? absl::OkStatus() : pipeline.Fault(line, kTooManyTasks);
  });
  if (!counted.ok()) return counted;
  if (tasks == 0) return pipeline.Fault(1, "the file has no task");
  PlainReader reader(pipeline);
  const absl::Status read =
      ReadLines(fd, pipeline.shown, std::bind_front(&PlainReader::AddLine, &reader));
  return read.ok() ? reader.Finish() : read;
}

}  // namespace fanmill::pipeline
