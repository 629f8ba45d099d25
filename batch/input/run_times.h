// RunTimes holds the run times of an earlier batch, and decides which one a new task is expected to
// have (--expect-from). It matches the tasks of a batch by their values, and those of a joblog by
// their commands, so the input may have another order. It keeps 24 bytes for each task.
#ifndef FANMILL_BATCH_INPUT_RUN_TIMES_H_
#define FANMILL_BATCH_INPUT_RUN_TIMES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/command/template.h"
#include "lib/core/instant.h"
#include "proto/fanmill.pb.h"

namespace fanmill::cli {

inline constexpr size_t kRunTimesMax = 10'000'000;

// Returns true if the word of --expect-from names a batch, and not a joblog.
bool NamesBatch(const std::string& word);

class RunTimes {
 public:
  // The caller adds the tasks of a batch, and then calls Finish. `name` is "batch 12".
  explicit RunTimes(std::string name) : name_(std::move(name)) {}
  // Reads a joblog for the tasks of `spec`.
  static absl::StatusOr<RunTimes> FromJoblog(const std::string& path, const v1::Spec& spec);

  // Returns an error above kRunTimesMax tasks.
  absl::Status Add(std::string_view payload, Duration run, bool ok);
  void Finish();

  // Returns the time of the task's last success. A task that has only failed may have ended early,
  // so it gets at least the median. Returns nullopt for a new task. `number` is that of {#}.
  std::optional<Duration> Find(std::string_view payload, uint64_t number) const;
  Duration median() const { return median_; }
  bool empty() const { return entries_.empty(); }

  // Returns the error for an input in which no task matches. `payload` is that of its first task.
  absl::Status NoMatch(std::string_view payload) const;
  absl::Status TooMany() const;

 private:
  struct Entry {
    uint64_t key;
    Duration run;
    bool ok;
  };

  std::optional<Duration> FindKey(uint64_t key) const;

  std::string name_;
  std::optional<Template> command_;  // of the new tasks, if commands are compared
  std::string first_command_;        // of the joblog
  std::vector<Entry> entries_;       // in the order of their keys, after Finish
  Duration median_{0};
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_RUN_TIMES_H_
