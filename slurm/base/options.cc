#include "slurm/base/options.h"

#include <getopt.h>

#include <algorithm>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/signal_name.h"
#include "lib/os/subprocess.h"

namespace fanmill::slurm {
namespace {

// getopt_long returns this number plus the row's position for an option without a letter.
constexpr int kFirstLongCode = 256;

std::string ListOfOptions(const char* heading, std::span<const OptionRow> rows) {
  std::string text = rows.empty() ? "" : absl::StrCat("\n", heading, ":\n");
  for (const OptionRow& row : rows) {
    absl::StrAppend(&text, "  ", row.letter == 0 ? "   " : std::string{'-', row.letter, ','}, " --",
                    row.name, row.argument == Argument::kRequired ? "=VALUE\n" : "\n");
  }
  return text;
}

absl::Status RefusedOption(const CommandRow& command, const std::string& word) {
  const std::string typed = word.substr(0, word.find('='));
  Words meant;
  for (const OptionRow& row : OptionsOf(command)) {
    const std::string name = absl::StrCat("--", row.name);
    if (name.starts_with(typed)) meant.push_back(name);
  }
  const std::string shown = Printable(typed, kTypedBytesShown);
  if (meant.size() > 1) {
    return Refusal(absl::StrCat(shown, " is ambiguous; write one of ", absl::StrJoin(meant, ", ")));
  }
  return Refusal(absl::StrCat("Fanmill does not support the option ", shown,
                              "; see: fanmill as-slurm ", command.name, " --help"));
}

// The options of a command in the form that getopt_long takes.
struct GetoptTable {
  explicit GetoptTable(const CommandRow& command) {
    const std::string_view name = command.name;
    letters = name == "sbatch" || name == "srun" ? "+:" : ":";
    for (const OptionRow& row : OptionsOf(command)) {
      static_assert(static_cast<int>(Argument::kOptional) == optional_argument);
      const int colons = static_cast<int>(row.argument);
      if (row.letter != 0) letters += row.letter + std::string(colons, ':');
      const int code =
          row.letter != 0 ? row.letter : kFirstLongCode + static_cast<int>(rows.size());
      rows.push_back({row.name, colons, nullptr, code});
    }
    rows.push_back({});
  }

  // Returns null for an unknown code.
  const char* NameOf(int code) const {
    const auto row = std::ranges::find(rows, code, &option::val);
    return row == rows.end() ? nullptr : row->name;
  }

  std::string letters;
  std::vector<option> rows;
};

}  // namespace

const CommandRow* FindCommand(std::string_view name) {
  for (const CommandRow& command : AllCommands()) {
    if (name == command.name) return &command;
  }
  return nullptr;
}

std::vector<OptionRow> OptionsOf(const CommandRow& command) {
  std::vector<OptionRow> rows(command.working.begin(), command.working.end());
  rows.insert(rows.end(), command.ignored.begin(), command.ignored.end());
  const bool is_taken = std::ranges::count(rows, 'h', &OptionRow::letter) > 0;
  rows.push_back({"help", is_taken ? '\0' : 'h'});
  rows.push_back({"version", 'V'});
  return rows;
}

std::string HelpOf(const CommandRow& command) {
  return absl::StrCat(
      "Usage: ", command.name, " [OPTIONS] ", command.operands,
      "\n\nThis command belongs to fanmill as-slurm. It refuses options that are not listed.\n",
      ListOfOptions("These options work as in Slurm", command.working),
      ListOfOptions("These options are ignored", command.ignored));
}

absl::StatusOr<Options> Options::Parse(const CommandRow& command, Words words) {
  const GetoptTable table(command);
  words.insert(words.begin(), command.name);
  std::vector<char*> argv = Pointers(words);
  const int argc = static_cast<int>(words.size());

  Options options;
  optind = 0;  // This resets the parser.
  while (true) {
    const int code =
        getopt_long(argc, argv.data(), table.letters.c_str(), table.rows.data(), nullptr);
    if (code == -1) break;
    if (const char* name = table.NameOf(code)) {
      options.given_.emplace_back(name, optarg == nullptr ? "" : optarg);
    } else if (const char* misused = table.NameOf(optopt)) {
      return absl::InvalidArgumentError(
          absl::StrCat("--", misused, code == ':' ? " needs a value" : " takes no value"));
    } else {
      return RefusedOption(
          command, optopt == 0 ? argv[optind - 1] : std::string{'-', static_cast<char>(optopt)});
    }
  }
  options.operands_.assign(argv.begin() + optind, argv.begin() + argc);
  return options;
}

Options Options::FromVariables(const CommandRow& command) {
  Options options;
  for (const OptionRow& row : OptionsOf(command)) {
    const char* const value = row.variable == nullptr ? nullptr : std::getenv(row.variable);
    if (value == nullptr) continue;
    const bool is_true = *value == '\0' || absl::EqualsIgnoreCase(value, "yes") ||
                         std::strtol(value, nullptr, 10) != 0;
    if (is_true || row.argument != Argument::kNone) options.given_.emplace_back(row.name, value);
  }
  return options;
}

void Options::Append(const Options& later) {
  given_.insert(given_.end(), later.given_.begin(), later.given_.end());
  operands_ = later.operands_;
}

std::optional<std::string> Options::Last(std::string_view name) const {
  const Words values = All(name);
  return values.empty() ? std::nullopt : std::optional(values.back());
}

Words Options::All(std::string_view name) const {
  Words values;
  for (const auto& [each, value] : given_) {
    if (each == name) values.push_back(value);
  }
  return values;
}

const char* Options::LaterOf(const char* one, const char* other) const {
  const char* later = one;
  for (const auto& [name, value] : given_) {
    if (name == one) later = one;
    if (name == other) later = other;
  }
  return later;
}

uint32_t SignalOf(const std::string& typed) {
  uint32_t number = 0;
  if (absl::SimpleAtoi(typed, &number)) return number <= kSignalNumberMax ? number : 0;
  const std::string text = absl::AsciiStrToUpper(typed);
  for (number = kSignalNumberMax; number > 0; --number) {
    const char* const name = SignalName(static_cast<int>(number));
    if (name != nullptr && absl::StripPrefix(text, "SIG") == name) break;
  }
  return number;
}

absl::Status InvalidValue(const std::string& name, const std::string& value,
                          const std::string& expected) {
  return Refusal(absl::StrCat("invalid --", name, " '", Printable(value, kTypedBytesShown),
                              "' (expected ", expected, ")"));
}

}  // namespace fanmill::slurm
