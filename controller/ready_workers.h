// ReadyWorkers: the offers of the workers that take tasks, and how many of them suit a batch. R90
#ifndef FANMILL_CONTROLLER_READY_WORKERS_H_
#define FANMILL_CONTROLLER_READY_WORKERS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "lib/core/limits.h"
#include "lib/core/suits.h"
#include "proto/fanmill.pb.h"

namespace fanmill::control {

class ReadyWorkers {
 public:
  struct Suiting {
    uint32_t workers = 0;
    uint64_t places = 0;       // They can run so many tasks of the batch at once.
    std::string mismatch;      // It explains why none suits. It is empty if no worker is ready.
    bool has_handler = false;  // Some worker has it, whether it suits or not.
  };

  // `hello` is null if the controller does not know the worker yet.
  void Add(const v1::ReadyWorker& ready, const v1::Hello* hello);
  void Remove(uint64_t incarnation);
  void KeepOnly(const std::set<uint64_t>& incarnations);

  bool empty() const { return workers_.empty(); }
  // The result is valid until the next call of any method.
  const Suiting& For(const Needs& needs) const;

 private:
  static constexpr size_t kCachedMax = size_t{2} * kBatchesMax;

  struct Worker {
    Offer offer;
    std::string name;
    bool has_hello = false;
  };

  std::string HandlersText() const;

  std::map<uint64_t, Worker> workers_;  // by incarnation
  mutable std::map<Needs, Suiting> cache_;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_READY_WORKERS_H_
