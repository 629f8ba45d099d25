// Decides which parts and hosts of a cluster start again, and when. It is pure: the supervisor
// supplies the time and its observations, and carries out the steps.
//
// A worker that has left in order stays away. The exception is a host that restarts soon after,
// because the shutdown of a machine stops its worker in the same way as a user does.
#ifndef FANMILL_FLEET_SUPERVISOR_RESTARTS_H_
#define FANMILL_FLEET_SUPERVISOR_RESTARTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/client/status.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

using client::Members;

// Returns true if the worker has finished or returned its tasks, and reported its own end.
bool HasLeftInOrder(const pb::Member& worker);

// Returns true if a shutdown cannot end in order without this part, whose process has ended.
// `members` is null if the controller has not replied.
bool IsNeededForShutdown(const std::string& name, const Members* members);

class WorkersByName {
 public:
  explicit WorkersByName(const Members* members);  // null, or they outlive this object

  // Returns the live worker with this name, or else the one that was there last, or null.
  const pb::Member* Find(const std::string& name) const;

 private:
  std::map<std::string, const pb::Member*> workers_;
};

// The processes on the cluster's own machine.
class PartRestarts {
 public:
  // A part that dies before it is ready waits twice as long each time, up to this limit.
  static constexpr Duration kPauseMax = Seconds(60);

  struct Process {
    std::string name;
    uint64_t pid = 0;
    bool runs = false;
    bool is_worker = false;
  };

  // `left`: the names of the workers that had left before this object existed.
  explicit PartRestarts(std::set<std::string> left = {}) : left_(std::move(left)) {}

  // Returns false while all is well. Next then needs no reply of the controller.
  bool NeedsMembers(const std::vector<Process>& processes) const;
  // Returns the names to start now. `members` is null if the controller has not replied.
  std::vector<std::string> Next(Instant now, const std::vector<Process>& processes,
                                const Members* members);
  // Call it for a failed attempt too.
  void OnAttempt(Instant now, const std::string& name);

  const std::set<std::string>& left() const { return left_; }

 private:
  struct Attempts {
    uint32_t count = 0;  // since the part was last ready
    Instant last;
  };

  std::map<std::string, Attempts> attempts_;
  std::set<std::string> left_;
};

// The workers on other hosts. A host without a worker first gets a probe, which is a login that
// changes nothing. Only a host that replies gets a start, so dead hosts delay no other host.
//
//   waiting --> probed --replies--> reached --> starting --its worker is ready--> forgotten
//      ^__________|___________________________________|
class HostRestarts {
 public:
  static constexpr Duration kUnreachedPauseMax = Seconds(10);
  static constexpr Duration kFailedPauseMax = Seconds(300);  // after a refused login or start
  static constexpr Duration kRebootWatch = Seconds(300);     // after a worker has left in order

  struct Probe {
    enum class Result { kReplied, kUnreached, kRefused };
    Result result = Result::kReplied;
    Duration uptime = Duration::max();  // of the host, if it has replied
  };

  explicit HostRestarts(const std::set<std::string>& left = {});

  // Returns the hosts to probe now. `hosts`: the names on record.
  std::vector<std::string> Next(Instant now, const std::vector<std::string>& hosts,
                                const Members& members);
  void OnProbe(Instant now, const std::string& host, const Probe& probe);

  bool HasReached() const;
  // Returns the hosts to start now. They count as starting until OnStartsEnded.
  std::vector<std::string> TakeReached();
  void OnStartsEnded(Instant now);
  // These hosts join the next start. After a pause, two slow copies would interrupt each other.
  void OnStartsInterrupted();

  std::set<std::string> left() const;

 private:
  enum class Phase { kWaiting, kProbed, kReached, kStarting };
  struct Absent {
    Phase phase = Phase::kWaiting;
    Instant due;
    uint32_t probes = 0;    // in a row, without a start
    uint32_t failures = 0;  // of logins and starts, since the host was last unreachable
    uint64_t last_pid = 0;  // of the last worker that has left in order
    std::optional<Instant> left_at;
  };

  static void Fail(Instant now, Absent& host);

  std::map<std::string, Absent> absent_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_SUPERVISOR_RESTARTS_H_
