// WorkerSettings: what the user asks of each worker, wherever it runs.
#ifndef FANMILL_CLI_FLEET_RECORD_WORKER_SETTINGS_H_
#define FANMILL_CLI_FLEET_RECORD_WORKER_SETTINGS_H_

#include <string>
#include <vector>

namespace fanmill::fleet {

// An option of fanmill-worker that `fanmill up` and `fanmill add` pass on.
struct WorkerOption {
  const char* name;
  const char* value_name;
  const char* help;
  bool is_repeatable;
};

inline constexpr WorkerOption kWorkerOptions[] = {
    {"--spill-dir", "DIR", "directory on each host for the temporary files of large outputs",
     false},
    {"--spool-bytes", "SIZE", "space in each worker for results that the sink does not have yet",
     false},
    {"--tool", "NAME=COMMAND", "let each worker offer the handler NAME, which runs this tool",
     true},
};

bool IsWorkerOption(const std::string& name);

struct WorkerSettings {
  std::string setup;                 // shell commands that prepare the worker's environment
  std::vector<std::string> options;  // for fanmill-worker: a name, its value, and so on

  bool empty() const { return setup.empty() && options.empty(); }
  bool operator==(const WorkerSettings&) const = default;
};

// Returns the command line of a worker with these settings. The worker keeps the pid of that
// command. A setup runs in a login shell, which defines commands such as `module`. It may change
// the directory, so the paths in `argv` should be absolute. If it fails, no worker starts.
std::vector<std::string> WithSettings(std::vector<std::string> argv,
                                      const WorkerSettings& settings);

}  // namespace fanmill::fleet

#endif  // FANMILL_CLI_FLEET_RECORD_WORKER_SETTINGS_H_
