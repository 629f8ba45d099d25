// A host's part of `fanmill prune --caches`. It evicts as a worker with a full disk does, so it
// spares the pins of all processes that share the cache. R277
#ifndef FANMILL_WORKER_PRUNE_CACHE_H_
#define FANMILL_WORKER_PRUNE_CACHE_H_

#include <string>

#include "lib/core/wire.h"
#include "proto/health.pb.h"

namespace fanmill {

// Blocks until the files are gone. It does not create a missing cache.
pb::PrunedCache PruneCache(const std::string& cache);

// Does the same without a cluster, and prints the message in hexadecimal. Returns the exit code.
int PruneCacheAndPrint(const std::string& cache);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PRUNE_CACHE_H_
