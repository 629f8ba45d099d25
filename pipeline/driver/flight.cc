#include "pipeline/driver/flight.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "pipeline/graph/project.h"

namespace fanmill::pipeline {
namespace {

FileSets InputFilesOf(Project& project, NodeId id, Input::Use use, bool wants_common) {
  const Graph& graph = project.graph;
  FileSets sets;
  const size_t tasks = std::max(graph.TasksWith(graph.task(id).settings), 2U);
  for (const NodeId parent : graph.dag()[id].parents) {
    const Vertex& node = graph.dag()[parent];
    if (node.type != Vertex::Type::kFiles || graph.inputs()[parent].use != use) continue;
    const bool is_common = use == Input::Use::kSend && node.children.size() >= tasks;
    if (is_common == wants_common) sets.push_back(project.reuse.FilesOf(parent));
  }
  return sets;
}

}  // namespace

void FillFlight(Project& project, NodeId id, Flight& flight) {
  flight.node = id;
  flight.task = &project.graph.task(id);
  flight.watched = InputFilesOf(project, id, Input::Use::kWatch, false);
  flight.log = project.graph.LogOf(id);
  flight.makes_temporary = project.graph.SettingsOf(id).is_temporary;
  flight.reads_temporary = project.temporaries.DepthOf(id) > 0;
}

FileSets OwnFilesOf(Project& project, NodeId id) {
  return InputFilesOf(project, id, Input::Use::kSend, false);
}

FileSets CommonFilesOf(Project& project, NodeId id) {
  return InputFilesOf(project, id, Input::Use::kSend, true);
}

// The ticket also covers the times of watched files, which may change while no driver lives.
Digest TicketOf(Project& project, NodeId id, const Digest& key) {
  uint64_t sum = project.reuse.RunsAnyway(id) ? project.wishes.run : 0;
  for (const auto& files : InputFilesOf(project, id, Input::Use::kWatch, false)) {
    for (const FileAt& file : *files) sum += file.version.stamp.modified_ns;
  }
  return Digest::Of({key.view(), project.graph.SettingsOf(id).digest.view(), absl::StrCat(sum)});
}

// The folder of the record stands for the project: it survives a move, and a copy has its own. Only
// tasks without products can have equal keys.
std::string LineageOf(const Project& project, NodeId id, const Digest& key) {
  if (!project.graph.SettingsOf(id).spec.files().has_checkpoints()) return "";
  struct statx folder = {};
  statx(AT_FDCWD, JoinPath(project.pipeline.folder, ".fanmill").c_str(), 0, STATX_INO | STATX_BTIME,
        &folder);
  const TaskNode& task = project.graph.task(id);
  return Digest::Of({absl::StrCat(folder.stx_ino, " ", folder.stx_btime.tv_sec, " ",
                                  folder.stx_btime.tv_nsec),
                     key.view(), task.has_returns ? "" : task.id})
      .text();
}

Duration DriverTime() {
  const auto since_boot = [] {
    timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return Seconds(now.tv_sec) + Micros(now.tv_nsec / 1'000);
  };
  static const Duration offset = UnixOffset() + Now().time_since_epoch() - since_boot();
  return since_boot() + offset;
}

}  // namespace fanmill::pipeline
