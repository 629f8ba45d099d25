// RecordedProcess: a process that outlives the one that started it. A pid alone may long belong to
// a stranger, so the start of the process and of the machine stand beside it.
#ifndef FANMILL_FLEET_RECORD_RECORDED_PROCESS_H_
#define FANMILL_FLEET_RECORD_RECORDED_PROCESS_H_

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace fanmill::fleet {

struct RecordedProcess {
  pid_t pid = 0;
  uint64_t start = 0;  // in the kernel's ticks; 0: it had ended before anybody looked
  std::string name;    // "worker-3"
  uint64_t boot = 0;   // of the machine; 0: not recorded

  // The process of this pid, as it is now.
  static RecordedProcess Of(pid_t pid, std::string name);

  // Returns true until its last thread has ended, because that thread keeps its locks and ports.
  bool Runs() const;
  // Returns true if it exits or was killed, but still runs. A thread may wait for the disk.
  bool IsEnding() const;
  bool IsWorker() const { return name.starts_with("worker-"); }
  // Whether the machine was restarted since: then its tasks have ended too.
  bool IsBeforeReboot() const;
  // Returns the word behind the option on its command line. REQUIRES: it runs.
  std::optional<std::string> OptionValue(const std::string& option) const;
  // Does nothing if it has ended.
  void Signal(int number) const;

  // "PID START NAME BOOT"
  std::string Line() const;
  static std::optional<RecordedProcess> Parse(const std::string& line);
};

// Returns true if one of the processes has this name, and runs.
bool IsRunning(const std::vector<RecordedProcess>& processes, const std::string& name);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_RECORD_RECORDED_PROCESS_H_
