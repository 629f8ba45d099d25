// Jobs: runs each job on a thread of its own, so that a job may wait for another one. It reuses
// idle threads. The callers limit the number of jobs.
#ifndef FANMILL_WORKER_FILES_JOBS_H_
#define FANMILL_WORKER_FILES_JOBS_H_

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace fanmill {

class Jobs {
 public:
  Jobs() = default;
  Jobs(const Jobs&) = delete;
  ~Jobs();  // waits for all jobs

  // Returns false if the system refuses a thread. The job runs with all signals blocked.
  bool Start(std::function<void()> job);

 private:
  void Serve();

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::function<void()>> waiting_;
  size_t idle_ = 0;
  bool is_over_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_JOBS_H_
