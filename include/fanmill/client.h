// The C++ client of Fanmill: submits batches of tasks to a cluster and reads their results.
//
//   fanmill::Cluster cluster;
//   fanmill::Batch batch = cluster.Submit({.handler = "resize"}, {"a.png", "b.png"});
//   for (const fanmill::Result& result : batch.Results()) std::cout << result.value;
//
// A task that fails is a Result. Every other failure throws fanmill::Error.
//
// Cluster and Batch are handles: copies share one state. A Cluster and its batches serve one thread
// at a time, and only in the process that created them. Create a new Cluster after a fork.
#ifndef FANMILL_CLIENT_H_
#define FANMILL_CLIENT_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace fanmill {
namespace client {
class BatchSession;
class Session;
}  // namespace client

// The installed library exports only the names in this namespace.
inline namespace api {

class Error : public std::runtime_error {
 public:
  enum class Kind {
    kInvalid,      // a wrong argument or option, or a call that is not allowed now
    kUnreachable,  // a server did not reply within ClusterOptions::patience, or has left
    kRefused,      // the cluster rejected the request, or was shut down
    kNotFound,     // there is no such batch
    kCancelled,    // another client, --halt or a failed batch of Job::after stopped the batch
    kDataLost,     // results or tasks were deleted or damaged
  };

  Error(Kind kind, const std::string& message) : std::runtime_error(message), kind_(kind) {}
  Kind kind() const { return kind_; }

 private:
  Kind kind_;
};

// Prints "fanmill: batch 7: REASON" to stderr.
void PrintWaiting(uint32_t batch, const std::string& reason);

struct ClusterOptions {
  // HOST[:PORT] or ipc:///PATH. Default: FANMILL_CONTROLLER, then the cluster of `fanmill up`.
  std::string controller = {};
  // Default: FANMILL_KEY, then the key of `fanmill up` if the controller is that cluster's.
  std::string key_file = {};
  // Allows a cluster without a key that runs on another machine or belongs to another user.
  bool insecure_network = false;
  // How long a request waits for its reply. Sending tasks and reading results have no limit: they
  // continue when the ventilator or the sink has restarted.
  std::chrono::milliseconds patience = std::chrono::seconds(5);
  // Receives each new reason why a call waits, such as a handler that no worker offers. It may be
  // null. It may throw to end the call, but must not use the Cluster or its batches.
  std::function<void(uint32_t batch, const std::string& reason)> on_waiting = PrintWaiting;
};

// A file that every task of a batch reads at $FANMILL_FILES/NAME. It is not executable.
struct CommonFile {
  std::string name = {};   // a relative path, such as "model/weights"
  std::string path = {};   // the file on this machine that has the content
  std::string bytes = {};  // the content, if there is no path
};

// Names bytes in the cluster's store. Equal bytes have equal references.
struct Reference {
  uint64_t size = 0;
  std::string name = {};  // binary
};

// The work that a batch does for each value. Set exactly one of handler, tool and command.
struct Job {
  std::string handler = {};            // a name that workers offer: fanmill-worker --tool NAME=...
  std::vector<std::string> tool = {};  // a program that stays running (tool.h), and its arguments
  std::vector<std::string> command = {};  // runs once per value, which replaces {} or is appended
  std::string cwd = {};                   // of the tool or command. Default: the current directory
  std::vector<std::string> env = {};      // NAME=VALUE, for the tool or command
  uint32_t retries = 0;                   // further attempts after a failure; at most 1,000
  std::chrono::milliseconds timeout{0};   // of one attempt; 0: none
  std::chrono::milliseconds grace = std::chrono::seconds(5);  // from SIGTERM to SIGKILL
  std::string name = {};                                      // in lists and reports
  // Never starts a task twice. A task whose worker is lost ends as kLost. Excludes `retries`.
  bool no_rerun = false;

  // The fields below are the options of `fanmill submit` with the same names.
  uint32_t cpus = 0;                     // slots of each task, and its OMP_NUM_THREADS; 0: one slot
  std::string memory = {};               // "8G", or "8G,32G" to run a killed task again with more
  std::vector<std::string> need = {};    // "gpu", "gpu=2", or "gpu=1/4" for a share
  std::vector<std::string> on = {};      // The worker has a tag of each entry, such as "ssd,node7".
  std::vector<std::string> not_on = {};  // The worker has none of these tags.
  int32_t priority = 0;                  // among the batches of this user
  uint32_t max_running = 0;              // tasks at once; 0: no limit
  std::vector<uint32_t> after = {};      // The batch starts when these batches have succeeded.
  std::vector<uint32_t> after_any = {};  // The batch starts when these batches have ended.
  uint32_t after_each = 0;  // Each task follows the task with its number in this batch; 0: none.

  std::vector<CommonFile> files = {};  // for the tool or command. They imply `use_store`.
  // Allows Batch::Put and files for single tasks. A tool's values and results may always have 1
  // GiB.
  bool use_store = false;

  // The expected run time of each task that has none of its own, for the report; 0: none.
  std::chrono::microseconds expect{0};
  std::string halt = {};  // stops the batch early: "soon,fail=1", "now,fail=10%", "now,success=1"
  std::string retry_on = {};     // needs `retries`: "75,100-110,timeout,signal:9". Default: any
  std::string retry_delay = {};  // needs `retries`: "2s". Default: "100ms,10s", which doubles
  uint32_t timeout_percent = 0;  // instead of `timeout`: 200 is twice a command's median run time
  uint32_t min_workers = 1;      // The batch starts when this many workers are ready.
  std::chrono::milliseconds start_timeout{0};  // After this time, one worker is enough; 0: never.
  bool hold = false;         // The batch waits for Batch::Start or `fanmill start`.
  std::string ok_exit = {};  // the exit codes of a command that count as 0: "1", "1,3-5"
  bool allow_stale = false;  // Accepts input files that an earlier batch has yet to update.

  // The tool or command runs in at most one of these two.
  std::string software = {};   // the path of a conda environment or a venv; it travels to the hosts
  std::string container = {};  // an image for Apptainer or podman; a .sif file travels to the hosts
  std::vector<std::string> mount = {};  // further paths of the hosts that the container sees

  // The names of this program's variables that the tasks get. No file keeps their values after
  // the batch.
  std::vector<std::string> secrets = {};

  bool pin = false;  // Binds each task to its own CPUs, one for each of its slots.

  // The tasks get the variables of their workers instead of those of this program.
  bool clean_env = false;

  // Patterns of the files that a task passes on to its next attempt, on any host. The task then
  // runs in a private folder, which has `files`. Its host keeps the files that it has written.
  std::vector<std::string> checkpoint = {};
  std::chrono::milliseconds checkpoint_every{0};  // between two uploads; 0: a minute

  bool share = false;  // Colleagues with tickets may read the batch's values, outputs and files.
};

// The end of one task.
struct Result {
  // kCancelled: `fanmill cancel` or Job::after_each ended this task, and the batch continued.
  enum class Status { kOk, kFailed, kSignalled, kTimedOut, kNotStarted, kLost, kCancelled };

  uint64_t task = 0;  // the position of its value in the batch, from 0
  Status status = Status::kOk;
  int code = 0;             // kFailed: the exit code. kSignalled: the signal
  std::string value;        // the reply of the tool, or the stdout of the command
  std::string error;        // why the task failed, with the end of stderr_text; empty if it is ok
  std::string stderr_text;  // the stderr of the command, or the tool's text for the failure
  uint64_t dropped_bytes = 0;  // output beyond the limit, which the worker did not keep: kLost
  uint32_t attempt = 0;        // from 1
  std::chrono::microseconds run_time{0};
  // The next three are 0 or empty if the task was lost, or ran under an older version of Fanmill.
  std::chrono::system_clock::time_point start;  // by the worker's clock
  std::string host;
  uint32_t slot = 0;  // from 1
  // The task's value, after Batch::IncludeInputs. Tabs separate the values of a command's task if
  // `fanmill submit` gave it several.
  std::string input;
  // These two cover all processes of a command's task. Tools and older versions of Fanmill report
  // neither, and a task that is short and small has no peak.
  std::optional<std::chrono::microseconds> cpu_time = std::nullopt;
  std::optional<uint64_t> peak_memory_bytes = std::nullopt;
  // The items that the attempt had of each needed resource, such as {"gpu", {"1"}}.
  std::map<std::string, std::vector<std::string>> items = {};

  bool ok() const { return status == Status::kOk; }
};

// The controller's view of a batch. It may lag behind the results by a moment.
struct BatchProgress {
  uint64_t tasks = 0;  // accepted so far
  uint64_t ok = 0;
  uint64_t failed = 0;
  uint64_t cancelled = 0;
  bool ended = false;
  std::string waiting;  // why the batch makes no progress, such as a pause; empty if it does
  std::string cancel_reason = {};  // such as "batch 12 failed", for Job::after
  uint64_t blocked = 0;            // tasks that wait for Job::after_each
  uint64_t memory_retries = 0;     // attempts with more memory
};

// The timing report of `fanmill report`. It lacks the advice on the order of the tasks, and for a
// batch of `fanmill retry` the number of the task with the largest memory.
struct BatchReport {
  // A cause of a delay, as in `findings` of the JSON.
  struct Finding {
    std::string cause;  // such as "cpu" or "link"
    std::string where;  // such as a host or "sink"
    std::chrono::duration<double> lost{0};
    std::string text;
  };

  bool complete = false;  // false: the batch still runs, or the times of a worker are missing
  std::string text;
  std::string json;
  std::vector<Finding> findings = {};  // at most three, the largest first
};

class ResultRange;

// A closed batch continues when its last handle is destroyed. An open batch is cancelled then,
// because it could never end. If it has tasks, and no exception is the cause, stderr gets a notice.
class Batch {
 public:
  // Moving copies, so that no handle is ever empty.
  Batch(const Batch&) = default;
  Batch& operator=(const Batch&) = default;

  // The number for Cluster::Attach and for commands such as `fanmill status`.
  uint32_t id() const;

  // Adds a task to an open batch, and returns its Result::task. Job::use_store states the limit of
  // the value. Blocks while the cluster has no room. The task may stay in a buffer until Flush or
  // Close, or until the program waits for a result of any batch of this Cluster.
  uint64_t Add(std::string_view value);
  // Adds a task that reads each file at $FANMILL_FILES/NAME. The references come from this batch.
  uint64_t Add(std::string_view value, const std::map<std::string, Reference>& files);
  // Both add a task with its own expected run time. Long tasks start first.
  uint64_t Add(std::string_view value, const std::map<std::string, Reference>& files,
               std::chrono::microseconds expect);
  template <class Count, class Unit>  // As a template, it leaves Add(value, {}) unambiguous.
  uint64_t Add(std::string_view value, std::chrono::duration<Count, Unit> expect) {
    return Add(value, {}, expect);
  }
  // Both store bytes until the batch ends, and return when they are durable. They need an open
  // batch of a tool or a command with Job::use_store.
  Reference Put(std::string_view bytes);
  Reference PutFile(const std::string& path);
  // These do the same for many inputs, which share their round trips to the cluster.
  std::vector<Reference> PutAll(const std::vector<std::string_view>& texts);
  std::vector<Reference> PutFiles(const std::vector<std::string>& paths);
  // Returns stored bytes. Throws kDataLost if the sink has deleted them.
  std::string Get(const Reference& reference);
  // Returns when all tasks so far are durable. Call it before the program waits for other things.
  void Flush();
  // Like Flush, and ends the list of tasks. Both do nothing if the batch is closed.
  void Close();
  // Starts a batch with Job::hold.
  void Start();

  // Waits for the next result, in the order in which the tasks end. Returns nothing if every task
  // so far has had its result, or at the end of the results after Cancel.
  std::optional<Result> Next();
  // Returns true as soon as Next would not block, or false after the timeout. A silent server can
  // delay the return by a few seconds, and a result above 1 MiB by the time of its transfer.
  bool Wait(std::chrono::milliseconds timeout);
  // Calls Next for a range-based for loop. The loop may call Add.
  ResultRange Results();
  // Fills Result::input from now on, with the values that the cluster has stored.
  void IncludeInputs();

  // Both throw for an old batch whose report the controller has deleted.
  BatchProgress Progress();
  BatchReport Report();
  // Stops the tasks and waits for the workers. Returns true if no task runs any more, or false if a
  // worker did not confirm that. Does nothing to a batch that has ended.
  bool Cancel();

 private:
  friend class Cluster;
  explicit Batch(std::shared_ptr<client::BatchSession> state) : state_(std::move(state)) {}

  std::shared_ptr<client::BatchSession> state_;
};

class Cluster {
 public:
  // Connects to the controller.
  explicit Cluster(const ClusterOptions& options = {});
  Cluster(const Cluster&) = default;
  Cluster& operator=(const Cluster&) = default;

  // Starts a closed batch with one task for each value. Returns when all tasks are durable.
  Batch Submit(const Job& job, const std::vector<std::string>& values);
  // `expect` has the expected run time of each value. Long tasks start first.
  Batch Submit(const Job& job, const std::vector<std::string>& values,
               const std::vector<std::chrono::microseconds>& expect);
  // Starts an open batch without tasks, for Batch::Add and Batch::Close.
  Batch Open(const Job& job);
  // Returns a handle that reads an existing batch from its first result.
  Batch Attach(uint32_t id);

 private:
  std::shared_ptr<client::Session> session_;
};

// A single-pass range over the results of a batch.
class ResultRange {
 public:
  class Iterator {
   public:
    using iterator_category = std::input_iterator_tag;
    using value_type = Result;
    using difference_type = std::ptrdiff_t;
    using pointer = Result*;
    using reference = Result&;

    Iterator() = default;
    explicit Iterator(ResultRange& range) : range_(&range) { ++*this; }

    Result& operator*() const { return range_->current_; }
    Result* operator->() const { return &range_->current_; }
    Iterator& operator++() {
      if (std::optional<Result> next = range_->batch_.Next()) {
        range_->current_ = *std::move(next);
      } else {
        range_ = nullptr;
      }
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(const Iterator& other) const { return range_ == other.range_; }
    bool operator!=(const Iterator& other) const { return range_ != other.range_; }

   private:
    ResultRange* range_ = nullptr;  // null at the end
  };

  explicit ResultRange(const Batch& batch) : batch_(batch) {}
  Iterator begin() { return Iterator(*this); }
  Iterator end() { return {}; }

 private:
  Batch batch_;
  Result current_;
};

}  // namespace api
}  // namespace fanmill

#endif  // FANMILL_CLIENT_H_
