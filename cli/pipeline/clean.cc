// fanmill pipeline clean: deletes the leftovers that still have the bytes of their tasks.
#include <algorithm>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "cli/pipeline/verbs.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "lib/terminal/stdout.h"
#include "pipeline/driver/deletion.h"
#include "pipeline/driver/products.h"
#include "pipeline/graph/leftovers.h"

namespace fanmill::pipeline {
namespace {

absl::StatusOr<std::unique_ptr<Project>> LoadWithoutFault(const rows::Order& order,
                                                          const std::string& shown) {
  auto project = Project::Load(order, order.file(), shown);
  if (absl::Status fault = project.ok() ? (*project)->graph.FirstFault() : project.status();
      !fault.ok())
    return fault;
  return project;
}

// A file that always needs a --set would otherwise allow only a clean that spares no other setting.
absl::StatusOr<std::unique_ptr<Project>> LoadForClean(const Request& request) {
  auto project = LoadWithoutFault(request.order, request.shown);
  const rows::Order last = request.folder.ReadSummary().value_or(rows::Summary()).asked();
  if (!absl::IsInvalidArgument(project.status()) || !request.order.assignments().empty() ||
      last.assignments().empty())
    return project;
  rows::Order order = request.order;
  *order.mutable_assignments() = last.assignments();
  auto as_last_run = LoadWithoutFault(order, request.shown);
  return as_last_run.ok() ? std::move(as_last_run) : std::move(project);
}

// With a --set of its own, clean keeps only that setting.
Words ChooseFiles(const Request& request, Project& project) {
  project.Preview([](NodeId, const Decision&) { return true; });
  Leftovers found = FindLeftovers(project);
  const Words& others = found.of_other_settings;
  if (others.empty() || !project.record.folder().fault().ok()) return found.products;
  const std::string which =
      absl::StrCat(CountText(others.size(), "product"), " of other parameter values, such as ",
                   PathText(others[0]));
  if (request.order.assignments().empty()) {
    cli::Say("spared " + which);
    return found.products;
  }
  cli::Say("with --set, the leftovers include " + which);
  found.products.insert(found.products.end(), others.begin(), others.end());
  std::ranges::sort(found.products);
  return found.products;
}

}  // namespace

int Clean(const Request& request) {
  const std::string& file = request.order.file();
  if (const auto opened = OpenPipeline(file, request.shown); !opened.ok())
    return cli::Complain(opened.status());
  const absl::StatusOr<FileDescriptor> lock =
      request.is_dry_run ? FileDescriptor() : LockProject(file);
  const auto loaded = lock.ok() ? LoadForClean(request) : lock.status();
  absl::Status status = loaded.status();
  if (!status.ok()) return cli::Complain(status);
  Project& project = **loaded;
  if (!request.is_dry_run) DeleteDeadDrafts(project.record);
  const Words leftovers = ChooseFiles(request, project);
  if (status = project.record.folder().fault(); !status.ok()) return cli::Complain(status);
  int code = cli::kExitOk;
  uint64_t files = 0;
  uint64_t bytes = 0;
  std::string text;
  for (const std::string& path : leftovers) {
    const uint64_t size = project.record.folder().OwnStampOf(path).size;
    const absl::StatusOr<bool> is_deleted =
        request.is_dry_run ? true : DeleteProduct(project, path, "");
    if (!is_deleted.ok()) code = cli::Complain(is_deleted.status());
    if (!is_deleted.value_or(false)) continue;
    ++files;
    bytes += size;
    absl::StrAppend(&text, Printable(path, PATH_MAX), "\n");
  }
  project.deleter.Finish();
  if (status = project.record.folder().fault(); !status.ok()) return cli::Complain(status);
  if (files > 0 && !request.is_dry_run) {
    status = project.record.log().Open(DEFFILEMODE);
    if (status.ok()) status = project.record.Tidy();
    if (!status.ok()) code = cli::Complain(status);
  }
  if (const int printed = cli::PrintOut(text); printed != cli::kExitOk) return printed;
  for (uint32_t stage = 0; stage < project.pipeline.stages.size(); ++stage) {
    if (project.graph.IsComplete(stage) || project.record.RecordedTasks(stage) == 0) continue;
    cli::Say(absl::StrCat("spared the stage '", project.pipeline.stages[stage].name,
                          "', because its values are unknown; run the pipeline first"));
  }
  cli::Say(absl::StrCat(request.is_dry_run ? "would delete " : "deleted ",
                        CountText(files, "leftover file"),
                        files == 0 ? "" : " (" + SizeText(bytes) + ")"));
  return code;
}

}  // namespace fanmill::pipeline
