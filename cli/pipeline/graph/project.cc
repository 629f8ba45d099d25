#include "cli/pipeline/graph/project.h"

#include <fcntl.h>

#include <cerrno>
#include <future>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "lib/os/process.h"

namespace fanmill::pipeline {
namespace {

absl::Status FindStages(const Definition& pipeline, const char* option, const auto& names,
                        std::set<uint32_t>& stages) {
  for (const std::string& name : names) {
    const absl::StatusOr<uint32_t> stage = pipeline.FindStage(name);
    if (!stage.ok())
      return absl::NotFoundError(absl::StrCat(option, ": ", stage.status().message()));
    stages.insert(*stage);
  }
  return absl::OkStatus();
}

absl::Status ReadSoftware(Project& project, bool activates) {
  for (Settings& settings : project.pipeline.settings) {
    if (!project.graph.dag()[ValuesOf(settings.stage)].is_wanted) continue;
    absl::Status read = project.software.Read(settings, activates);
    if (absl::IsInvalidArgument(read))
      return project.pipeline.Fault(settings.line, std::string(read.message()));
    if (!read.ok()) return read;
  }
  return absl::OkStatus();
}

}  // namespace

std::string PathOfOwnFile(const std::string& file, const char* suffix) {
  return absl::StrCat(std::string(FolderOf(file)), "/.fanmill/",
                      PartOf(file, Placeholder::Part::kLast), suffix);
}

absl::StatusOr<FileDescriptor> OpenPipeline(const std::string& path, const std::string& shown) {
  FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (file.get() < 0 || !S_ISREG(Stamp::Of(file.get()).mode)) {
    const std::string why = file.get() < 0 ? ErrorText(errno) : "it is not a regular file";
    return absl::InvalidArgumentError(absl::StrCat("cannot read the pipeline ", PathText(shown),
                                                   ": ", why, "; see fanmill pipeline --help"));
  }
  return file;
}

Project::Project(Definition read, Record recorded, uint64_t run, std::set<uint32_t> forced)
    : pipeline(std::move(read)),
      record(std::move(recorded)),
      reuse(graph, record, versions, software, std::move(forced), run) {
  record.SetStages(pipeline);
}

absl::StatusOr<std::unique_ptr<Project>> Project::Load(const rows::Order& order,
                                                       const std::string& text,
                                                       const std::string& shown) {
  const absl::StatusOr<FileDescriptor> file = OpenPipeline(text, shown);
  if (!file.ok()) return file.status();
  Definition pipeline;
  pipeline.shown = shown;
  pipeline.folder = PartOf(order.file(), Placeholder::Part::kFolder);
  pipeline.environment.assign(order.variables().begin(), order.variables().end());
  pipeline.assignments.assign(order.assignments().begin(), order.assignments().end());
  Record record(PathOfOwnFile(order.file(), ".record"), pipeline.folder);
  std::future<absl::Status> recorded = std::async(&Record::Read, &record);
  std::set<uint32_t> forced;
  std::set<uint32_t> until;
  absl::Status status = (pipeline.is_plain() ? ReadPlain : ReadToml)(file->get(), pipeline);
  if (status.ok()) status = FindStages(pipeline, "--force", order.forced(), forced);
  if (status.ok()) status = FindStages(pipeline, "--until", order.until(), until);
  status.Update(recorded.get());
  if (!status.ok()) return status;
  auto project = std::make_unique<Project>(std::move(pipeline), std::move(record), order.run(),
                                           std::move(forced));
  // An edit of a table during the run has to be noticed too.
  for (const Stage& stage : project->pipeline.stages) {
    const std::string table = CleanPath(stage.options.file).value_or(stage.options.file);
    if (!table.empty()) project->versions.Of(table).IgnoreError();
  }
  const std::future<void> looked = std::async(&Versions::LookAhead, &project->versions);
  status = project->graph.Begin(until);
  looked.wait();
  // A driver, which reads a copy, may lack the variables that the activation had in `submit`.
  if (status.ok()) status = ReadSoftware(*project, text == order.file());
  if (!status.ok()) return status;
  return project;
}

}  // namespace fanmill::pipeline
