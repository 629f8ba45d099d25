// WorkerWishes: which single workers shall leave, and whether they finish their running tasks. R131
//
//   none --Ask--> written --durable: Apply--> in force --the worker has left: End--> none
//
// A wish belongs to one start of a worker. The book and the cluster state name the worker by its
// number, which another worker may get after this one has left (R15).
#ifndef FANMILL_CONTROLLER_SHUTDOWN_WORKER_WISHES_H_
#define FANMILL_CONTROLLER_SHUTDOWN_WORKER_WISHES_H_

#include <cstdint>
#include <map>
#include <vector>

#include "controller/membership.h"
#include "proto/fanmill.pb.h"

namespace fanmill::control {

class WorkerWishes {
 public:
  // The newest wish that is written for the worker, perhaps not durable yet. RUN: none.
  pb::Wish Asked(uint64_t incarnation) const;
  // The one in force.
  pb::Wish Of(uint64_t incarnation) const;
  void Ask(uint64_t incarnation, const pb::WorkerWish& wish);
  // The wish is durable. Returns the worker's incarnation, or 0 if the worker has left or a newer
  // wish for it is written.
  uint64_t Apply(const pb::WorkerWish& wish);
  // Returns whether there was a wish for the worker.
  bool End(uint64_t incarnation) { return wishes_.erase(incarnation) != 0; }

  bool empty() const { return wishes_.empty(); }
  // Those in force, as the cluster state lists them. A silent worker stays listed unless its number
  // belongs to another worker by now.
  std::vector<pb::WorkerWish> InForce(const Membership& members) const;

 private:
  struct Entry {
    pb::WorkerWish asked;
    pb::WorkerWish in_force;
  };
  std::map<uint64_t, Entry> wishes_;  // by incarnation
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_SHUTDOWN_WORKER_WISHES_H_
