// The modes of fanmill-worker that run inside the part of a gang.
#ifndef FANMILL_WORKER_GANG_PART_MAIN_H_
#define FANMILL_WORKER_GANG_PART_MAIN_H_

#include <optional>

namespace fanmill {

// Runs the mode that the arguments select, and returns its exit code. Returns nullopt if they
// select none.
std::optional<int> RunPartMode(int argc, char** argv);

}  // namespace fanmill

#endif  // FANMILL_WORKER_GANG_PART_MAIN_H_
