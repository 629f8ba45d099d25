// fanmill pipeline clean: deletes the leftovers that still have the bytes of their tasks.
#include <string>

#include "absl/strings/str_cat.h"
#include "cli/base/stdout.h"
#include "cli/pipeline/driver/deletion.h"
#include "cli/pipeline/graph/leftovers.h"
#include "cli/pipeline/verbs.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"

namespace fanmill::pipeline {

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
  project.Preview([](NodeId, const Decision&) { return true; });
  int code = cli::kExitOk;
  uint64_t files = 0;
  uint64_t bytes = 0;
  std::string text;
  for (const Leftovers leftovers = FindLeftovers(project);
       const std::string& path : leftovers.products) {
    const uint64_t size =
        Stamp::OfName(AT_FDCWD, PathIn(project.pipeline.folder, path).c_str()).size;
    const absl::StatusOr<bool> is_deleted =
        request.is_dry_run ? true : DeleteProduct(project, path, "");
    if (!is_deleted.ok()) code = cli::Complain(is_deleted.status());
    if (!is_deleted.value_or(false)) continue;
    ++files;
    bytes += size;
    absl::StrAppend(&text, Printable(path, PATH_MAX), "\n");
  }
  if (files > 0 && !request.is_dry_run) {
    status = project.record.log().Open(DEFFILEMODE);
    if (status.ok()) status = project.record.Tidy();
    if (!status.ok()) code = cli::Complain(status);
  }
  if (const int printed = cli::PrintOut(text); printed != cli::kExitOk) return printed;
  for (uint32_t stage = 0; stage < project.pipeline.stages.size(); ++stage) {
    if (project.graph.IsExpanded(stage) || project.graph.RecordedTasks(stage) == 0) continue;
    cli::Say(absl::StrCat("spared the stage '", project.pipeline.stages[stage].name,
                          "', because its values are unknown; run the pipeline first"));
  }
  cli::Say(absl::StrCat(request.is_dry_run ? "would delete " : "deleted ",
                        CountText(files, "leftover file"),
                        files == 0 ? "" : " (" + SizeText(bytes) + ")"));
  return code;
}

}  // namespace fanmill::pipeline
