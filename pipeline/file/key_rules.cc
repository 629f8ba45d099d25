#include "pipeline/file/key_rules.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/input/similar_names.h"
#include "lib/client/batch_terms.h"

namespace fanmill::pipeline {
namespace {

using Takes = KeyRule::Takes;

// Returns the rules of the keys that are no plain terms of a batch.
std::vector<KeyRule> OwnKeyRules() {
  using enum KeyRule::Takes;
  using enum KeyRule::Trait;
  constexpr uint32_t kTaskFiles = kPattern | kPlaceholders;
  constexpr uint32_t kGivesValues = kOnlyToml | kSource | kNoDefault | kNeverSkipped;
  constexpr uint32_t kFormatOption = kOnlyToml | kTableFormat | kOption;
  return {
      {"id", kText, kOnlyPlain},
      {"stage", kText, kOnlyPlain},
      {"name", kText, kOnlyToml | kNoDefault | kNeverSkipped},
      {"run", kText, kPlaceholders | kNoDefault},
      {"send", kTexts, kTaskFiles | kNoDefault},
      {"return", kTexts, kTaskFiles | kNoDefault | kNeverSkipped},
      {"after", kTexts, kNoDefault},
      {"watch", kTexts, kTaskFiles | kPath},
      {"scratch", kFlag},
      {"shell", kText},
      {"log", kText, kTaskFiles | kNoDefault},
      {"return-failed", kTexts, kTaskFiles},
      {"checkpoint", kTexts, kTaskFiles | kKeepsResults},  // Each task has its own paths.
      {"temporary", kFlag},
      {"allow-empty", kFlag},
      // These two replace the term's rule, because each task may have a time of its own.
      {"expect", kScalar, kOnlyPlain},
      {"expect", kScalar, kOnlyToml | kOption | kPlaceholders | kKeepsResults},
      {"each", kText, kGivesValues},
      {"values", kValues, kGivesValues},
      {"arg-file", kText, kGivesValues | kOption},
      {"array", kScalar, kGivesValues | kOption},
      {"csv", kFlag, kFormatOption},
      {"colsep", kText, kFormatOption},
      {"jsonl", kFlag, kFormatOption},
      {"header", kFlag, kFormatOption},
      {"exclude", kTexts, kOption},
  };
}

KeyRule RuleOfTerm(const client::Term& term) {
  KeyRule rule{std::string_view(term.name).substr(2), term.is_path ? Takes::kText : Takes::kScalar,
               KeyRule::kOption};
  if (term.value_name.empty()) rule.takes = Takes::kFlag;
  if (term.is_list) rule.takes = Takes::kTexts;
  if (term.is_path) rule.traits |= KeyRule::kPath;
  if (term.in_stage == client::Term::InStage::kKeepsResults) rule.traits |= KeyRule::kKeepsResults;
  return rule;
}

const std::vector<KeyRule>& AllKeyRules() {
  static const std::vector<KeyRule> all = [] {
    std::vector<KeyRule> rules = OwnKeyRules();
    for (const client::Term& term : client::AllTerms()) {
      if (term.in_stage == client::Term::InStage::kNoKey) continue;
      const KeyRule rule = RuleOfTerm(term);
      if (std::ranges::count(rules, rule.name, &KeyRule::name) == 0) rules.push_back(rule);
    }
    return rules;
  }();
  return all;
}

bool Applies(const KeyRule& rule, bool is_plain) {
  return !rule.Has(is_plain ? KeyRule::kOnlyToml : KeyRule::kOnlyPlain);
}

// The words of Snakemake, Nextflow and DVC.
constexpr std::pair<const char*, const char*> kForeignKeys[] = {
    {"input", "send"},   {"deps", "send"},      {"output", "return"},
    {"outs", "return"},  {"cmd", "run"},        {"script", "run"},
    {"threads", "cpus"}, {"temp", "temporary"}, {"conda", "software"}};

// Returns the expected type, or nullptr if the type fits.
const char* ExpectedType(Takes takes, Key::Type type) {
  using enum Key::Type;
  switch (takes) {
    case Takes::kText:
      return type == kText ? nullptr : "a string";
    case Takes::kScalar:
      return type == kText || type == kNumber ? nullptr : "a string in quotes, or a number";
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

const KeyRule* FindKeyRule(const Definition& pipeline, std::string_view name) {
  for (const KeyRule& rule : AllKeyRules()) {
    if (rule.name == name && Applies(rule, pipeline.is_plain())) return &rule;
  }
  return nullptr;
}

Words KeysWith(KeyRule::Trait trait) {
  Words names;
  for (const KeyRule& rule : AllKeyRules()) {
    if (rule.Has(trait)) names.emplace_back(rule.name);
  }
  return names;
}

absl::Status CheckKey(const Definition& pipeline, Key& key) {
  const KeyRule* const rule = key.rule;
  if (rule == nullptr) {
    if (key.name == "nodes" || key.name == "mpi") {
      return pipeline.Fault(key.line, "unknown key '" + key.name +
                                          "': each task of a stage runs on one host; fanmill exec "
                                          "--nodes N COMMAND starts one command on N hosts");
    }
    for (const auto& [foreign, own] : kForeignKeys) {
      if (key.name == foreign)
        return pipeline.Fault(
            key.line, absl::StrCat("unknown key '", foreign, "'; did you mean '", own, "'?"));
    }
    Words names;
    for (const KeyRule& each : AllKeyRules()) {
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
