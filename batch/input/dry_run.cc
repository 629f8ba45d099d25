#include "batch/input/dry_run.h"

#include <csignal>

#include "absl/strings/str_cat.h"
#include "batch/options/input_files.h"
#include "batch/options/software.h"
#include "lib/client/batch_terms.h"
#include "lib/client/value_reader.h"
#include "lib/command/template.h"
#include "lib/core/count_text.h"
#include "lib/core/handlers.h"
#include "lib/core/size_text.h"
#include "lib/files/paths.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr Duration kFlushAfter = Millis(20);

// The files stand in comments, so that a shell can still read the output.
std::string FileLines(const char* what, const pb::FileList& list) {
  std::string lines;
  for (const pb::FileEntry& file : list.files()) {
    absl::StrAppend(&lines, what, PathText(file.path()), ", ",
                    file.is_folder()    ? "an empty folder"
                    : file.has_object() ? SizeText(file.object().content().size()) + ", remote"
                                        : SizeText(file.content().size()),
                    "\n");
  }
  return lines;
}

absl::Status PrintCommonFiles(pb::Spec& spec) {
  const absl::StatusOr<std::vector<std::string>> paths = TakeCommonPaths(spec);
  if (!paths.ok() || paths->empty()) return paths.status();
  const absl::StatusOr<pb::FileList> list = ListInputs(spec, *paths);
  if (!list.ok()) return list.status();
  return WriteStdout(absl::StrCat(FileLines("# common: ", *list),
                                  "# common in total: ", CountText(list->files().size(), "file"),
                                  ", ", SizeText(BytesOf(*list)), "\n"));
}

std::string OwnFileLines(const pb::Spec& spec, std::string_view payload, uint64_t number) {
  if (!spec.files().scratch()) return "";
  const Recipe recipe = RecipeOf(spec);
  const absl::StatusOr<pb::FileList> list = ListInputs(
      spec, ExpandPaths(spec.files().sent(), recipe, payload, number, ValuesAre::kPaths));
  std::string lines = list.ok()
                          ? FileLines("#   sends ", *list)
                          : absl::StrCat("#   does not start: ", list.status().message(), "\n");
  for (const auto& [verb, patterns] : {std::pair("returns", &spec.files().returned()),
                                       {"returns after a failure", &spec.files().returned_failed()},
                                       {"resumes from", &spec.files().checkpoints().paths()}}) {
    for (const std::string& pattern :
         ExpandPaths(*patterns, recipe, payload, number, ValuesAre::kLiteralInPatterns)) {
      absl::StrAppend(&lines, "#   ", verb, " ", PathText(pattern), "\n");
    }
  }
  return lines;
}

absl::Status PrintCommands(TaskSource& source, const pb::Spec& spec) {
  const Template command(RecipeOf(spec));
  const auto line_of = [&](std::string_view payload, uint64_t number) {
    return (IsTool(spec.handler()) ? std::string(payload) : command.CommandLine(payload, number)) +
           "\n" + OwnFileLines(spec, payload, number);
  };
  TaskSource::Task task;
  for (uint64_t number = 1; SignalSeen() == 0;) {
    const absl::StatusOr<Got> got = source.Next(kFlushAfter, task);
    if (!got.ok()) return got.status();
    if (*got == Got::kEnd) return FlushStdout();
    absl::Status printed =
        *got == Got::kNothingYet ? FlushStdout() : WriteStdout(line_of(task.payload, number++));
    if (!printed.ok()) return printed;
  }
  return absl::CancelledError("interrupted");
}

}  // namespace

int DryRun(TaskSource& source, pb::Spec spec) {
  WatchSignals();
  absl::Status printed = PrintCommonFiles(spec);
  if (printed.ok() && spec.has_software()) {
    printed =
        WriteStdout(absl::StrCat(spec.software().image().empty() ? "# software: " : "# container: ",
                                 PathText(SoftwareOf(spec)), "\n"));
  }
  if (printed.ok()) printed = WriteStdout(CheckpointLine(spec));
  if (printed.ok()) printed = PrintCommands(source, spec);
  if (absl::IsAborted(printed)) return kExitSignalBase + SIGPIPE;  // as quietly as any filter
  return printed.ok() ? kExitOk : Complain(printed);
}

std::string CheckpointLine(const pb::Spec& spec) {
  const std::string options = client::TypedTerms(
      spec, [](const client::Term& term) { return term.line == client::Term::Line::kFiles; });
  return options.empty() ? "" : absl::StrCat("# ", options, "\n");
}

}  // namespace fanmill::cli
