// Runs work that may block for ever, such as a write to a hanging disk, on a thread of its own.
#ifndef FANMILL_LIB_OS_DETACH_H_
#define FANMILL_LIB_OS_DETACH_H_

#include <future>
#include <system_error>
#include <thread>
#include <utility>

namespace fanmill {

// The future's destructor does not wait. The future is invalid if the limit of processes is
// reached.
template <class Work>
auto Detach(Work work) {
  std::packaged_task task(std::move(work));
  auto result = task.get_future();
  try {
    std::thread(std::move(task)).detach();
  } catch (const std::system_error&) {
    result = {};
  }
  return result;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_DETACH_H_
