#include "batch/output/output_options.h"

#include "batch/options/file_options.h"
#include "lib/daemon/flags.h"

namespace fanmill::cli {

void OutputOptions::AddTo(CommandSpec& app) {
  app.option_group = kOutputOptions;
  app.AddFlag("-k,--keep-order", keep_order, "print outputs in the order of the input");
  app.AddFlag("--tag", tag, "start each line with the task's values and a tab");
  OneOf(app.AddOption("--output", format, "print text, or one JSON object for each task"),
        {"text", "jsonl"})
      ->Default("text");
  app.AddOption(
         "--results", results,
         "write outputs to files in DIR (new or empty): 000/000017.out and .err for task 17, and "
         "index.jsonl. They are then printed only with -k, --tag or --output")
      ->Check(NotEmpty)
      ->ValueName("DIR");
  const Option* log =
      app.AddOption("--joblog", joblog, "log each finished task to FILE, as GNU parallel does")
          ->Check(NamesFile)
          ->ValueName("FILE");
  app.AddFlag("--joblog-usage", joblog_usage,
              "add the columns CpuTime (seconds) and PeakMemory (bytes) to the joblog")
      ->Needs(log);
  AddReturnTo(app, return_to, "the directory of the tasks");
}

absl::Status OutputOptions::Check() const {
  if (tag && prints_json()) {
    return absl::InvalidArgumentError(
        "--tag cannot be combined with --output jsonl, which prints the values anyway");
  }
  return absl::OkStatus();
}

bool OutputOptions::any() const {
  return keep_order || tag || !format.empty() || !results.empty() || !joblog.empty();
}

}  // namespace fanmill::cli
