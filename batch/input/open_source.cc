#include "batch/input/open_source.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "batch/input/block_source.h"
#include "batch/input/grouped_source.h"
#include "batch/input/jsonl_source.h"
#include "batch/input/line_reader.h"
#include "batch/input/list_source.h"
#include "batch/input/names.h"
#include "batch/input/table_header.h"
#include "batch/input/table_source.h"
#include "batch/options/input_files.h"
#include "lib/client/value_reader.h"
#include "lib/command/template.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr size_t kSpareCommandBytes = 4096;  // for the variables that each task is given, and more

absl::Status NeedsOneSign(OptionName name_of) {
  return absl::InvalidArgumentError(
      absl::StrCat(name_of("--colsep"), ": with ", name_of("--csv"),
                   ", the separator must be one ASCII character other than a quote"));
}

// LineSource: each line is one value. Refuses a first line that seems to be several.
class LineSource : public ValueSource {
 public:
  explicit LineSource(LineReader lines) : lines_(std::move(lines)) {}

  absl::StatusOr<Got> Next(Duration timeout, std::vector<std::string_view>& values) override {
    values.resize(1);
    const absl::StatusOr<Got> got = lines_.Next(timeout, values[0]);
    const bool is_first = got.ok() && *got == Got::kOne && lines_.lines() == 1;
    if (!is_first || !lines_.HasStrayReturn(values[0])) return got;
    return absl::InvalidArgumentError(
        absl::StrCat(Where(), " ", kConvertReturns,
                     ". If it belongs to the value, end the values in NUL and add -0"));
  }
  std::string Where() const override { return lines_.Where(); }

 private:
  LineReader lines_;
};

// NumberSource: the numbers of --array, one by one, where they cannot go as a range.
class NumberSource : public ValueSource {
 public:
  NumberSource(std::vector<ArrayRange> parts, OptionName name_of)
      : numbers_(std::move(parts)), name_of_(name_of) {}

  absl::StatusOr<Got> Next(Duration timeout, std::vector<std::string_view>& values) override {
    const std::optional<int64_t> number = numbers_.Next();
    if (!number.has_value()) return Got::kEnd;
    text_ = std::to_string(*number);
    values.assign(1, text_);
    return Got::kOne;
  }
  std::string Where() const override { return "number " + text_ + " of " + name_of_("--array"); }

 private:
  ArrayNumbers numbers_;
  OptionName name_of_;
  std::string text_;
};

// FilledSource: the values of another source, without those of blank lines (-r).
class FilledSource : public ValueSource {
 public:
  // A value of nothing but `blanks` counts as none.
  FilledSource(std::unique_ptr<ValueSource> source, std::string_view blanks)
      : source_(std::move(source)), blanks_(blanks) {}

  absl::StatusOr<Got> Next(Duration timeout, std::vector<std::string_view>& values) override {
    const auto is_blank = [this](std::string_view value) {
      return value.find_first_not_of(blanks_) == std::string_view::npos;
    };
    while (true) {
      absl::StatusOr<Got> got = source_->Next(timeout, values);
      if (!got.ok() || *got != Got::kOne || !std::ranges::all_of(values, is_blank)) return got;
    }
  }
  std::string Where() const override { return source_->Where(); }

 private:
  std::unique_ptr<ValueSource> source_;
  std::string_view blanks_;
};

absl::StatusOr<FileDescriptor> OpenFile(const std::string& path, int flags, OptionName name_of) {
  const auto failed = [&path](const std::string& why) {
    return absl::InvalidArgumentError(absl::StrCat("cannot read ", path, ": ", why));
  };
  FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC | flags));
  if (file.get() < 0) return failed(ErrorText(errno));
  struct stat status = {};
  if (fstat(file.get(), &status) == 0 && S_ISDIR(status.st_mode)) {
    return failed("it is a directory; " + name_of("-a") +
                  " needs a file with the values of the tasks");
  }
  return file;
}

absl::Status CheckStdin(bool commands) {
  if (fcntl(STDIN_FILENO, F_GETFD) < 0) {
    return absl::InvalidArgumentError(
        "stdin is closed, so there are no values to read. Use -a FILE, --array or :::, or redirect "
        "stdin with < FILE");
  }
  if (isatty(STDIN_FILENO) != 0) {
    Say(absl::StrCat("reading ", commands ? "shell commands" : "tasks",
                     " from the terminal, one per line; press Ctrl-D to finish"));
  }
  return absl::OkStatus();
}

bool Reads(const BatchOptions& options) {
  return options.csv || !options.colsep.empty() || options.jsonl || options.nul;
}

absl::Status CheckLists(const BatchOptions& options, const std::vector<ValueList>& lists) {
  if (lists.empty()) return absl::OkStatus();
  if (!options.file.empty() || !options.array.empty()) {
    return absl::InvalidArgumentError(absl::StrCat("use either ::: or ",
                                                   options.file.empty() ? "--array" : "-a FILE",
                                                   " for the values, not both"));
  }
  if (Reads(options)) {
    return absl::InvalidArgumentError(
        "-0, --csv, --colsep and --jsonl apply to stdin and to -a FILE, not to :::");
  }
  if (options.per_task > 1 && lists.size() > 1) {
    return absl::InvalidArgumentError(
        "-n works with only one :::. With several, each task gets one value from each of them");
  }
  return absl::OkStatus();
}

// With --header the first value of each list is its name.
absl::Status TakeListNames(std::vector<ValueList>& lists, OptionName name_of,
                           std::vector<std::string>& names) {
  for (ValueList& list : lists) {
    if (list.values.empty())
      return absl::InvalidArgumentError(name_of("--header") + ": the name after a " +
                                        name_of(":::") + " is missing");
    names.push_back(std::move(list.values.front()));
    list.values.erase(list.values.begin());
  }
  return absl::OkStatus();
}

// Returns the recipe that the batch would have if its values had these names.
Recipe WithNames(const pb::Spec& spec, std::vector<std::string> names) {
  Recipe recipe = RecipeOf(spec);
  recipe.names = std::move(names);
  return recipe;
}

// The names in COMMAND, each once.
std::vector<std::string> NamesInCommand(const pb::Spec& spec,
                                        const std::vector<std::string>& known) {
  std::vector<std::string> names;
  for (const auto* words : {&spec.argv(), &spec.files().sent(), &spec.files().returned(),
                            &spec.files().returned_failed(), &spec.files().return_excluded(),
                            &spec.files().checkpoints().paths()}) {
    for (const std::string& word : *words) {
      for (const std::string& name : NamesIn(word, known)) {
        if (std::ranges::find(names, name) == names.end()) names.push_back(name);
      }
    }
  }
  return names;
}

// Returns the name in --expect, or "" if it has none or one of `names`.
std::string OtherNameInExpect(const BatchOptions& options, const std::vector<std::string>& names) {
  const std::string column = options.ExpectColumn().value_or("");
  return ValueIndex(column, {{}, false, "", true, names}).has_value() ? "" : column;
}

// A key with a blank or a bracket is one only if the first object has it: { print $1 } is none.
absl::Status AddUnusualKeys(const pb::Spec& spec, OptionName name_of, LineReader& lines,
                            std::vector<std::string>& keys) {
  Recipe recipe = WithNames(spec, keys);
  if (lines.rules() == InputRules::kFirst || TextsInBraces(recipe).empty()) {
    return absl::OkStatus();
  }
  FirstJson first;
  const absl::StatusOr<Got> got = ReadAhead(lines, first);
  if (!got.ok() || *got == Got::kEnd) return got.status();
  recipe.names = keys = NamesInCommand(spec, first.keys);
  const absl::Status known = CheckTextsInBraces(recipe, first.keys, NamesOf::kKeys, name_of);
  return known.ok() ? known
                    : absl::Status(known.code(), absl::StrCat(known.message(), first.advice));
}

// Returns the keys that COMMAND and --expect name.
absl::StatusOr<JsonlWanted> WantedOf(const BatchOptions& options, const pb::Spec& spec,
                                     LineReader& lines) {
  JsonlWanted wanted;
  if (lines.rules() >= InputRules::kThird) wanted.on_lone_array = Say;
  if (IsTool(spec.handler())) {
    wanted.is_text = true;
    wanted.last_key = options.ExpectColumn().value_or("");
    return wanted;
  }
  wanted.keys = NamesInCommand(spec, {});
  if (absl::Status added = AddUnusualKeys(spec, options.name_of, lines, wanted.keys); !added.ok())
    return added;
  const Template command(WithNames(spec, wanted.keys));
  if (!wanted.keys.empty() &&
      (command.copies_of_values() > 0 || command.values_needed() > wanted.keys.size())) {
    return absl::InvalidArgumentError(
        absl::StrCat(options.name_of("COMMAND"), " contains {", wanted.keys[0],
                     "} and also a placeholder without a name. With ", options.name_of("--jsonl"),
                     ", use either the keys "
                     "of the object, or {} for the whole line"));
  }
  if (command.values_needed() > 0) wanted.on_lone_array = nullptr;
  wanted.last_key = OtherNameInExpect(options, wanted.keys);
  return wanted;
}

// `typed` may have \t for a tab, and a backslash before any other sign, as a pattern needs it.
absl::StatusOr<std::string> SeparatorOf(const std::string& typed, OptionName name_of) {
  std::string separator;
  for (size_t i = 0; i < typed.size(); ++i) {
    const bool escapes = typed[i] == '\\' && i + 1 < typed.size();
    if (escapes) ++i;
    const bool is_tab = escapes && typed[i] == 't';
    if (escapes && !is_tab && absl::ascii_isalnum(static_cast<unsigned char>(typed[i]))) {
      return absl::InvalidArgumentError(name_of("--colsep") + kNoPattern);
    }
    separator += is_tab ? '\t' : typed[i];
  }
  return separator;
}

absl::StatusOr<TableHeader> HeaderOf(const BatchOptions& options, const pb::Spec& spec,
                                     LineReader& lines, const TableFormat& format) {
  std::vector<std::string> names;
  if (!IsTool(spec.handler())) names = NamesNeeded(WithNames(spec, {}));
  if (std::string name = OtherNameInExpect(options, names); !name.empty()) {
    names.push_back(std::move(name));
  }
  return FindHeader(lines, format, names, [&lines] {
    Say(absl::StrCat("no line of ", lines.name(), " contains all names in ",
                     lines.NameOf("COMMAND"), " so far; waiting for the header"));
  });
}

absl::StatusOr<std::unique_ptr<ValueSource>> SourceOf(const BatchOptions& options, LineReader lines,
                                                      pb::Spec& spec,
                                                      std::vector<std::string>& findings) {
  if (options.jsonl) {
    absl::StatusOr<JsonlWanted> wanted = WantedOf(options, spec, lines);
    if (!wanted.ok()) return wanted.status();
    spec.mutable_names()->Assign(wanted->keys.begin(), wanted->keys.end());
    return std::make_unique<JsonlSource>(std::move(lines), *std::move(wanted));
  }
  if (!options.csv && options.colsep.empty()) return std::make_unique<LineSource>(std::move(lines));
  TableFormat format;
  format.quotes = options.csv;
  if (!options.colsep.empty()) {
    absl::StatusOr<std::string> separator = SeparatorOf(options.colsep, options.name_of);
    if (!separator.ok()) return separator.status();
    format.separator = *std::move(separator);
    format.is_sure = true;
  }
  if (format.quotes && (format.separator.size() != 1 || format.separator == "\"")) {
    return NeedsOneSign(options.name_of);
  }
  if (options.header && lines.rules() >= InputRules::kThird) {
    absl::StatusOr<TableHeader> header = HeaderOf(options, spec, lines, format);
    if (!header.ok()) return header.status();
    format = std::move(header->format);
    findings = std::move(header->findings);
  }
  return std::make_unique<TableSource>(std::move(lines), std::move(format));
}

absl::StatusOr<std::unique_ptr<ValueSource>> BlocksOf(const BatchOptions& options, int fd,
                                                      const std::string& name, InputRules rules,
                                                      pb::Spec& spec) {
  absl::StatusOr<std::string> separator = SeparatorOf(options.colsep, options.name_of);
  if (!separator.ok()) return separator.status();
  if (separator->size() > 1 || *separator == "\"") return NeedsOneSign(options.name_of);
  return BlockSource::Open(options, fd, name, *std::move(separator), rules, spec);
}

absl::StatusOr<OpenedSource> OpenLists(const BatchOptions& options, std::vector<ValueList> lists,
                                       InputRules rules) {
  OpenedSource opened;
  if (options.header) {
    if (absl::Status named = TakeListNames(lists, options.name_of, opened.names); !named.ok())
      return named;
  }
  for (size_t i = 1; i < lists.size() && rules >= InputRules::kFifth; ++i) {
    const size_t before = lists[i - 1].values.size();
    if (!lists[i].linked || lists[i].values.size() == before) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(":::+ cannot pair lists of ", before, " and ", lists[i].values.size(),
                     " values; give both the same length, or use ::: for all combinations"));
  }
  opened.width = lists.size();
  opened.if_empty = "a " + options.name_of(":::") + " has no values";
  opened.source = std::make_unique<ListSource>(std::move(lists));
  return opened;
}

absl::StatusOr<OpenedSource> OpenInput(const BatchOptions& options, pb::Spec& spec,
                                       InputRules rules) {
  OpenedSource opened;
  std::string name = options.file;
  if (name.empty() || name == "-") {
    name = "stdin";
    if (absl::Status usable = CheckStdin(options.command.empty() && options.handler == "exec");
        !usable.ok())
      return usable;
  } else if (RemoteFolderOf(spec.files().remote(), name) != nullptr &&
             access(name.c_str(), F_OK) != 0) {
    return absl::InvalidArgumentError(
        "-a needs a local file; download the object first, or pipe it to stdin");
  } else {
    // --pipe-part refuses a FIFO, and does not wait for its writer first.
    absl::StatusOr<FileDescriptor> file =
        OpenFile(name, options.pipe.part ? O_NONBLOCK : 0, options.name_of);
    if (!file.ok()) return file.status();
    opened.file = *std::move(file);
  }
  const int fd = opened.file.get() < 0 ? STDIN_FILENO : opened.file.get();
  if (options.pipe.any()) {
    auto blocks = BlocksOf(options, fd, name, rules, spec);
    if (!blocks.ok()) return blocks.status();
    opened.source = *std::move(blocks);
    opened.if_empty = name + " has no records";
    return opened;
  }
  if (!S_ISREG(Stamp::Of(fd).mode)) OwnRemoteSettings().reads_stream = true;
  LineReader lines(fd, name, options.nul ? LineEnd::kNul : LineEnd::kNewline, rules,
                   options.name_of);
  opened.if_empty = absl::StrCat(name, options.nul ? " has no values" : " has no lines");
  opened.name = name;
  auto source = SourceOf(options, std::move(lines), spec, opened.findings);
  if (!source.ok()) return source.status();
  opened.source = *std::move(source);
  const bool columns = options.csv || !options.colsep.empty() || options.jsonl;
  opened.width = columns ? 0 : 1;
  opened.reads_text = !options.nul;
  return opened;
}

// How many bytes of values fit into a command that takes as many as there are: Linux gives a
// program 128 KiB in one argument, and a quarter of the stack in all, its environment included.
size_t RoomForValues(const pb::Spec& spec) {
  const Template command(RecipeOf(spec));
  const size_t copies = command.copies_of_values();
  if (spec.handler() != "exec" || copies == 0 || command.values_needed() > 0) return SIZE_MAX;
  size_t taken = kSpareCommandBytes;
  const auto take = [&taken](std::string_view text) { taken += text.size() + 1 + sizeof(char*); };
  for (const std::string& word : spec.argv()) take(word);
  auto room = size_t{128} << 10;
  if (!command.joins_values()) {
    for (char** variable = environ; *variable != nullptr; ++variable) take(*variable);
    for (const std::string& variable : spec.env()) take(variable);
    room = std::min(static_cast<size_t>(sysconf(_SC_ARG_MAX)), kTaskPayloadBytesMax + taken);
  }
  return (room - std::min(room, taken)) / copies;
}

absl::StatusOr<OpenedSource> OpenArray(const std::string& text, OptionName name_of) {
  absl::StatusOr<std::vector<ArrayRange>> parts = ParseArray(text, name_of);
  if (!parts.ok()) return parts.status();
  OpenedSource opened;
  if (parts->size() == 1) opened.range = parts->front();
  opened.first_number = std::ranges::min(*parts, {}, &ArrayRange::first).first;
  opened.width = 1;
  opened.source = std::make_unique<NumberSource>(*std::move(parts), name_of);
  return opened;
}

}  // namespace

absl::StatusOr<OpenedSource> OpenSource(const BatchOptions& options, pb::Spec& spec,
                                        InputRules rules) {
  if (options.pipe.any()) return OpenInput(options, spec, rules);
  absl::StatusOr<CommandAndLists> words = SplitValueLists(options.command);
  if (!words.ok()) return words.status();
  if (!options.each.empty()) {
    absl::StatusOr<std::vector<std::string>> matches =
        MatchesOfEach(spec, options.each, options.files.excluded, rules >= InputRules::kFifth);
    if (!matches.ok()) return matches.status();
    words->lists.insert(words->lists.begin(), {*std::move(matches)});
  }
  if (absl::Status lists = CheckLists(options, words->lists); !lists.ok()) return lists;
  spec.set_packed(options.csv || !options.colsep.empty() || options.jsonl || options.header ||
                  options.per_task > 1 || words->lists.size() > 1);
  if (spec.packed() && options.handler == "sleep") {
    return absl::InvalidArgumentError(
        "--handler sleep takes one value for each task, the time to sleep");
  }
  if (spec.packed() && words->command.empty() && options.handler == "exec") {
    return absl::InvalidArgumentError(
        "COMMAND is missing. Without it, each value runs as a command, so a task can have only one "
        "value");
  }
  absl::StatusOr<OpenedSource> opened =
      !words->lists.empty()   ? OpenLists(options, std::move(words->lists), rules)
      : options.array.empty() ? OpenInput(options, spec, rules)
                              : OpenArray(options.array, options.name_of);
  if (!opened.ok()) return opened;
  if (options.skip_blank && rules != InputRules::kFirst) {
    opened->source =
        std::make_unique<FilledSource>(std::move(opened->source), options.nul ? "" : " \t");
  }
  if (options.per_task == 1) return opened;
  opened->source = std::make_unique<GroupedSource>(std::move(opened->source), options.per_task,
                                                   RoomForValues(spec));
  opened->width = options.per_task;
  opened->range.reset();
  opened->first_number.reset();
  return opened;
}

}  // namespace fanmill::cli
