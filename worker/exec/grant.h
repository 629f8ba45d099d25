// Decides how a process learns of its grant, and how a user learns that it exceeded it. R165, R166
#ifndef FANMILL_WORKER_EXEC_GRANT_H_
#define FANMILL_WORKER_EXEC_GRANT_H_

#include <memory>
#include <string>

#include "lib/core/local.h"
#include "worker/process/spawn.h"
#include "worker/process/variables.h"

namespace fanmill {

inline bool HasMemoryOrItems(const std::shared_ptr<const Grant>& grant) {
  return grant != nullptr && (grant->memory_bytes != 0 || !grant->items.empty());
}

inline bool IsSameGrant(const std::shared_ptr<const Grant>& a,
                        const std::shared_ptr<const Grant>& b) {
  return a == nullptr || b == nullptr ? a == b : *a == *b;
}

// Returns the command with the workplace and the grant of `work`, if it has them. The batch's own
// variables win over TMPDIR, PWD and those for CPUs, but not over those for files, memory and
// items. The part of a gang also gets its variables, and meets the other parts first.
Command WithGrant(Command command, const RunTasks& work, const Variables& worker_environment);

// Returns "used more than --memory 8G".
std::string MemoryExcessText(const Grant& grant);
// Returns the last line of the stderr of a task that was killed for that.
std::string MemoryNote(const Grant& grant);

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_GRANT_H_
