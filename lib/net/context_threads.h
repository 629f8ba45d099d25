// Starts the threads of a ZeroMQ context. libzmq does this with the first socket, and aborts the
// process if the system refuses a thread. As many threads of our own therefore try it first.
// Another process can still take their room in the moment between.
#ifndef FANMILL_LIB_NET_CONTEXT_THREADS_H_
#define FANMILL_LIB_NET_CONTEXT_THREADS_H_

#include <sys/syscall.h>
#include <unistd.h>

#include <future>
#include <vector>
#include <zmq.hpp>

#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill {

// Runs `count` threads at the same time, and returns their ids after their end.
inline std::vector<pid_t> TryThreads(int count) {
  if (count == 0) return {};
  const auto own_id_and_others = [count] {
    std::vector<pid_t> ids = TryThreads(count - 1);
    ids.push_back(static_cast<pid_t>(syscall(SYS_gettid)));
    return ids;
  };
  return std::async(std::launch::async, own_id_and_others).get();
}

// Throws std::system_error if there is no room for the threads, and otherwise as a new socket does.
inline void StartThreadsOf(zmq::context_t& context, int io_threads = 1) {
  context.set(zmq::ctxopt::io_threads, io_threads);
  const std::vector<pid_t> ids = TryThreads(io_threads + 1);  // One more closes the sockets.
  // A thread counts against the limits until the kernel has released it, a moment after its join.
  const Instant deadline = After(Now(), Seconds(1));
  for (const auto id : ids) {
    while (syscall(SYS_tgkill, getpid(), id, 0) == 0 && Now() < deadline) WaitFor(Micros(20));
  }
  const zmq::socket_t first(context, zmq::socket_type::pair);
}

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_CONTEXT_THREADS_H_
