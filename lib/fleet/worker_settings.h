// WorkerSettings: what the user asks of each worker, wherever it runs.
#ifndef FANMILL_LIB_FLEET_WORKER_SETTINGS_H_
#define FANMILL_LIB_FLEET_WORKER_SETTINGS_H_

#include <string>
#include <vector>

namespace fanmill::fleet {

struct WorkerSettings {
  std::string setup;                 // shell commands that prepare the worker's environment
  std::vector<std::string> options;  // further words for fanmill-worker

  bool empty() const { return setup.empty() && options.empty(); }
  bool operator==(const WorkerSettings&) const = default;
};

// Returns the command line of a worker with these settings. The worker keeps the pid of that
// command. A setup runs in a login shell, which defines commands such as `module`. It may change
// the directory, so the paths in `argv` should be absolute. If it fails, no worker starts.
std::vector<std::string> WithSettings(std::vector<std::string> argv,
                                      const WorkerSettings& settings);

}  // namespace fanmill::fleet

#endif  // FANMILL_LIB_FLEET_WORKER_SETTINGS_H_
