// Starts programs that go on after this process has ended.
#ifndef FANMILL_FLEET_LAUNCH_START_FREE_H_
#define FANMILL_FLEET_LAUNCH_START_FREE_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "fleet/launch/parts.h"
#include "fleet/record/recorded_process.h"

namespace fanmill::fleet {

struct StartHooks {
  std::function<std::string(const std::string& name)> log;  // the file for its output
  std::function<absl::Status(RecordedProcess process)> on_started;
  std::function<bool()> interrupted;  // then no further one is started
};

// Starts the parts one after the other. Every one that runs was told to `on_started`, also after an
// error or an interruption.
//
// Each has a session of its own. Linux shares its processors out among sessions (autogroup in
// sched(7)), so that beside a thousand of them the controller would hardly run: so many share one.
absl::Status StartFree(const std::vector<Part>& parts, const StartHooks& hooks);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_LAUNCH_START_FREE_H_
