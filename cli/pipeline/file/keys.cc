#include "cli/pipeline/file/keys.h"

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
#include "cli/base/caller_variables.h"
#include "cli/base/shell_script.h"
#include "cli/base/software.h"
#include "cli/input/similar_names.h"
#include "lib/client/batch_writer.h"
#include "lib/client/term_writer.h"
#include "lib/core/printable.h"
#include "lib/flags/command_spec.h"
#include "lib/flags/parse.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kStageNameBytesMax = 180;
constexpr size_t kUsualKeys = 8;
constexpr size_t kTitleBytesMax = 60;
constexpr std::string_view kNameCharacters =
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_";
constexpr char kScriptVariable[] = "$";  // In Options, it stands before a variable of the script.
constexpr std::string_view kKeysOfOutsidePaths[] = {"software", "container", "mount", "watch"};

enum class Takes { kText, kScalar, kFlag, kTexts, kValues };
enum class Form { kBoth, kToml, kPlain };

struct KeyRule {
  std::string_view name;
  Takes takes;
  bool is_option = true;  // of `submit`
  Form form = Form::kBoth;
};

constexpr KeyRule kKeyRules[] = {
    {"id", Takes::kText, false, Form::kPlain},
    {"stage", Takes::kText, false, Form::kPlain},
    {"name", Takes::kText, false, Form::kToml},
    {"run", Takes::kText, false},
    {"send", Takes::kTexts, false},
    {"return", Takes::kTexts, false},
    {"after", Takes::kTexts, false},
    {"watch", Takes::kTexts, false},
    {"scratch", Takes::kFlag, false},
    {"log", Takes::kText, false},
    {"return-failed", Takes::kTexts, false},
    {"temporary", Takes::kFlag, false},
    {"allow-empty", Takes::kFlag, false},
    {"expect", Takes::kScalar, false, Form::kPlain},
    {"expect", Takes::kScalar, true, Form::kToml},
    {"each", Takes::kText, false, Form::kToml},
    {"values", Takes::kValues, false, Form::kToml},
    {"arg-file", Takes::kText, true, Form::kToml},
    {"array", Takes::kScalar, true, Form::kToml},
    {"csv", Takes::kFlag, true, Form::kToml},
    {"header", Takes::kFlag, true, Form::kToml},
    {"colsep", Takes::kText, true, Form::kToml},
    {"jsonl", Takes::kFlag, true, Form::kToml},
    {"exclude", Takes::kTexts},
    {"env", Takes::kTexts},
    {"software", Takes::kText},
    {"container", Takes::kText},
    {"mount", Takes::kTexts},
    {"timeout", Takes::kScalar},
    {"grace", Takes::kScalar},
    {"retries", Takes::kScalar},
    {"retry-on", Takes::kScalar},
    {"retry-delay", Takes::kScalar},
    {"no-rerun", Takes::kFlag},
    {"cpus", Takes::kScalar},
    {"memory", Takes::kScalar},
    {"need", Takes::kTexts},
    {"on", Takes::kTexts},
    {"not-on", Takes::kTexts},
    {"max-running", Takes::kScalar},
    {"priority", Takes::kScalar},
};

bool Applies(const KeyRule& rule, bool is_plain) {
  return rule.form != (is_plain ? Form::kToml : Form::kPlain);
}

const KeyRule* RuleOf(std::string_view name, bool is_plain) {
  const KeyRule* const rule = std::ranges::find_if(
      kKeyRules, [&](const KeyRule& each) { return each.name == name && Applies(each, is_plain); });
  return rule == std::end(kKeyRules) ? nullptr : rule;
}

// Returns the expected type, or nullptr if the type fits.
const char* ExpectedType(Takes takes, Key::Type type) {
  using enum Key::Type;
  switch (takes) {
    case Takes::kText:
      return type == kText ? nullptr : "a string";
    case Takes::kScalar:
      return type == kText || type == kNumber ? nullptr : "a string or a number";
    case Takes::kFlag:
      return type == kFlag ? nullptr : "true or false";
    case Takes::kTexts:
      return type == kText || type == kTexts ? nullptr : "a string or a list of strings";
    case Takes::kValues:
      break;
  }
  return type == kTexts || type == kMixedList || type == kLists
             ? nullptr
             : "a list of strings and numbers, or a list of such lists";
}

bool HasOnly(std::string_view text, std::string_view besides_name) {
  return std::ranges::all_of(text, [besides_name](char c) {
    return absl::ascii_isalnum(c) || c == '_' || besides_name.find(c) != std::string_view::npos;
  });
}

std::set<std::string> VariablesIn(const std::string& script) {
  std::set<std::string> names;
  for (size_t at = 0; (at = script.find('$', at)) != std::string::npos;) {
    at += script.compare(at, 3, "${#") == 0 ? 3 : script[at + 1] == '{' ? 2 : 1;
    names.insert(script.substr(at, script.find_first_not_of(kNameCharacters, at) - at));
  }
  // Within $(( )), a name needs no dollar sign.
  for (size_t at = 0; (at = script.find("$((", at)) != std::string::npos;) {
    at += 3;
    for (int depth = 2; depth > 0 && at < script.size(); ++at) {
      const size_t end = std::min(script.find_first_not_of(kNameCharacters, at), script.size());
      names.insert(script.substr(at, end - at));
      at = end;
      depth += script[at] == '(' ? 1 : script[at] == ')' ? -1 : 0;
    }
  }
  names.erase("_");  // A shell sets it for each command.
  return names;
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

absl::Status Keys::Add(Key key) {
  const KeyRule* const rule = RuleOf(key.name, pipeline_.is_plain());
  if (rule == nullptr) {
    Words names;
    for (const KeyRule& each : kKeyRules) {
      if (Applies(each, pipeline_.is_plain())) names.emplace_back(each.name);
    }
    return pipeline_.Fault(key.line, SimilarOrAll(key.name, names, "key"));
  }
  const auto wrong = [&](const std::string& why) {
    return pipeline_.Fault(key.line, absl::StrCat("'", key.name, "' ", why));
  };
  if (Find(key.name) != nullptr) return wrong("is given twice");
  if (const char* type = ExpectedType(rule->takes, key.type))
    return wrong(absl::StrCat("must be ", type));
  if (key.name == "values" && key.words.empty()) return wrong("must not be empty");
  for (const std::string& word : key.words) {
    if (word.empty() && key.name != "values") return wrong("must not be empty");
    if (word.find('\0') != std::string::npos) return wrong("must not contain a NUL byte");
  }
  if (std::ranges::count(kKeysOfOutsidePaths, key.name) > 0) {
    for (std::string& word : key.words) ExpandHome(word);
  }
  keys_.reserve(kUsualKeys);
  keys_.push_back(std::move(key));
  if (const auto run = std::ranges::find(keys_, "run", &Key::name);
      run != keys_.end() && Find("software") != nullptr)
    cli::PointProgramAtSoftware(Text("software"), pipeline_.folder, run->words[0]);
  return absl::OkStatus();
}

// Replaces a leading ~ as a shell does, unless the pipeline's folder has an entry of that name.
void Keys::ExpandHome(std::string& path) const {
  if (path != "~" && !path.starts_with("~/")) return;
  const std::string* const home = UseVariable("HOME");
  if (home != nullptr && access(JoinPath(pipeline_.folder, "~").c_str(), F_OK) != 0)
    path.replace(0, 1, home->substr(home->find('=') + 1));
}

absl::Status Keys::Check() const {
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
  const absl::Status script = cli::CheckScript("'run'", List("run")[0]);
  return script.ok() ? script : Fault("run", std::string(script.message()));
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
  Ties ties{List("send"),  List("watch"), List("return"),
            List("after"), Text("log"),   List("return-failed")};
  const std::string& run = List("run")[0];
  const size_t begin = std::min(run.find_first_not_of(" \t\n("), run.size());
  const std::string program =
      cli::ProgramToSend(run.substr(begin, run.find_first_of(" \t\n;&|<>)", begin) - begin));
  if (program.empty() || program.find_first_of("$=~{*?[\\'\"`#") != std::string::npos) return ties;
  (has_scratch() ? ties.sent : ties.watched).push_back(program);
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
  std::set<std::string> in_script = VariablesIn(List("run")[0]);
  for (const Key& key : keys_) {
    if (!RuleOf(key.name, pipeline_.is_plain())->is_option) continue;
    for (const std::string& word : key.words) {
      const bool is_bare = key.name == "env" && word.find('=') == std::string::npos;
      const std::string* const value = is_bare ? UseVariable(word) : &word;
      if (value == nullptr) {
        return Fault("env", absl::StrCat("env: the variable ", PathText(word),
                                         " is not set; set it, or write NAME=VALUE"));
      }
      if (key.name == "env") in_script.erase(word.substr(0, word.find('=')));
      if (key.type != Key::Type::kFlag)
        options.push_back(absl::StrCat("--", key.name, "=", *value));
      if (key.type == Key::Type::kFlag && word == "true") options.push_back("--" + key.name);
    }
  }
  std::ranges::stable_sort(options, {},
                           [](std::string_view each) { return each.substr(0, each.find('=')); });
  for (const std::string& name : in_script) {
    const std::string* const entry = cli::VariableForTask(name + "=") ? UseVariable(name) : nullptr;
    if (entry != nullptr) options.push_back(kScriptVariable + *entry);
  }
  return options;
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
  if (absl::Status named = WriteSoftware(batch, settings); !named.ok()) return named;
  batch.terms["--cwd"] = {pipeline_.folder};
  batch.files.sent = {"."};  // WriteTo then reads .fanmillignore.
  absl::Status written = batch.WriteSettings(spec, batch.ExpectColumn().has_value());
  if (written.ok()) written = batch.files.WriteTo(spec);
  if (!written.ok()) return OptionFault(std::string(written.message()));
  for (const std::string& glob : spec.files().excluded())
    settings.excluded.push_back(PathPattern::OfExclude(glob));
  spec.clear_files();
  spec.mutable_files()->set_scratch(has_scratch());
  for (const std::string& marked : std::ranges::subrange(variables, options.end())) {
    const std::string entry =
        cli::VariableWithSoftware(marked.substr(1), spec.software(), {}).value_or("");
    if (entry.empty() || cli::IsSetByWorker(entry, spec.needs())) continue;
    spec.add_env(entry);
    if (cli::IsWeakVariable(entry)) spec.add_weak_env(entry);
  }
  spec.set_name(absl::StrCat(TitleOf(pipeline_), "/", name));
  settings.is_temporary = IsTrue("temporary");
  settings.allows_empty = IsTrue("allow-empty");
  return settings;
}

// The options would resolve a path from the current directory, not from the pipeline's folder.
absl::Status Keys::WriteSoftware(cli::BatchOptions& batch, Settings& settings) const {
  if (const auto mounts = batch.terms.find("--mount"); mounts != batch.terms.end()) {
    for (std::string& path : mounts->second) path = std::filesystem::path(pipeline_.folder) / path;
  }
  const std::string key = Find("container") != nullptr ? "container" : "software";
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

std::string SimilarOrAll(const std::string& name, const Words& names, const char* noun) {
  std::optional<std::string> meant = cli::MeantName(name, names);
  for (const std::string& each : names) {
    if (!meant && std::ranges::is_permutation(name, each)) meant = each;
  }
  return absl::StrCat("unknown ", noun, " ", PathText(name), "; ",
                      meant ? absl::StrCat("did you mean '", *meant, "'?")
                            : absl::StrCat("the ", noun, "s are: ", absl::StrJoin(names, ", ")));
}

}  // namespace fanmill::pipeline
