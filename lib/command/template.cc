#include "lib/command/template.h"

#include <algorithm>
#include <utility>

#include "lib/command/shell_context.h"
#include "lib/command/shell_quote.h"
#include "lib/command/values.h"
#include "lib/core/printable.h"

namespace fanmill {
namespace {

constexpr char kNoWords[] = "the command is empty: no program to run";
constexpr char kOpenError[] =
    " ends inside quotes or brackets, so the value cannot be appended; close them, or write "
    "{} where the value belongs";
constexpr char kNoWordError[] =
    " ends where a shell takes no further argument, so the value cannot be appended; write "
    "{} where the value belongs, or add -I{} to leave it out";
constexpr char kDollarError[] =
    " contains a $ before {#} or {%}, which Fanmill replaces with a number. For the shell's "
    "number of arguments, write $#";

std::string CodeError(const CodePlace& place) {
  return std::string(" puts a value ") + place.name +
         ", where the shell could run part of it as code. " + place.advice;
}

std::string NumberError(const std::string& text) {
  return " puts '" + Printable(text, kTypedBytesShown) +
         "' inside $(( )), where the shell could run it as code; only whole numbers are allowed "
         "there";
}

bool IsWholeNumber(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

// Shells read a number with a leading zero as octal. `before` is the script up to the number, which
// may be a part of a longer one there.
std::string Decimal(std::string number, std::string_view before) {
  constexpr std::string_view kDigits =
      "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_#";
  if (kDigits.find(before.back()) != kDigits.npos) return number;
  const size_t sign = number.starts_with('-') ? 1 : 0;
  const size_t first = std::min(number.find_first_not_of('0', sign), number.size() - 1);
  return number.erase(sign, first - sign);
}

std::string NulError(std::string_view what, size_t at) {
  return std::string(what) + " contains a NUL byte (byte " + std::to_string(at + 1) +
         "), which a program argument cannot contain; pass it in a file, or encode it";
}

std::string WhyNot(const std::vector<std::string>& words) {
  if (words.empty()) return kNoWords;
  for (const std::string& word : words) {
    if (const size_t at = word.find('\0'); at != std::string::npos) {
      return NulError("the command template", at);
    }
  }
  return "";
}

const Placeholder* IfPlaceholder(const Piece& piece) { return std::get_if<Placeholder>(&piece); }

bool IsAllValues(const Piece& piece) {
  const Placeholder* const placeholder = IfPlaceholder(piece);
  return placeholder != nullptr && placeholder->of == Placeholder::Of::kAllValues;
}

bool IsShell(std::string_view word) {
  static constexpr std::string_view kShells[] = {"sh", "dash", "bash", "ksh", "zsh", "ash", "mksh"};
  return std::ranges::find(kShells, word.substr(word.rfind('/') + 1)) != std::end(kShells);
}

// Where the script is that a shell is given whose options begin at `at`: the first word behind
// them, if one of them was -c.
std::optional<size_t> ScriptBehind(const std::vector<std::string>& words, size_t at) {
  bool given = false;
  for (; at < words.size(); ++at) {
    const std::string& option = words[at];
    const bool is_option = option.size() > 1 && (option[0] == '-' || option[0] == '+');
    if (option == "--") ++at;
    if (option == "--" || !is_option) break;
    if (option.starts_with("--")) {
      at += option == "--rcfile" || option == "--init-file" ? 1 : 0;
      continue;
    }
    given |= option[0] == '-' && option.find('c') != std::string::npos;
    at += std::ranges::count_if(option, [](char c) { return c == 'o' || c == 'O'; });  // pipefail
  }
  return given && at < words.size() ? std::optional(at) : std::nullopt;
}

// The text behind the piece, up to the next placeholder.
std::string_view TextBehind(const Piece* piece, const std::vector<Piece>& pieces) {
  const std::string* const next =
      piece == &pieces.back() ? nullptr : std::get_if<std::string>(piece + 1);
  return next == nullptr ? std::string_view() : *next;
}

// Whether a shell would read the value as the number of a descriptor, as in 2>FILE, or what is
// behind no value as a comment.
bool IsReadWith(std::string_view value, std::string_view behind) {
  if (value.empty()) return behind.starts_with('#');
  const size_t at = behind.find_first_not_of("0123456789");
  return at != std::string_view::npos && (behind[at] == '<' || behind[at] == '>');
}

// Whether the script ends in a compound command, a test, an & or a line end: a word behind it is a
// syntax error, or a command of its own.
bool TakesNoWord(std::string_view script) {
  static constexpr std::string_view kEnds[] = {"done", "fi", "esac", "}"};
  script = script.substr(0, script.find_last_not_of(" \t") + 1);
  if (script.ends_with('\n')) return !script.ends_with("\\\n");
  if (script.ends_with('&')) return !script.ends_with("\\&") && !script.ends_with("&&");
  const size_t separator = script.find_last_of("\n;&|");
  std::string_view command = script.substr(separator + 1);  // npos + 1: all of it
  command.remove_prefix(std::min(command.find_first_not_of(" \t"), command.size()));
  if (command.starts_with('[') && command.ends_with(']')) return true;
  return separator != std::string_view::npos &&
         std::ranges::find(kEnds, command) != std::end(kEnds);
}

bool IsValue(const Piece& piece) {
  const Placeholder* const placeholder = IfPlaceholder(piece);
  return placeholder != nullptr && placeholder->of != Placeholder::Of::kTaskNumber &&
         placeholder->of != Placeholder::Of::kSlotNumber;
}

}  // namespace

std::optional<size_t> ScriptAt(const std::vector<std::string>& words) {
  for (size_t i = 0; i < words.size(); ++i) {
    if (!IsShell(words[i])) continue;
    if (const auto script = ScriptBehind(words, i + 1); script.has_value()) return script;
  }
  return std::nullopt;
}

std::string ProgramNameOf(std::string_view word) {
  word.remove_prefix(std::min(word.find_first_not_of(" \t\n"), word.size()));
  const std::string_view first = word.substr(0, word.find_first_of(" \t\n;&|<>()`"));
  return first.empty() || first.find('=') != std::string_view::npos ? "sh" : std::string(first);
}

Template::Template(const Recipe& recipe, std::string subject)
    : subject_(std::move(subject)),
      shell_(recipe.shell),
      packed_(recipe.packed),
      appends_(recipe.replace.empty()),
      error_(WhyNot(recipe.words)) {
  for (const std::string& word : recipe.words) {
    words_.push_back(ParseWord(word, recipe));
    for (const Piece& piece : words_.back()) {
      if (IfPlaceholder(piece) != nullptr) appends_ = false;
    }
  }
  if (!error_.empty()) return;
  script_ = shell_ ? 0 : ScriptAt(recipe.words);
  // Whoever gives a shell a value and nothing else means it to be code.
  if (!shell_ && script_ && words_[*script_].size() == 1) script_.reset();
  if (script_) CheckScript(words_[*script_]);
}

void Template::CheckScript(const std::vector<Piece>& pieces) {
  ShellContext context;
  for (const Piece& piece : pieces) {
    const std::string* const text = std::get_if<std::string>(&piece);
    const bool is_number = text == nullptr && !IsValue(piece);
    if (IsValue(piece) && context.TakesNumber()) {
      numbers_.push_back(std::get<Placeholder>(piece));
    } else if (IsValue(piece) && context.RunsValue() != nullptr) {
      error_ = subject_ + CodeError(*context.RunsValue());
    }
    if (is_number && context.IsBehindDollar() && !context.IsQuoted())
      error_ = subject_ + kDollarError;
    context.Read(text == nullptr ? "v" : *text);
  }
  if (!shell_) return;
  const std::string* const text = pieces.empty() ? nullptr : std::get_if<std::string>(&pieces[0]);
  const bool takes_no_word = context.IsBehindSubshell() || (text != nullptr && TakesNoWord(*text));
  context.Read(" ");  // before what is added at the end
  const bool ends = context.IsWhole() || context.IsComment();
  if (takes_no_word) append_error_ = subject_ + kNoWordError;
  if (!ends) append_error_ = subject_ + kOpenError;
  if (context.RunsValue() != nullptr) append_error_ = subject_ + CodeError(*context.RunsValue());
  if (context.IsComment()) appends_ = false;
}

Expanded Template::Expand(std::optional<std::string_view> payload, uint64_t task_number,
                          uint32_t slot_number) const {
  if (!error_.empty()) return {{}, error_};
  Task task{{}, std::to_string(task_number), std::to_string(slot_number)};
  if (!packed_) {
    task.values = {payload.value_or(std::string_view())};
  } else if (payload) {
    auto values = UnpackValues(*payload);
    if (!values) return {{}, "the task's payload is damaged: it is not a list of values"};
    task.values = *std::move(values);
  }
  for (const std::string_view value : task.values) {
    const size_t at = value.find('\0');
    if (at != std::string_view::npos) return {{}, NulError("the task's value", at)};
  }
  for (const Placeholder& number : numbers_) {
    const std::string text = Text(number, task, Quoting::kNone);
    if (!IsWholeNumber(text)) return {{}, subject_ + NumberError(text)};
  }
  const bool append = appends_ && payload.has_value();
  if (append && !append_error_.empty()) return {{}, append_error_};
  Expanded expanded{shell_ ? ScriptArgv(task, append) : Argv(task, append), ""};
  if (expanded.argv.empty()) expanded.error = kNoWords;
  return expanded;
}

std::vector<std::string> Template::Argv(const Task& task, bool append) const {
  std::vector<std::string> argv;
  for (size_t i = 0; i < words_.size(); ++i) {
    if (i == script_) {
      argv.push_back(Script(words_[i], task));
    } else {
      AddArguments(words_[i], task, argv);
    }
  }
  if (append) argv.insert(argv.end(), task.values.begin(), task.values.end());
  return argv;
}

std::vector<std::string> Template::ScriptArgv(const Task& task, bool append) const {
  std::string script = Script(words_[0], task);
  if (append) {
    for (const std::string_view value : task.values) script.append(" ").append(ShellQuote(value));
  }
  std::vector<std::string> argv = {"sh", "-c", std::move(script)};
  if (words_.size() > 1) argv.emplace_back("sh");  // $0
  for (size_t i = 1; i < words_.size(); ++i) AddArguments(words_[i], task, argv);
  return argv;
}

void Template::AddArguments(const std::vector<Piece>& pieces, const Task& task,
                            std::vector<std::string>& argv) const {
  if (pieces.size() != 1 || !IsAllValues(pieces[0])) {
    argv.push_back(Word(pieces, task));
    return;
  }
  const Placeholder& all = std::get<Placeholder>(pieces[0]);
  for (const std::string_view value : task.values) argv.push_back(PartOf(value, all.part));
}

std::string Template::Word(const std::vector<Piece>& pieces, const Task& task) const {
  std::string word;
  for (const Piece& piece : pieces) {
    const Placeholder* const placeholder = IfPlaceholder(piece);
    word += placeholder == nullptr ? std::get<std::string>(piece)
                                   : Text(*placeholder, task, Quoting::kNone);
  }
  return word;
}

std::string Template::Script(const std::vector<Piece>& pieces, const Task& task) const {
  std::string script;
  ShellContext context;
  for (const Piece& piece : pieces) {
    if (const Placeholder* const placeholder = IfPlaceholder(piece)) {
      if (context.IsComment()) continue;
      const bool is_quoted = context.IsQuoted();  // where several values are one text
      const std::string text =
          Text(*placeholder, task, is_quoted ? Quoting::kNone : Quoting::kShell);
      const bool continues = context.IsInVariable() || context.IsBehindDollar();
      if (is_quoted && (IsValue(piece) || continues)) {
        script += context.Place(ShellQuote(text));
      } else if (IsValue(piece) && context.TakesNumber()) {
        script += Decimal(text, script);
      } else {
        const bool is_word =
            !is_quoted && context.RunsValue() == nullptr;  // and no number in an expression
        if (is_word && context.IsInVariable()) script += "''";
        script += text;
        if (is_word && IsReadWith(text, TextBehind(&piece, pieces))) script += "''";
      }
      context.Read("v");  // to what follows a value is part of a word: no comment begins there
    } else {
      script += std::get<std::string>(piece);
      context.Read(std::get<std::string>(piece));
    }
  }
  return script;
}

std::string Template::Text(const Placeholder& placeholder, const Task& task,
                           Quoting quoting) const {
  const auto part = [&](std::string_view value) {
    std::string text = PartOf(value, placeholder.part);
    return quoting == Quoting::kShell ? ShellQuote(text) : text;
  };
  switch (placeholder.of) {
    case Placeholder::Of::kTaskNumber:
      return task.task_number;
    case Placeholder::Of::kSlotNumber:
      return task.slot_number;
    case Placeholder::Of::kOneValue:
      return part(placeholder.index < task.values.size() ? task.values[placeholder.index]
                                                         : std::string_view());
    case Placeholder::Of::kAllValues:
      break;
  }
  std::string all;
  for (size_t i = 0; i < task.values.size(); ++i) {
    if (i > 0) all += ' ';
    all += part(task.values[i]);
  }
  return all;
}

std::string Template::CommandLine(std::optional<std::string_view> payload, uint64_t task_number,
                                  uint32_t slot_number) const {
  return ShellQuote(Expand(payload, task_number, slot_number).argv);
}

std::optional<std::string> Template::program() const {
  if (!error_.empty()) return std::nullopt;
  if (shell_) return "/bin/sh";
  const std::vector<Piece>& first = words_[0];
  if (first.empty()) return "";
  const std::string* const text = std::get_if<std::string>(&first[0]);
  return first.size() == 1 && text != nullptr ? std::optional(*text) : std::nullopt;
}

size_t Template::values_needed() const {
  size_t needed = 0;
  for (const std::vector<Piece>& word : words_) {
    for (const Piece& piece : word) {
      const Placeholder* const placeholder = IfPlaceholder(piece);
      if (placeholder == nullptr || placeholder->of != Placeholder::Of::kOneValue) continue;
      needed = std::max(needed, placeholder->index + 1);
    }
  }
  return needed;
}

bool Template::joins_values() const {
  return shell_ || std::ranges::any_of(words_, [](const std::vector<Piece>& word) {
           return word.size() > 1 && std::ranges::any_of(word, IsAllValues);
         });
}

size_t Template::copies_of_values() const {
  size_t copies = appends_ ? 1 : 0;
  for (const std::vector<Piece>& word : words_) copies += std::ranges::count_if(word, IsAllValues);
  return copies;
}

}  // namespace fanmill
