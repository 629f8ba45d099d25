#include "cli/pipeline/file/key_rules.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/input/similar_names.h"

namespace fanmill::pipeline {
namespace {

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
    {"shell", Takes::kText, false},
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
    {"secret", Takes::kTexts},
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
    {"pin", Takes::kFlag},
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

// The words of Snakemake, Nextflow and DVC.
constexpr std::pair<const char*, const char*> kForeignKeys[] = {
    {"input", "send"},   {"deps", "send"},      {"output", "return"},
    {"outs", "return"},  {"cmd", "run"},        {"script", "run"},
    {"threads", "cpus"}, {"temp", "temporary"}, {"conda", "software"}};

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

}  // namespace

absl::Status CheckKey(const Definition& pipeline, Key& key) {
  const KeyRule* const rule = RuleOf(key.name, pipeline.is_plain());
  if (rule == nullptr) {
    for (const auto& [foreign, own] : kForeignKeys) {
      if (key.name == foreign)
        return pipeline.Fault(
            key.line, absl::StrCat("unknown key '", foreign, "'; did you mean '", own, "'?"));
    }
    Words names;
    for (const KeyRule& each : kKeyRules) {
      if (Applies(each, pipeline.is_plain())) names.emplace_back(each.name);
    }
    return pipeline.Fault(key.line, SimilarOrAll(key.name, names, "key"));
  }
  const auto wrong = [&](const std::string& why) {
    return pipeline.Fault(key.line, absl::StrCat("'", key.name, "' ", why));
  };
  if (key.has_parameter && key.type == Key::Type::kText && rule->takes == Takes::kFlag) {
    const std::string value = absl::StrJoin(key.words, "");
    if (value != "true" && value != "false")
      return wrong("must be true or false, but its parameter gives " + PathText(value));
    key.type = Key::Type::kFlag;
  }
  if (const char* type = ExpectedType(rule->takes, key.type))
    return wrong(absl::StrCat("must be ", type));
  if (key.name == "values" && key.words.empty()) return wrong("must not be empty");
  for (const std::string& word : key.words) {
    if (word.empty() && key.name != "values") return wrong("must not be empty");
    if (word.find('\0') != std::string::npos) return wrong("must not contain a NUL byte");
  }
  key.is_option = rule->is_option;
  return absl::OkStatus();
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
