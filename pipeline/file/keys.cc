#include "pipeline/file/keys.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "batch/options/shell_script.h"
#include "batch/options/software.h"
#include "lib/client/batch_writer.h"
#include "lib/client/term_writer.h"
#include "lib/command/caller_variables.h"
#include "lib/core/printable.h"
#include "lib/core/retry_on.h"
#include "lib/flags/command_spec.h"
#include "lib/flags/parse.h"
#include "pipeline/file/payload.h"
#include "pipeline/file/script.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kStageNameBytesMax = 180;
constexpr size_t kUsualKeys = 8;
constexpr size_t kTitleBytesMax = 60;
constexpr char kScriptVariable[] = "$";  // In Options, it stands before a variable of the script.
constexpr size_t kNoticesMax = 20;

bool HasOnly(std::string_view text, std::string_view besides_name) {
  return std::ranges::all_of(text, [besides_name](char c) {
    return absl::ascii_isalnum(c) || c == '_' || besides_name.find(c) != std::string_view::npos;
  });
}

std::string VariableOf(const std::string& entry) { return entry.substr(0, entry.find('=')); }

bool NamesSoftware(const Key& key) { return key.name == "software" || key.name == "container"; }

bool RepeatsTasks(const client::Term& term) {
  return term.in_stage == client::Term::InStage::kRepeatsTasks;
}

// Returns the name of the file, or that of its folder if the file has the usual name.
std::string TitleOf(const Definition& pipeline) {
  const std::string stem = std::filesystem::path(pipeline.shown).stem();
  return Printable(stem == "pipeline" ? PartOf(pipeline.folder, Placeholder::Part::kLast) : stem,
                   kTitleBytesMax);
}

}  // namespace

absl::StatusOr<uint32_t> Definition::FindStage(const std::string& name) const {
  const auto found = std::ranges::find(stages, name, &Stage::name);
  if (found != stages.end()) return found - stages.begin();
  Words names;
  for (const Stage& stage : stages) names.push_back(stage.name);
  return absl::NotFoundError(SimilarOrAll(name, names, "stage"));
}

void Definition::Note(uint32_t line, const std::string& text) {
  const std::string notice = line == 0 ? text : std::string(Fault(line, text).message());
  if (notices.size() < kNoticesMax && std::ranges::count(notices, notice) == 0)
    notices.push_back(notice);
}

absl::Status Keys::Add(Key key) {
  key.rule = FindKeyRule(pipeline_, key.name);
  absl::Status status = parameters_ == nullptr ? absl::OkStatus() : parameters_->Fill(key);
  if (status.ok()) status = CheckKey(pipeline_, key);
  if (!status.ok()) return status;
  if (Find(key.name) != nullptr) return Fault(key.name, "'" + key.name + "' is given twice");
  if (key.Has(KeyRule::kPath)) {
    for (std::string& word : key.words) ExpandHome(word);
  }
  keys_.reserve(kUsualKeys);
  keys_.push_back(std::move(key));
  return absl::OkStatus();
}

void Keys::AddDefaults(const Keys& defaults) {
  const Keys own = *this;
  for (Key key : defaults.keys_) {
    if (key.name == "env") {
      std::erase_if(key.words, [&own](const std::string& word) {
        return std::ranges::count(own.List("env"), VariableOf(word), VariableOf) > 0;
      });
    }
    if (key.name == "env" || own.TakesDefault(key)) keys_.push_back(std::move(key));
  }
  const auto drop_default = [&](std::string_view name) {
    if (own.Find(name) == nullptr)
      std::erase_if(keys_, [name](const Key& key) { return key.name == name; });
  };
  if (List("container").empty()) drop_default("mount");
  if (!has_scratch()) drop_default("checkpoint");
  if (List("checkpoint").empty()) drop_default("checkpoint-every");
}

// A default also gives way to a key that excludes it.
bool Keys::TakesDefault(const Key& key) const {
  if (Find(key.name) != nullptr) return false;
  if (NamesSoftware(key)) return List("software").empty() && List("container").empty();
  if (key.name == "shell") {
    // A bare #!/bin/bash must not cost the stage the options of a strict default.
    const Words line = InterpreterOf(Text("run"));
    const Words shell = ParseShell(absl::StrJoin(key.words, ""), false).value_or(Words());
    return !NamesProgram(line, "bash") || (line.size() == 1 && NamesProgram(shell, "bash"));
  }
  if (!key.Has(KeyRule::kTableFormat)) return true;
  const bool is_table = IsTrue("csv") || IsTrue("header") || !List("colsep").empty();
  return !List("arg-file").empty() && !(key.name == "jsonl" ? is_table : IsTrue("jsonl"));
}

// Replaces a leading ~ as a shell does, unless the pipeline's folder has an entry of that name.
void Keys::ExpandHome(std::string& path) const {
  if (path != "~" && !path.starts_with("~/")) return;
  const std::string* const home = UseVariable("HOME");
  if (home != nullptr && access(JoinPath(pipeline_.folder, "~").c_str(), F_OK) != 0)
    path.replace(0, 1, home->substr(home->find('=') + 1));
}

absl::Status Keys::Finish() {
  const bool is_plain = pipeline_.is_plain();
  const char* const naming = is_plain ? "id" : "name";
  for (const char* needed : {naming, "run"}) {
    if (Find(needed) != nullptr) continue;
    return Fault("", absl::StrCat(is_plain ? "the task " : "the stage ",
                                  needed == naming ? "" : PathText(Text(naming)) + " ",
                                  "lacks the key '", needed, "'"));
  }
  const std::string stage = Text(is_plain ? "stage" : "name");
  if (stage.size() > kStageNameBytesMax || !HasOnly(stage, is_plain ? "-.:" : "-")) {
    return Fault("name",
                 absl::StrCat("invalid name of a stage ", PathText(stage), " (expected at most ",
                              kStageNameBytesMax, " letters, digits, _ and -)"));
  }
  if (!has_scratch() && !List("checkpoint").empty()) {
    return Fault("checkpoint",
                 "checkpoint: with scratch = false, a task's files stay in the pipeline's folder, "
                 "where its next attempt finds them; remove one of these keys");
  }
  if (absl::Status chosen = ChooseShell(); !chosen.ok()) return chosen;
  std::string& run = std::ranges::find(keys_, "run", &Key::name)->words[0];
  program_ = ProgramOf(run);
  // In place, the path of a guessed program works as it stands.
  if (!program_.path.empty() && !List("software").empty() &&
      (has_scratch() || !program_.is_guess)) {
    std::string rest = run.substr(program_.begin);
    cli::PointProgramAtSoftware(Text("software"), pipeline_.folder, rest);
    program_ = ProgramOf(run.replace(program_.begin, run.npos, rest));
  }
  if (!shell_.empty() && !NamesProgram(shell_, "sh") && !NamesProgram(shell_, "dash"))
    return absl::OkStatus();
  const absl::Status script = cli::CheckScript("'run'", run, KeyName);
  return script.ok() ? script : Fault("run", std::string(script.message()));
}

absl::Status Keys::ChooseShell() {
  const bool has_key = !List("shell").empty();
  const Words line = InterpreterOf(List("run")[0]);
  // A bare #!/bin/bash chooses only the language.
  is_strict_ = pipeline_.is_strict && !has_key && (line.size() == 1 || !NamesProgram(line, "bash"));
  if (!has_key && !NamesProgram(line, "bash")) {
    if (line.size() > (NamesProgram(line, "sh") ? 1 : 0))
      pipeline_.Note(
          0, "a #! line in 'run' counts only if it names bash; use the key 'shell' instead of " +
                 PathText("#!" + absl::StrJoin(line, " ")));
    return absl::OkStatus();
  }
  absl::StatusOr<Words> words = has_key ? ParseShell(Text("shell"), Find("shell")->has_parameter)
                                        : ParseShell(absl::StrJoin(line, " "), false);
  if (!words.ok()) return Fault(has_key ? "shell" : "run", std::string(words.status().message()));
  shell_ = *std::move(words);
  return absl::OkStatus();
}

const Key* Keys::Find(std::string_view name) const {
  const auto key = std::ranges::find(keys_, name, &Key::name);
  return key == keys_.end() ? nullptr : &*key;
}

const Words& Keys::List(std::string_view name) const {
  static const Words none;
  const Key* const key = Find(name);
  return key == nullptr ? none : key->words;
}

std::string Keys::Text(std::string_view name) const {
  const Words& words = List(name);
  return words.empty() ? "" : words[0];
}

absl::Status Keys::Fault(std::string_view name, const std::string& text) const {
  const Key* const key = Find(name);
  return pipeline_.Fault(key == nullptr ? line_ : key->line, text);
}

Ties Keys::ties() const {
  Ties ties{List("send"), List("watch"),         List("return"),    List("after"),
            Text("log"),  List("return-failed"), List("checkpoint")};
  if (!program_.path.empty() && !program_.is_guess)
    (has_scratch() ? ties.sent : ties.watched).push_back(program_.path);
  return ties;
}

const std::string* Keys::UseVariable(const std::string& name) const {
  const std::string start = name + "=";
  for (const std::string& entry : pipeline_.environment) {
    if (entry.starts_with(start)) return &*pipeline_.used_variables.insert(entry).first;
  }
  return nullptr;
}

absl::StatusOr<Words> Keys::Options() const {
  Words options;
  Words of_caller;
  if (absl::Status added = AddVariables(options, of_caller); !added.ok()) return added;
  for (const Key& key : keys_) {
    if (!key.Has(KeyRule::kOption) || key.name == "env") continue;
    for (const std::string& word : key.words) {
      if (key.type != Key::Type::kFlag) options.push_back(absl::StrCat("--", key.name, "=", word));
      if (key.type == Key::Type::kFlag && word == "true") options.push_back("--" + key.name);
    }
  }
  // The readers replace this path, so that the lines of a plain file can share their settings.
  if (!List("checkpoint").empty()) options.emplace_back("--checkpoint=.");
  std::ranges::stable_sort(options, {},
                           [](std::string_view each) { return each.substr(0, each.find('=')); });
  for (const std::string& entry : of_caller) options.push_back(kScriptVariable + entry);
  return options;
}

// Adds an option for each entry of `env`, and for each parameter in the script. The script's other
// variables come from the caller.
absl::Status Keys::AddVariables(Words& options, Words& of_caller) const {
  std::set<std::string> in_script = VariablesIn(List("run")[0]);
  std::set<std::string> arithmetic;
  if (parameters_ != nullptr || !shell_.empty()) arithmetic = NamesInArithmetic(List("run")[0]);
  if (!shell_.empty()) in_script.insert(arithmetic.begin(), arithmetic.end());
  absl::Status is_text;
  const auto add = [&](const std::string& entry, bool has_parameter) {
    if (has_parameter) is_text.Update(CheckStaysText(entry, arithmetic));
    options.push_back("--env=" + entry);
  };
  const auto add_parameter = [&](const std::string& name) {
    const std::string* const entry = parameters_ == nullptr ? nullptr : parameters_->Use(name);
    if (entry != nullptr) add(*entry, true);
    return entry != nullptr;
  };
  for (const Key& key : keys_) {
    if (key.name != "env") continue;
    for (const std::string& word : key.words) {
      in_script.erase(VariableOf(word));
      if (add_parameter(word)) continue;
      const std::string* const entry = word.find('=') == word.npos ? UseVariable(word) : &word;
      if (entry == nullptr) {
        return pipeline_.Fault(key.line, absl::StrCat("env: the variable ", PathText(word),
                                                      " is not set; set it, or write NAME=VALUE"));
      }
      add(*entry, key.has_parameter);
    }
  }
  for (const std::string& name : List("secret")) {
    in_script.erase(name);
    pipeline_.secrets.insert(name);
  }
  for (const std::string& name : in_script) {
    // A shell sets _ for each command.
    if (name == "_" || add_parameter(name) || !VariableForTask(name + "=")) continue;
    if (const std::string* const entry = UseVariable(name)) of_caller.push_back(*entry);
  }
  return is_text.ok() ? is_text : Fault("run", std::string(is_text.message()));
}

absl::StatusOr<Settings> Keys::MakeSettings(uint32_t stage, const Words& options,
                                            cli::BatchOptions& batch) const {
  batch.name_of = KeyName;
  const auto variables = std::ranges::find_if(
      options, [](const std::string& each) { return each.starts_with(kScriptVariable); });
  if (variables != options.begin()) {
    CommandSpec submit("", "");
    batch.AddTo(submit);
    batch.AddClusterOptionsTo(submit);
    const Parsed parsed = Parse(submit, {options.begin(), variables}, KeyName);
    if (!parsed.error.empty()) return OptionFault(parsed.error);
  }
  const std::string& name = pipeline_.stages[stage].name;
  Settings settings{stage,
                    line_,
                    Digest::Of({name, absl::StrJoin(options, "\n")}),
                    client::NewSpec("exec"),
                    {},
                    batch.files.excluded.size()};
  pb::Spec& spec = settings.spec;
  if (absl::Status named = ResolvePaths(batch, settings); !named.ok()) return named;
  batch.terms["--cwd"] = {pipeline_.folder};
  batch.files.sent = {"."};  // WriteTo then reads .fanmillignore.
  absl::Status written = batch.WriteSettings(spec, batch.ExpectColumn().has_value());
  if (written.ok()) written = batch.files.WriteTo(spec);
  if (!written.ok()) return OptionFault(std::string(written.message()));
  if (!has_scratch() && IsOkExit(spec, kGuardExitCode)) {
    return Fault("ok-exit",
                 absl::StrCat("ok-exit: with scratch = false, the exit code ", kGuardExitCode,
                              " means that the script could not start; remove it from the list"));
  }
  settings.counted_terms = client::TypedTerms(spec, RepeatsTasks);
  for (const std::string& glob : spec.files().excluded())
    settings.excluded.push_back(PathPattern::OfExclude(glob));
  const pb::Files files = std::exchange(*spec.mutable_files(), {});
  spec.mutable_files()->set_scratch(has_scratch());
  if (files.has_checkpoints()) {
    spec.mutable_files()->mutable_checkpoints()->set_every_us(files.checkpoints().every_us());
    spec.mutable_files()->mutable_checkpoints()->set_stays_behind(true);
  }
  for (const std::string& marked : std::ranges::subrange(variables, options.end())) {
    const std::string entry =
        VariableWithSoftware(marked.substr(1), spec.software(), {}).value_or("");
    if (entry.empty() || IsSetByWorker(entry, spec.needs())) continue;
    spec.add_env(entry);
    settings.has_callers_path |= pipeline_.is_strict && entry.starts_with("PATH=");
    if (IsWeakVariable(entry)) spec.add_weak_env(entry);
  }
  spec.set_name(absl::StrCat(TitleOf(pipeline_), "/", name));
  settings.shell = shell_;
  spec.set_strict(is_strict_);
  settings.is_temporary = IsTrue("temporary");
  settings.allows_empty = IsTrue("allow-empty");
  return settings;
}

// The options would resolve a path from the current directory, not from the pipeline's folder.
absl::Status Keys::ResolvePaths(cli::BatchOptions& batch, Settings& settings) const {
  for (const Key& each : keys_) {
    const auto term = batch.terms.find("--" + each.name);
    if (!each.Has(KeyRule::kPath) || NamesSoftware(each) || term == batch.terms.end()) continue;
    for (std::string& path : term->second) path = std::filesystem::path(pipeline_.folder) / path;
  }
  const std::string key = List("container").empty() ? "software" : "container";
  const std::string& word = settings.software = Text(key);
  if (word.empty() || word.starts_with('/')) return absl::OkStatus();
  const std::string path = JoinPath(pipeline_.folder, word);
  if (key == "container" && !client::IsImagePath(word, pipeline_.folder)) return absl::OkStatus();
  batch.terms["--" + key] = {path};
  if (access(path.c_str(), F_OK) == 0 || errno != ENOENT) return absl::OkStatus();
  return Fault(key, absl::StrCat(key, ": ", PathText(word),
                                 " does not exist; create it before the run, because a stage "
                                 "cannot supply the software of its own pipeline"));
}

// The fault is on the line of the first key that the message names.
absl::Status Keys::OptionFault(const std::string& message) const {
  const Words words = absl::StrSplit(message, absl::ByAnyChar(" :,;"));
  const auto key = std::ranges::find_first_of(words, keys_, {}, {}, &Key::name);
  return Fault(key == words.end() ? "" : *key, message);
}

std::string KeyName(const std::string& option) {
  if (option == "COMMAND") return "'run'";
  if (option == "--shell") return "run =";
  if (option == ":::") return "list of values";
  return option == "-a" ? "arg-file" : option.substr(2);
}

}  // namespace fanmill::pipeline
