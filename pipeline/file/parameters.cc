#include "pipeline/file/parameters.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "lib/command/placeholders.h"
#include "lib/core/secrets.h"
#include "pipeline/file/script.h"

namespace fanmill::pipeline {
namespace {

// A shell or Fanmill would replace such a variable, or act on it.
bool IsReserved(const std::string& name) {
  static constexpr std::string_view kStarts[] = {
      "FANMILL_",      "BASH",          "LD_PRELOAD=", "_=",       "_old=",    "PATH=",
      "HOME=",         "PWD=",          "OLDPWD=",     "TMPDIR=",  "IFS=",     "PS1=",
      "PS2=",          "PS4=",          "SHELLOPTS=",  "SHLVL=",   "OPTIND=",  "LINENO=",
      "PPID=",         "RANDOM=",       "SRANDOM=",    "SECONDS=", "HISTCMD=", "OPTERR=",
      "EPOCHSECONDS=", "EPOCHREALTIME="};
  return std::ranges::any_of(
      kStarts, [entry = name + "="](std::string_view start) { return entry.starts_with(start); });
}

// Returns the value as it must stand in the key. No placeholder ends in an escaped brace.
std::string EscapedFor(const Key& key, const std::string& value) {
  if (!key.Has(KeyRule::kPattern)) return value;
  return absl::StrReplaceAll(key.name == "log" ? WithEscapes(value) : value,
                             {{"\\\\", "\\\\"}, {"\\}", "\\}"}, {"}", "\\}"}});
}

}  // namespace

absl::Status Parameters::Declare(const Key& key) {
  const std::string& name = key.name;
  const auto wrong = [&](const std::string& why) {
    return pipeline_.Fault(key.line, absl::StrCat("the parameter ", PathText(name), " ", why));
  };
  if (!IsNameOfVariable(name))
    return wrong("has an invalid name (expected letters, digits and _, with no digit first)");
  if (IsReserved(name))
    return wrong("would hide a variable of the shell or of Fanmill; rename it, as in MY_" + name);
  using enum Key::Type;
  if (key.type != kText && key.type != kNumber && key.type != kFlag)
    return wrong("must be a string, a number, true or false; put its value in quotes");
  if (key.words[0].find('\0') != std::string::npos) return wrong("must not contain a NUL byte");
  all_[name] = {name + "=" + key.words[0], key.line, key.type == kFlag};
  if (all_[name].entry.size() <= kArgumentBytesMax) return absl::OkStatus();
  return wrong("must be smaller than 128 KiB; move its value to a file, and send that");
}

absl::Status Parameters::Assign(uint32_t line) {
  for (const std::string& entry : pipeline_.assignments) {
    const std::string name = entry.substr(0, entry.find('='));
    if (name == entry)
      return pipeline_.Fault(
          line, absl::StrCat("--set ", PathText(entry), " has no value; write --set NAME=VALUE"));
    const auto known = all_.find(name);
    if (known == all_.end()) return pipeline_.Fault(line, "--set: " + Unknown(name));
    Parameter& parameter = known->second;
    if (parameter.is_flag && entry != name + "=true" && entry != name + "=false")
      return pipeline_.Fault(
          parameter.line,
          absl::StrCat("--set ", PathText(entry), ": this parameter must be true or false"));
    parameter.is_assigned |= std::exchange(parameter.entry, entry) != entry;
  }
  for (const auto& [name, parameter] : all_) pipeline_.parameters.push_back(parameter.entry);
  return absl::OkStatus();
}

const std::string* Parameters::Use(const std::string& name, bool shapes_products) {
  const auto known = all_.find(name);
  if (known == all_.end()) return nullptr;
  known->second.is_used = true;
  if (shapes_products) shaping_.insert(name);
  return &known->second.entry;
}

absl::Status Parameters::Fill(Key& key) {
  NoteBareBraces(key);
  if (key.name == "run") return absl::OkStatus();
  size_t bytes = 0;
  for (const std::string& written : std::exchange(key.words, {})) {
    std::string word = written;
    if (absl::Status filled = FillWord(key, word); !filled.ok()) return filled;
    const auto wrong = [&](const char* why) {
      return pipeline_.Fault(key.line, absl::StrCat(key.name, ": ", PathText(written), " gives ",
                                                    PathText(word), why));
    };
    if (word != written) {
      bytes += word.size();
      if (bytes > kTomlBytesMax) return wrong(", which exceeds 1 MiB; use shorter values");
      if (word.empty() && !key.Has(KeyRule::kNeverSkipped)) continue;
      if (word.empty() && key.name != "values")
        return wrong("; give the parameter a value with --set NAME=VALUE");
      if (key.name == "values" && word.starts_with(":::"))
        return wrong(", but no value may start with :::; move it to an 'arg-file'");
      if (key.name == "expect" && word.starts_with('{') && !written.starts_with('{'))
        return wrong(", but a parameter is never a placeholder; give it a duration");
    }
    key.words.push_back(std::move(word));
  }
  return absl::OkStatus();
}

// Users of Snakemake write {NAME}. That may also be a column, or text for another program.
void Parameters::NoteBareBraces(const Key& key) const {
  std::set<std::string> names;
  for (const std::string& word : key.words) {
    for (const std::string_view inside : InBraces(word)) names.emplace(inside);
  }
  for (const std::string& name : names) {
    if (!all_.contains(name)) continue;
    pipeline_.Note(key.line, absl::StrCat(key.name, ": {", name,
                                          "} does not give the parameter; for its value, write ${",
                                          name, "}"));
  }
}

absl::Status Parameters::FillWord(Key& key, std::string& word) {
  for (size_t at = 0; word.size() <= kTomlBytesMax && (at = word.find('$', at)) != word.npos;) {
    const bool has_brace = word[at + 1] == '{';
    const size_t begin = at + (has_brace ? 2 : 1);
    const std::string name =
        word.substr(begin, word.find_first_not_of(kNameCharacters, begin) - begin);
    const std::string* const entry = Use(name, !key.Has(KeyRule::kKeepsResults));
    if (entry != nullptr && has_brace && word[begin + name.size()] == '}') {
      if (key.name == "env" && word.find('=') > at)
        return pipeline_.Fault(
            key.line, absl::StrCat("env: a parameter cannot name a variable; write \"", name,
                                   "\" or \"NAME=${", name, "}\""));
      const std::string value = EscapedFor(key, entry->substr(name.size() + 1));
      word.replace(at, name.size() + 3, value);
      at += value.size();
      key.has_parameter = true;
      continue;
    }
    ++at;
    if (entry == nullptr && (!has_brace || !IsNameOfVariable(name))) continue;
    const std::string why = absl::StrCat(
        key.name, ": ",
        entry == nullptr ? Unknown(name)
                         : "Fanmill replaces a parameter only in the form ${" + name + "}");
    // The text may be meant as it stands.
    if (!all_.empty() && key.name != "env" && key.name != "values")
      return pipeline_.Fault(key.line, why);
    pipeline_.Note(key.line, why);
  }
  return absl::OkStatus();
}

absl::Status Parameters::CheckUnused() const {
  for (const auto& [name, parameter] : all_) {
    if (parameter.is_used) continue;
    const std::string why = absl::StrCat("no stage names the parameter '", name, "' as ${", name,
                                         "}; if a program reads it as a variable, add env = \"",
                                         name, "\" to its stage");
    if (parameter.is_assigned && pipeline_.is_strict)
      return pipeline_.Fault(parameter.line, "--set would have no effect, because " + why);
    pipeline_.Note(parameter.line, why);
  }
  return absl::OkStatus();
}

std::string Parameters::Unknown(const std::string& name) const {
  if (all_.empty())
    return absl::StrCat("unknown parameter ", PathText(name), "; declare it under [params]");
  Words names;
  for (const auto& [known, parameter] : all_) names.push_back(known);
  return SimilarOrAll(name, names, "parameter");
}

// In arithmetic, bash expands the index in a value such as a[$(date)]. The script may have copied
// the value to another variable, or may supply the brackets itself.
absl::Status CheckStaysText(const std::string& entry, const std::set<std::string>& arithmetic) {
  bool is_code = !arithmetic.empty() && HasCodeInIndex(entry);
  if (arithmetic.contains(entry.substr(0, entry.find('=')))) {
    for (const char* sign : {"$(", "${", "`", "$\\\n"})
      is_code = is_code || entry.find(sign) != entry.npos;
  }
  if (!is_code) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the script has arithmetic, where bash could run a part of ", PathText(entry),
                   " as code; remove each $ and ` from the parameter's value"));
}

}  // namespace fanmill::pipeline
