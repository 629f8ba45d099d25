// WorkerSettings: what the user asks of each worker, wherever it runs.
#ifndef FANMILL_FLEET_RECORD_WORKER_SETTINGS_H_
#define FANMILL_FLEET_RECORD_WORKER_SETTINGS_H_

#include <cstdint>
#include <functional>
#include <set>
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
    {"--cache", "DIR", "directory on each host for the files of tasks, and their scratch folders",
     false},
    {"--cache-size", "SIZE", "space on each host for files that no task needs at the moment",
     false},
    {"--open", "DIR[:rw]",
     "let the tasks of tickets read DIR on each host, such as a conda installation in the home; "
     "with :rw, they can also change it",
     true},
    {"--close", "DIR", "do not let the tasks of tickets open DIR on each host", true},
    {"--serve", "yes|no", "let the hosts fetch large files from each other's caches (default: yes)",
     false},
    {"--serve-ports", "FIRST-LAST", "ports on each host for --serve (default: any)", false},
    {"--tool", "NAME=COMMAND", "let each worker offer the handler NAME, which runs this tool",
     true},
    {"--offer", "NAME=ITEMS",
     "offer these items on each host to tasks with --need, such as gpu=0,1 or licence=1-4; "
     "gpu=auto asks nvidia-smi, and gpu=none offers no GPU",
     true},
    {"--memory", "SIZE",
     "offer this much memory on each host to tasks with --memory, instead of all; the workers of "
     "this machine divide it",
     false},
    {"--tag", "TAGS", "give each worker these tags for --on and --not-on, such as ssd,fast", true},
};

bool IsWorkerOption(const std::string& name);

struct OptionValue {
  std::string name;   // such as "--tool"
  std::string value;  // never empty

  bool operator==(const OptionValue&) const = default;
};

struct WorkerSettings {
  std::string setup;                 // shell commands that prepare the worker's environment
  std::vector<OptionValue> options;  // for fanmill-worker

  bool empty() const { return setup.empty() && options.empty(); }
  bool operator==(const WorkerSettings&) const = default;

  // Returns the settings that `later` does not replace. A later value replaces that of the same
  // option, tool or resource. Later tags replace all earlier ones.
  WorkerSettings KeptBeside(const WorkerSettings& later) const;
  // Returns those settings, followed by `later`.
  WorkerSettings With(const WorkerSettings& later) const;
  WorkerSettings Without(const std::vector<std::string>& names) const;
  // Returns the options in a fixed order and without repetitions, so that they can be compared.
  WorkerSettings Sorted() const;
  std::vector<std::string> ValuesOf(const std::string& option) const;
  std::set<std::string> Tags() const;
  // Returns why a worker would refuse the values of these options, or an empty text.
  std::string CheckValues() const;

  // A record has lines of a key and a text. An option takes two lines, which have `option_key`.
  void WriteLines(const char* option_key,
                  const std::function<void(const char*, const std::string&)>& write) const;
  // Ignores the lines of other settings.
  void ReadLine(const char* option_key, const std::string& key, const std::string& text);
};

// Returns the settings of one of the `workers` on this machine. Each has an equal part of the
// memory, and only the one with `number` 1 has items.
WorkerSettings ShareOfMachine(WorkerSettings settings, uint32_t number, uint32_t workers);

// Returns the command line of a worker with these settings. The worker keeps the pid of that
// command. A setup runs in a login shell, which defines commands such as `module`. It may change
// the directory, so the paths in `argv` should be absolute. If it fails, no worker starts.
// The lines of `after_login` run before it, and do not count as a part of it.
std::vector<std::string> WithSettings(std::vector<std::string> argv, const WorkerSettings& settings,
                                      const std::string& after_login = "");

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_RECORD_WORKER_SETTINGS_H_
