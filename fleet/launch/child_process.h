// ChildProcess: a program that ends with this process. Its output goes to a log file.
#ifndef FANMILL_FLEET_LAUNCH_CHILD_PROCESS_H_
#define FANMILL_FLEET_LAUNCH_CHILD_PROCESS_H_

#include <sys/types.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

// The end of a log file.
std::string LastLines(const std::string& path, size_t lines_max);

class ChildProcess {
 public:
  // The program gets a process group of its own, so that Ctrl-C reaches only this process. The
  // kernel kills it when the calling thread ends. REQUIRES: argv[0] is the path of an executable.
  static absl::StatusOr<ChildProcess> Start(const std::vector<std::string>& argv, std::string log);
  ChildProcess(ChildProcess&& other) noexcept;
  ChildProcess& operator=(ChildProcess&& other) noexcept;
  ~ChildProcess();  // kills and reaps it, if it still runs

  pid_t pid() const { return pid_; }
  const std::string& log() const { return log_; }
  std::string LastLines(size_t lines_max) const { return fleet::LastLines(log_, lines_max); }
  bool Running();                         // reaps it once it has ended
  bool WaitUntilEnded(Duration timeout);  // returns false if it still runs
  void Signal(int number);                // does nothing after Running has returned false
  int exit_code() const;  // 128 + N if signal N ended it. REQUIRES: Running has returned false

 private:
  ChildProcess(pid_t pid, std::string log) : pid_(pid), log_(std::move(log)) {}

  pid_t pid_;
  std::string log_;
  std::optional<int> status_;  // of waitpid
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_LAUNCH_CHILD_PROCESS_H_
