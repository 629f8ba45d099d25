// JobAttempt: what the worker does for one attempt of a Slurm job, beyond running its script. The
// job's commands contact no server for this. They leave *marks*, which are files in the attempt's
// folder. R282
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/core/instant.h"
#include "lib/core/local.h"

namespace fanmill {

// Returns the start of the marks' paths, or "" if the tasks are no jobs.
std::string MarksOf(const RunTasks& work);

class JobAttempt {
 public:
  enum class Stop { kCancel, kTimeLimit, kRequeue, kMemory };

  // The attempt's first process has this time between SIGTERM and SIGKILL after too much memory.
  static constexpr Duration kMemoryGrace = Seconds(2);

  // REQUIRES: MarksOf(work) is not empty.
  explicit JobAttempt(const RunTasks& work);

  // Returns the time to call SendSignals and WantsRequeue again. It is the same for all attempts.
  static Instant NextLook(Instant now);

  // Sends the signal of `sbatch --signal` if it is due, and those of `scancel --signal`, each once.
  void SendSignals(pid_t script, Duration age);
  bool HasStartedSteps() const { return HasMark(".tasks"); }
  // Returns true while steps that have outlived the script may save their state. The first such
  // call sends SIGTERM to the job's process group, and each srun passes it on.
  bool AwaitsSteps(pid_t group, Duration since_end, Duration grace);
  bool WantsRequeue() const;
  // Returns the error of a command that Fanmill has refused, or nullopt if there was none.
  std::optional<std::string> Refusal() const;

  // Appends a line to the job's error file. Only the first call counts.
  void LogStop(Stop cause);
  // Appends the hint for a closed path, if that file of a confined job shows one. R302
  void ExplainRefusal(const std::string& owner) const;
  // Kills all descendants of the script, and then sends it SIGTERM. If that signal would keep a
  // trap from running, it returns the time after which the caller has to send it, and otherwise 0.
  Duration StopForMemory(pid_t script);
  // Returns true once if StopForMemory has left the SIGTERM to the caller.
  bool TakeOwedTerm() { return std::exchange(owes_term_, false); }

 private:
  // Returns the living processes of the steps, with their start times.
  std::map<pid_t, uint64_t> ProcessesOfSteps() const;
  void SignalSteps(int signal) const;
  bool HasMark(const char* name) const;
  // `line_for` gets the job's name and the path of its error file, on another thread.
  void Log(std::function<std::string(const std::string&, const std::string&)> line_for) const;

  std::string marks_;
  std::shared_ptr<const Ruleset> ruleset_;  // A mark may be a link, or name any file. R302
  int signal_;                              // 0: none is due any more
  Duration signal_after_;
  bool signals_script_;
  size_t signal_bytes_read_ = 0;  // of that mark
  Duration steps_end_{0};         // since the script's end; 0: no step has had its SIGTERM
  bool has_logged_ = false;
  bool owes_term_ = false;
};

}  // namespace fanmill
