// Tally: what is counted of results as they come, for the line of progress and for --halt.
#ifndef FANMILL_CLI_LOCAL_TALLY_H_
#define FANMILL_CLI_LOCAL_TALLY_H_

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "cli/local/embedded_cluster.h"
#include "cli/local/halt.h"
#include "lib/client/result_reader.h"
#include "lib/os/clock.h"
#include "lib/os/pause_hook.h"
#include "lib/terminal/progress.h"

namespace fanmill::cli {

// For any thread.
class Tally {
 public:
  // `early`: --halt counts tasks when they end (OnEnd), so that none starts after the one that
  // decides; else when their results are read, as it must be where a failure may not be the last
  // word. `epoch`: of this ventilator; tasks of an earlier one ended before. `on_halt`: it has
  // begun to halt.
  Tally(Halt halt, bool early, uint64_t epoch, std::function<void()> on_halt,
        EmbeddedCluster& cluster, uint32_t slots)
      : halt_(halt), early_(early), epoch_(epoch), on_halt_(std::move(on_halt)), cluster_(cluster) {
    facts_.slots = slots;
  }

  // So many had ended before.
  void Begin(uint64_t ok, uint64_t failed);
  // A task ended. Whether it was the last, for it is time to halt.
  bool OnEnd(bool ok);
  void OnResult(const client::Result& result);
  // Whether the results of all tasks that ended were read. Nothing: it is not known, for some have
  // failed, and may be tried again.
  std::optional<bool> HasReadAllEnds();
  // Returns the number of tasks that are known to have ended, whether or not their results are
  // read.
  uint64_t Ended();
  std::string WhyHalted();
  // That it has begun to halt, and why, once. Not by OnEnd: whoever starts tasks must not wait for
  // who reads stderr.
  void SayHalt();
  void OnPause(const std::string& why, pb::WaitKind kind);
  // So many outputs wait for that of the task with this number (-k).
  void OnHeld(uint64_t outputs, uint64_t number);
  void OnSealed(uint64_t tasks);
  bool halts_on_ok() const { return halt_.on_ok(); }
  uint64_t outputs_cut();  // of how many tasks not all could be kept
  // Elapsed is without the time for which the process was stopped (Ctrl-Z).
  ProgressFacts Facts();

 private:
  void Count(const client::Result& result);
  bool CountForHalt(bool ok);
  void OnStopped(bool stopped);

  std::mutex mutex_;
  Halt halt_;
  const bool early_;
  const uint64_t epoch_;
  const std::function<void()> on_halt_;
  bool halted_ = false;
  std::string halt_text_;  // not said yet
  uint64_t outputs_cut_ = 0;
  uint64_t unread_ = 0;       // tasks that ended here and whose results were not, if `early`
  bool some_failed_ = false;  // of those that ended here
  EmbeddedCluster& cluster_;
  ProgressFacts facts_;
  Instant held_since_ = Now();  // outputs wait for the same one
  Instant begun_ = Now();
  Instant stopped_ = kNever;
  PauseHook hook_{[this] { OnStopped(true); }, [this] { OnStopped(false); }};
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_TALLY_H_
