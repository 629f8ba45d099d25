// Backlog: the tasks that have to run, until they are sent. It limits the flights of each batch,
// which saves memory. On this machine, a task also waits for a free slot, so that the child of an
// ended task can still overtake it. A task that makes temporary files waits for their readers.
#ifndef FANMILL_PIPELINE_DRIVER_BACKLOG_H_
#define FANMILL_PIPELINE_DRIVER_BACKLOG_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "pipeline/driver/site.h"
#include "pipeline/graph/temporaries.h"

namespace fanmill::pipeline {

class Backlog {
 public:
  struct Entry {
    bool operator<(const Entry& other) const {
      return std::pair(rank, other.task) < std::pair(other.rank, task);
    }

    Duration rank;
    NodeId task;
    Digest key;
  };

  // The arguments outlive it.
  Backlog(const Graph& graph, const Temporaries& temporaries, Site& site)
      : graph_(graph),
        temporaries_(temporaries),
        site_(site),
        lines_(graph.pipeline().settings.size()) {}

  void Add(NodeId task, const Digest& key);
  // A task that is deeper among the temporary files frees some, so it outranks all others.
  Duration RankOf(NodeId task) const;
  void OnNewRanks();
  // The task's large input is being hashed. Lower ranks leave it a slot for a while.
  void OnHashing(NodeId task, Instant now);
  void OnHashed(NodeId task) { hashing_.erase(task); }
  // A flight may leave its slot idle, as in a retry delay or while its products are copied. If
  // slots have been idle at each call for a while, this lets further tasks have them.
  void LookAtSlots(Instant now);
  // Returns the highest rank that may be sent now. Without flights, hashes and deferred readers,
  // any task may be.
  std::optional<Entry> Take();
  void OnSent(const Flight& flight) { Count(flight, 1); }
  void OnLanded(const Flight& flight);

  // A reader waits for the next round, and so do its temporary files.
  void OnDeferred() { ++deferred_; }
  void OnNewRound();

  bool empty() const;
  bool has_flights() const { return flights_ > 0; }

 private:
  // The tasks with the same settings.
  struct Line {
    std::deque<Entry> waiting;  // a heap
    int64_t flights = 0;
    int64_t short_in_a_row = 0;
    int64_t ahead = 0;  // So many tasks in a row have made temporary files for blocked readers.
    int64_t own_temporary_cpus = 0;  // of flights that wait for places which other lines cannot use
  };

  bool MaySend(const Line& line) const;
  bool WaitsForReaders(const Line& line) const;
  void Count(const Flight& flight, int64_t change);

  const Graph& graph_;
  const Temporaries& temporaries_;
  Site& site_;
  std::set<NodeId> hashing_;
  Instant hashing_since_{};
  std::vector<Duration> reserved_;  // the ranks of those that keep a slot, the highest first
  std::vector<Line> lines_;
  Instant busy_at_ = kNever;
  int64_t idle_slots_ = 0;
  int64_t flights_ = 0;
  int64_t deferred_ = 0;
  int64_t cpus_ = 0;            // of the flights that can wait for nothing but slots
  int64_t temporary_cpus_ = 0;  // of the other flights that make or read temporary files
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_BACKLOG_H_
