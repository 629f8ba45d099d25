#include "batch/options/pipe_options.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "batch/options/batch_options.h"
#include "lib/command/template.h"
#include "lib/core/limits.h"
#include "lib/flags/checks.h"

namespace fanmill::cli {
namespace {

constexpr size_t kRecordMarkBytesMax = 256;

void AddRecordMark(CommandSpec& app, const char* name, std::optional<std::string>& mark,
                   const char* text) {
  app.Add(name, Option::Takes::kOneValue, text)
      ->ValueName("TEXT")
      ->Check([](const std::string& typed) {
        if (typed.size() <= kRecordMarkBytesMax) return std::string();
        return absl::StrCat("the text may have at most ", kRecordMarkBytesMax, " bytes");
      })
      ->store = [&mark](const Option::Values& values) {
    mark = absl::StrReplaceAll(
        values[0],
        {{"\\n", "\n"}, {"\\r", "\r"}, {"\\t", "\t"}, {"\\0", {"\0", 1}}, {"\\\\", "\\"}});
  };
}

// Returns why the options do not go together without --pipe, or "".
std::string WhyNotForValues(const BatchOptions& options) {
  const PipeOptions& pipe = options.pipe;
  for (const auto& [is_set, option] : {std::pair(pipe.block_bytes.has_value(), "--block"),
                                       {pipe.recend.has_value(), "--recend"},
                                       {pipe.recstart.has_value(), "--recstart"},
                                       {pipe.header_prefix.has_value(), "--header-prefix"}}) {
    if (is_set) return absl::StrCat(option, " needs --pipe or --pipe-part");
  }
  if (pipe.records > kValuesPerTaskMax) {
    return absl::StrCat("-n ", pipe.records, ": a task takes at most ", kValuesPerTaskMax,
                        " values; to give it more on its stdin, add --pipe");
  }
  if (pipe.records == 0 || !(options.csv || options.header || !options.colsep.empty())) return "";
  return absl::StrCat(options.csv ? "--csv" : (options.header ? "--header" : "--colsep"),
                      " cannot be combined with --max-args, except with --pipe");
}

// Likewise with --pipe or --pipe-part.
std::string WhyNotForBlocks(const BatchOptions& options) {
  const PipeOptions& pipe = options.pipe;
  const char* const name = pipe.part ? "--pipe-part" : "--pipe";
  const bool has_lists = std::ranges::any_of(
      options.command, [](const std::string& word) { return word.starts_with(":::"); });
  const bool expects_by_task = options.ExpectsSize() || options.ExpectColumn().has_value();
  for (const auto& [is_set, other] :
       {std::pair(has_lists, "::: (name the input with -a FILE)"),
        {!options.array.empty(), "--array"},
        {!options.each.empty(), "--each"},
        {options.jsonl, "--jsonl (lines of JSON need no option)"},
        {options.skip_blank, "-r"},
        {!options.colsep.empty() && !options.csv, "--colsep, except with --csv"},
        {options.handler != "exec", "--tool or --handler"},
        {expects_by_task, "--expect, except with a duration"},
        {!options.expect_from.empty(), "--expect-from"}}) {
    if (!is_set) continue;
    return absl::StrCat(name, " gives each task a block on its stdin and no value, so it cannot ",
                        "be combined with ", other);
  }
  if (options.command.empty()) return absl::StrCat(name, " needs COMMAND, which reads each block");
  if (pipe.part && options.ReadsStdin()) {
    return "--pipe-part needs a regular file: name it with -a FILE, or use --pipe to cut stdin";
  }
  if (pipe.block_bytes && pipe.records > 0) {
    return "--block and -n both set the size of a block; remove one of them";
  }
  if ((options.csv && (pipe.recend || pipe.recstart)) || (options.nul && pipe.recend)) {
    return absl::StrCat(options.csv ? "--csv" : "-0", " sets the end of a record itself; remove ",
                        "it, or ", pipe.recend ? "--recend" : "--recstart");
  }
  if (pipe.header_prefix == "") return "--header-prefix is empty; give a text such as '#' or @";
  if (pipe.recend == "" && pipe.recstart.value_or("").empty() &&
      (options.header || pipe.header_prefix || pipe.records > 0)) {
    return "with --recend '', the input has no records for -n or --header; use --block SIZE";
  }
  return "";
}

}  // namespace

void PipeOptions::AddTo(CommandSpec& app) {
  Option* const whole = app.AddFlag(
      "--pipe", stream,
      "cut the input into blocks of whole records, and give each task one block as its stdin. -n "
      "sets the records in a block, and --header repeats the first record in each block. It does "
      "not cut inside a sequence of FASTA or FASTQ, nor inside the quotes of a .csv file or with "
      "--csv");
  Option* const in_place =
      app.AddFlag("--pipe-part", part,
                  "like --pipe, but each task reads its block from -a FILE, without a copy");
  in_place->Excludes(whole);
  app.AddFlag("--may-grow", may_grow,
              "with --pipe-part, trust a file that grows or has another time, such as "
              "a log or a host's own copy");
  Option* const block = app.AddOption("--block", block_bytes,
                                      "with --pipe, put at most SIZE bytes into a block; a longer "
                                      "record is a block of its own")
                            ->Check(Bytes(1, kBlockBytesMax))
                            ->ValueName("SIZE")
                            ->Default("1M");
  AddRecordMark(app, "--recend", recend,
                "with --pipe, a record ends with TEXT instead of \\n; '' cuts anywhere");
  AddRecordMark(app, "--recstart", recstart,
                "with --pipe, a record starts with TEXT, such as 'BEGIN:'");
  AddRecordMark(app, "--header-prefix", header_prefix,
                "with --pipe, repeat the leading lines that start with TEXT in each block, such as "
                "'#' for VCF or @ for SAM");
  app.AddAlias("--spreadstdin", *whole)->Group(kUnlisted);
  app.AddAlias("--pipepart", *in_place)->Group(kUnlisted);
  app.AddAlias("--block-size,--blocksize", *block)->Group(kUnlisted);
  Option& count = *app.FindOption("--max-args");
  count.store = [this, store = std::move(count.store)](const Option::Values& values) {
    store(values);
    records = std::stoull(values[0]);
  };
}

absl::Status CheckPipe(const BatchOptions& options) {
  if (options.pipe.may_grow && !options.pipe.part)
    return absl::InvalidArgumentError("--may-grow needs --pipe-part");
  const std::string why = options.pipe.any() ? WhyNotForBlocks(options) : WhyNotForValues(options);
  return why.empty() ? absl::OkStatus() : absl::InvalidArgumentError(why);
}

absl::Status AddPipe(const PipeOptions& pipe, v1::Spec& spec) {
  if (!pipe.any()) return absl::OkStatus();
  if (spec.replace().empty()) spec.set_replace("{}");  // so that no value is appended
  const Template command(RecipeOf(spec));
  if (command.copies_of_values() > 0 || command.values_needed() > 0) {
    return absl::InvalidArgumentError(
        "COMMAND has a placeholder for a value, but a task of --pipe has only a block on its "
        "stdin. Remove the placeholder, or use {#} for the number of the block; if {} is literal "
        "text, add -I @@");
  }
  spec.mutable_files()->set_has_blocks(true);
  spec.mutable_files()->set_part_may_grow(pipe.may_grow);
  return absl::OkStatus();
}

}  // namespace fanmill::cli
