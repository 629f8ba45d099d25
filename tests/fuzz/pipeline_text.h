// The fuzz targets for the two forms of a pipeline share this code.
#ifndef FANMILL_TESTS_FUZZ_PIPELINE_TEXT_H_
#define FANMILL_TESTS_FUZZ_PIPELINE_TEXT_H_

#include <sys/mman.h>

#include <optional>
#include <string>
#include <string_view>

#include "lib/core/check.h"
#include "pipeline/file/payload.h"
#include "pipeline/graph/graph.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fuzz {

// Returns nothing if the reader refuses the text. The folder has only the file "table".
inline std::optional<pipeline::Definition> ReadPipeline(const char* name, std::string_view text) {
  static const TempDir folder;
  if (!std::filesystem::exists(folder / "table")) WriteFile(folder / "table", "a,b\n1,x\n2,*\n");
  const FileDescriptor file(memfd_create(name, MFD_CLOEXEC));
  FANMILL_CHECK(WriteAllAt(file.get(), text, 0));
  pipeline::Definition read;
  read.shown = name;
  read.folder = FolderOf(folder / name);
  read.environment = {"A=1"};
  const absl::Status status =
      (read.is_plain() ? pipeline::ReadPlain : pipeline::ReadToml)(file.get(), read);
  if (status.ok()) return read;
  FANMILL_CHECK(status.ToString().find(name) != std::string::npos, "a fault names the file");
  return std::nullopt;
}

inline void CheckTask(const pipeline::Definition& read, const pipeline::NewTask& made) {
  const pipeline::Ties& ties = made.ties;
  const pipeline::Settings& settings = read.settings[made.task.settings];
  FANMILL_CHECK(CommandDigest(ScriptOf(read, made.task), settings, ties.returned) ==
                made.task.command);
  FANMILL_CHECK(!settings.has_scratch() || ReturnsOf(read, made.task) == ties.returned);
  FANMILL_CHECK(ties.log.empty() || IsCleanPath(ties.log));
  for (const pipeline::Words* patterns : {&ties.sent, &ties.returned, &ties.returned_failed}) {
    for (const std::string& pattern : *patterns) {
      FANMILL_CHECK(!pattern.starts_with('/'), "no path is absolute");
      for (const std::string& part : PartsOfPath(pattern))
        FANMILL_CHECK(WithoutEscapes(part) != "..", "no path leaves the folder");
    }
  }
}

// Ends each task that becomes ready. Returns false if the graph has a fault at its start.
inline bool WalkGraph(pipeline::Definition& read) {
  pipeline::Record record("", read.folder);
  record.SetStages(read);
  pipeline::Graph graph(read, record);
  if (!graph.Begin().ok() || !graph.FirstFault().ok()) return false;
  while (const auto task = graph.TakeReady()) {
    FANMILL_CHECK(graph.dag()[*task].is_open(), "a task is ready only once");
    graph.End(*task, pipeline::Vertex::State::kDone);
  }
  for (pipeline::NodeId id = 0; id < graph.dag().size(); ++id)
    FANMILL_CHECK(!graph.dag()[id].is_open(), "no node waits for ever");
  return true;
}

}  // namespace fanmill::fuzz

#endif  // FANMILL_TESTS_FUZZ_PIPELINE_TEXT_H_
