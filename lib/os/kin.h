// Who stems from whom, and how they are, as /proc tells it: each word a moment old already.
#ifndef FANMILL_LIB_OS_KIN_H_
#define FANMILL_LIB_OS_KIN_H_

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "lib/os/process_stat.h"

namespace fanmill {

struct Kin {
  pid_t pid;
  pid_t parent;
};

// Its entries, each ended by a NUL. nullopt when it is gone, or not ours to read.
std::optional<std::string> EnvironmentOf(pid_t pid);

// Its command. Empty if it has ended, or is about to.
std::vector<std::string> ArgumentsOf(pid_t pid);

std::vector<pid_t> ThreadsOf(pid_t pid);

// Returns the children of all threads of the process.
std::vector<pid_t> ChildrenOf(pid_t pid);

// Visits all below root, parents before children, and each one's children being listed before it
// is visited itself, so that a visit which kills loses sight of nobody.
void WalkKin(pid_t root, const std::function<void(const Kin&)>& visit);

// Does nothing if the process has ended, even if another process has its pid by now.
void SignalKin(const Kin& kin, int signal);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_KIN_H_
