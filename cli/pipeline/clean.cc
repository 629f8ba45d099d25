// fanmill pipeline clean: deletes the leftovers that still have the bytes of their tasks.
#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "cli/base/stdout.h"
#include "cli/pipeline/driver/deletion.h"
#include "cli/pipeline/driver/products.h"
#include "cli/pipeline/graph/leftovers.h"
#include "cli/pipeline/verbs.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"

namespace fanmill::pipeline {
namespace {

Words LeftoversOf(Project& project) {
  project.Preview([](NodeId, const Decision&) { return true; });
  return FindLeftovers(project).products;
}

// A forgotten --set must not cost the results of the last run.
void SpareLastRun(const Request& request, Words& leftovers) {
  const rows::Order last = request.folder.ReadSummary().value_or(rows::Summary()).asked();
  if (!request.order.assignments().empty() || last.assignments().empty()) return;
  rows::Order order = request.order;
  *order.mutable_assignments() = last.assignments();
  const auto project = Project::Load(order, order.file(), request.shown);
  Words then = project.ok() ? LeftoversOf(**project) : Words();
  if (project.ok() && !(*project)->record.folder().fault().ok()) then.clear();
  const size_t spared = std::erase_if(
      leftovers, [&](const std::string& path) { return !std::ranges::binary_search(then, path); });
  if (spared == 0) return;
  cli::Say(absl::StrCat("spared ", CountText(spared, "file"), ", because the last run had --set ",
                        PathText(last.assignments(0)),
                        "; to choose the parameters, give clean a --set too"));
}

}  // namespace

int Clean(const Request& request) {
  const std::string& file = request.order.file();
  if (const auto opened = OpenPipeline(file, request.shown); !opened.ok())
    return cli::Complain(opened.status());
  const absl::StatusOr<FileDescriptor> lock =
      request.is_dry_run ? FileDescriptor() : LockProject(file);
  const auto loaded = lock.ok() ? Project::Load(request.order, file, request.shown) : lock.status();
  absl::Status status = loaded.ok() ? (*loaded)->graph.FirstFault() : loaded.status();
  if (!status.ok()) return cli::Complain(status);
  Project& project = **loaded;
  if (!request.is_dry_run) DeleteDeadDrafts(project.record);
  Words leftovers = LeftoversOf(project);
  SpareLastRun(request, leftovers);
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
    if (project.graph.IsExpanded(stage) || project.record.RecordedTasks(stage) == 0) continue;
    cli::Say(absl::StrCat("spared the stage '", project.pipeline.stages[stage].name,
                          "', because its values are unknown; run the pipeline first"));
  }
  cli::Say(absl::StrCat(request.is_dry_run ? "would delete " : "deleted ",
                        CountText(files, "leftover file"),
                        files == 0 ? "" : " (" + SizeText(bytes) + ")"));
  return code;
}

}  // namespace fanmill::pipeline
