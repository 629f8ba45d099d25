// The options of a session, and the context that all its parts share.
#ifndef FANMILL_WORKER_SESSION_CONTEXT_H_
#define FANMILL_WORKER_SESSION_CONTEXT_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "lib/core/member.h"
#include "lib/core/resources.h"
#include "worker/departure.h"

namespace fanmill {

struct SessionOptions {
  pb::Offer ToOffer() const {
    pb::Offer offer = resources.ToOffer();
    offer.set_landlock(landlock);
    offer.set_why_unconfined(why_unconfined);
    return offer;
  }

  uint64_t incarnation = 0;  // random, not 0
  uint64_t directory = 0;
  uint64_t seed = 0;
  std::string version, host, name, user;
  uint64_t pid = 0;
  std::string controller;  // numeric endpoint of its control ROUTER
  uint32_t slots = 1;
  std::vector<std::string> handlers;
  std::vector<std::string> environment;  // its own variables. R200
  std::vector<std::string> store_keys;   // the variables of --remote-env that no task gets
  std::string address;                   // as in LeaseHello. R283
  pb::FilePort file_port;                // R212
  Resources resources;                   // R164
  Instant stopped_at = kNever;           // The worker's tasks are killed at this time. R168
  bool is_job = false;                   // The worker runs in a job of a scheduler. R218
  uint32_t landlock = 0;                 // This field and the next are as in Offer. R301
  std::string why_unconfined;
  std::string homes;                 // as in Confinement. R302
  std::string confined_path;         // the open folders of its PATH
  uint64_t spool_bytes = 128 << 20;  // above it no room is granted, and no chunk is begun
  uint32_t chunks_max = 4096;        // held at a time; what comes above is refused

  Duration hello_every = Millis(500);
  Duration lease = Seconds(5);
  Duration pause_after = Seconds(1);    // a tick that late was a pause
  Duration ask_every = Millis(500);     // for a spec; then ever more rarely
  Duration flush_every = Millis(25);    // results of a chunk that goes on wait at most so long
  Duration finished_every = Millis(1);  // likewise Finished words that are worth one
  Duration bite = Millis(10);  // work that a slot is handed at a time, or a few short tasks
  Duration start_gap{0};       // least time between the starts of two tasks
  Duration leave_after = Seconds(1);
  Duration signal_patience = Millis(500);
  worker::DepartureOptions departure;
};

struct SessionContext {
  void Count(const char* what) const { ++counters[what]; }

  const SessionOptions& options;
  Member& member;
  std::map<std::string, uint64_t>& counters;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_SESSION_CONTEXT_H_
