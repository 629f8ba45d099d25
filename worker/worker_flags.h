// The command line of fanmill-worker, and the options that it gives to the session and the
// executor.
#ifndef FANMILL_WORKER_WORKER_FLAGS_H_
#define FANMILL_WORKER_WORKER_FLAGS_H_

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <string>

#include "lib/daemon/flags.h"
#include "lib/net/address.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "worker/confinement_flags.h"
#include "worker/departure.h"
#include "worker/exec/executor.h"
#include "worker/handler_flags.h"
#include "worker/offer_flags.h"
#include "worker/process/slurm_step.h"
#include "worker/session_context.h"

namespace fanmill {

struct WorkerFlags {
  CommonFlags common;
  uint32_t slots = 1;
  uint64_t pid = static_cast<uint64_t>(getpid());  // of the guardian: it is who hears signals
  std::string name;
  HandlerFlags handlers;
  ExecutorOptions executor;  // what `handlers` say
  OfferFlags offer;
  ConfinementFlags confinement;
  Resources resources;  // from `offer`
  // Large outputs wait in the spill folder, which counts towards a job's disk limit.
  uint64_t spool_bytes = std::min(SessionOptions().spool_bytes, JobDiskBytes(OwnEnvironment()) / 4);
  std::string spill_dir = TemporaryDirectory();
  std::string cache = DefaultCache();
  uint64_t cache_bytes = 0;
  bool only_prunes = false;
  std::string remote_env;
  std::string serve = "yes";
  std::string serve_ports = "any";
  worker::DepartureOptions departure;
  Duration time_limit = Duration::max();
  Instant started = Now();
};

void AddWorkerFlags(CommandSpec& app, WorkerFlags& flags);
SessionOptions SessionOptionsOf(const WorkerFlags& flags, const Address& controller);
ExecutorOptions ExecutorOptionsOf(const WorkerFlags& flags);

}  // namespace fanmill

#endif  // FANMILL_WORKER_WORKER_FLAGS_H_
