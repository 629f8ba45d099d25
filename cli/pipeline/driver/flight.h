// Flight: a task between the driver's decision to run it and its outcome. The driver fills it, and
// then the threads of its batch own it.
#ifndef FANMILL_CLI_PIPELINE_DRIVER_FLIGHT_H_
#define FANMILL_CLI_PIPELINE_DRIVER_FLIGHT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cli/pipeline/graph/file_tree.h"
#include "lib/os/clock.h"

namespace fanmill::pipeline {

using FileSets = std::vector<std::shared_ptr<const FileSet>>;

struct Flight {
  // A flight of an earlier driver is undecided until its task is ready again.
  enum class Fate : uint8_t { kWanted, kUndecided, kUnwanted };
  enum class Outcome : uint8_t { kOk, kFailed, kLost };  // A lost task is worth another flight.

  std::atomic<Fate> fate = Fate::kWanted;
  Outcome outcome = Outcome::kLost;
  bool has_landed = false;  // Only the driver uses it.
  bool makes_temporary = false;
  bool reads_temporary = false;
  NodeId node = kNoNode;
  const Task* task = nullptr;
  Digest ticket;
  Duration rank{0};
  FileSets sent;  // without the common files of its batch
  FileSets watched;
  FileSet products;   // With scratch = false, their paths are known from the start.
  Duration ready{0};  // This time and the next one count from 1970.
  Duration start{0};
  Duration run{0};
  std::string cause;
};

using Flights = std::vector<std::shared_ptr<Flight>>;

// Returns the time since 1970. It does not jump while the process runs.
inline Duration DriverTime() {
  static const Duration offset = UnixOffset();
  return Now().time_since_epoch() + offset;
}

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_DRIVER_FLIGHT_H_
