// Starts the threads of a ZeroMQ context. libzmq does this with the first socket, and aborts the
// process if the system refuses a thread. Two threads of our own therefore try it first. Another
// process can still take their room in the moment between.
#ifndef FANMILL_LIB_NET_CONTEXT_THREADS_H_
#define FANMILL_LIB_NET_CONTEXT_THREADS_H_

#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <future>
#include <zmq.hpp>

#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill {

// Throws std::system_error if there is no room for the threads, and otherwise as a new socket does.
inline void StartThreadsOf(zmq::context_t& context) {
  const auto own_id = [] { return syscall(SYS_gettid); };
  const auto both_ids = [own_id] {
    return std::array{own_id(), std::async(std::launch::async, own_id).get()};
  };
  const auto ids = std::async(std::launch::async, both_ids).get();
  // A thread counts against the limits until the kernel has released it, a moment after its join.
  const Instant deadline = After(Now(), Seconds(1));
  for (const auto id : ids) {
    while (syscall(SYS_tgkill, getpid(), id, 0) == 0 && Now() < deadline) WaitFor(Micros(20));
  }
  const zmq::socket_t first(context, zmq::socket_type::pair);
}

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_CONTEXT_THREADS_H_
