// LogSpool: the outputs of one batch that wait for their logs. They wait in an unnamed file,
// because an output may be large, and the task of an adopted flight is not known yet.
#ifndef FANMILL_PIPELINE_DRIVER_LOG_SPOOL_H_
#define FANMILL_PIPELINE_DRIVER_LOG_SPOOL_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "lib/client/result_reader.h"
#include "lib/os/file.h"

namespace fanmill::pipeline {

class LogSpool {
 public:
  explicit LogSpool(std::string folder) : folder_(std::move(folder)) {}

  // Takes a result, or one of its parts.
  absl::Status Add(const client::Result& result);
  // Writes the task's stdout, and then its stderr.
  absl::Status CopyTo(uint64_t task, int fd);
  void Forget(uint64_t task);

 private:
  struct Piece {
    bool is_stderr;
    uint64_t offset;
    uint64_t size;
  };

  const std::string folder_;
  FileDescriptor file_;
  uint64_t size_ = 0;
  std::map<uint64_t, std::vector<Piece>> pieces_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_LOG_SPOOL_H_
