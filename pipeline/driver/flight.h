// Flight: a task between the driver's decision to run it and its outcome. The driver fills it, and
// then the threads of its batch own it.
#ifndef FANMILL_PIPELINE_DRIVER_FLIGHT_H_
#define FANMILL_PIPELINE_DRIVER_FLIGHT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "lib/os/clock.h"
#include "lib/remote/temporary_folder.h"
#include "pipeline/driver/head_start.h"
#include "pipeline/driver/outcome.h"
#include "pipeline/graph/file_tree.h"

namespace fanmill::pipeline {

class Project;

using FileSets = std::vector<std::shared_ptr<const FileSet>>;

struct Flight {
  // A flight of an earlier driver is undecided until its task is ready again.
  enum class Fate : uint8_t { kWanted, kUndecided, kUnwanted };

  std::atomic<Fate> fate = Fate::kWanted;
  bool is_adopted = false;  // An earlier driver has sent it.
  bool has_log = false;     // Its output is not printed.
  bool has_written_log = false;
  bool was_retried = false;
  bool has_failed = false;  // Its returned files are those of `return-failed`.
  bool has_landed = false;  // Only the driver uses it.
  bool makes_temporary = false;
  bool reads_temporary = false;
  bool leads = false;  // It has the head start, and does not wait for its end.
  NodeId node = kNoNode;
  const Task* task = nullptr;
  Digest ticket;
  std::string lineage;  // of its checkpoints, if it has any. R294
  Duration rank{0};
  std::shared_ptr<HeadStart> head_start;  // It may be null.
  FileSets sent;                          // without the common files of its batch
  FileSets watched;
  std::vector<std::string> outside_files;  // of all tasks of the batch that it opens. R289
  std::string log;
  std::unique_ptr<TemporaryFolder> log_copy;  // It has a log for a remote folder until its upload.
  FileSet old_products;                       // that were deleted for a task with scratch = false
  FileSet products;
  std::unique_ptr<pb::FileList> staged;  // It has objects that the reader still has to publish.
  Duration ready{0};                     // This time and the next two count from 1970.
  Duration start{0};
  Duration end{0};
  Duration run{0};
  Duration cpu{0};
  uint64_t peak_bytes = 0;
  absl::Status write_fault;  // between Delivery::BeginWrite and EndWrite
  absl::Status local_fault;  // why the worker of this machine could not write its files
  Outcome outcome;
  std::unique_ptr<client::Result> failure;  // a sample, until the driver has its hints
};

using Flights = std::vector<std::shared_ptr<Flight>>;

// These describe a task whose inputs Reuse::Decide has read. FillFlight sets the fields that an
// adopted flight needs too.
void FillFlight(Project& project, NodeId id, Flight& flight);
// A sent file is common if all tasks of the batch have it.
FileSets OwnFilesOf(Project& project, NodeId id);
FileSets CommonFilesOf(Project& project, NodeId id);
// Returns a digest that a flight must have to count as the task with this key.
Digest TicketOf(Project& project, NodeId id, const Digest& key);
// Returns the name of the checkpoints of the task with this key, or "" if it has none.
std::string LineageOf(const Project& project, NodeId id, const Digest& key);

// Returns the time since 1970. It counts while the machine sleeps, and does not jump when the wall
// clock is set.
Duration DriverTime();

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_FLIGHT_H_
