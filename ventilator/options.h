// DispatcherOptions: who this ventilator is, and every constant of its rules with its default.
#ifndef FANMILL_VENTILATOR_OPTIONS_H_
#define FANMILL_VENTILATOR_OPTIONS_H_

#include <cstdint>
#include <functional>
#include <string>

#include "lib/core/instant.h"
#include "lib/core/limits.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

struct DispatcherOptions {
  uint64_t epoch = 1;
  uint64_t directory = 0;
  uint64_t seed = 0;
  // Draws a lane's token, which may be its password. Others must not be able to guess it from the
  // tokens that they know, as they could with numbers from the seed. Empty: from the seed.
  std::function<uint64_t()> draw_token;
  // Changes the spec of each batch that it recovers. REQUIRES: `workers_are_new`.
  std::function<void(v1::Spec&)> amend_spec;
  // Returns the value of a secret, in the submitter's own process. No file then keeps it. R237
  std::function<std::string(const std::string& name)> read_secret;
  std::function<v1::SlowCommits(Instant)> read_commits;  // as in MemberOptions
  std::string version, host, name;
  uint64_t pid = 0;
  v1::Durability durability = v1::DURABILITY_UNKNOWN;  // of the journal
  std::string folder;                                  // that holds the journal, for messages
  std::string controller;                              // numeric endpoint of its control ROUTER
  v1::Endpoints endpoints;                             // what others are told: lease, acks, intake
  uint32_t lanes_max = 4000;

  Duration hello_every = Millis(500);
  Duration lease = Seconds(5);
  int64_t patience_parts = 4;  // a silent worker keeps a task for this part of its run time,
  Duration patience_max = Seconds(600);  // up to this long. R150
  bool workers_are_new = false;        // none from before this start comes back: nothing rests. R56
  bool has_door = false;               // Workers may have to follow its name to this machine. R56
  bool values_may_change = false;      // when a task is added again after a crash. R113
  bool keeps_rows = false;             // and reads them at a restart, also of ended batches. R95
  Duration probe_soon = Millis(1);     // from the first probe to the second, and ever longer
  Duration probe_every = Millis(200);  // at most
  Duration ping_busy = Millis(100);
  Duration ping_quiet = Seconds(1);      // where nothing changes; half as often without work
  Duration ping_quiet_max = Seconds(5);  // likewise, however many workers there are
  Duration resend_after = Seconds(1);
  Duration unreachable_after = Millis(300);
  Duration suspect_after = Millis(500);  // an ask unanswered for this long counts for R52
  Duration pause_min = Seconds(1);       // R55
  Duration facts_every = Millis(500);
  Duration facts_soon = Millis(20);    // first repetition while the sink owes a finalise
  Duration sink_silence = Seconds(2);  // a sink silent for this long cannot be late with acks
  Duration values_every = Seconds(2);  // R135
  Duration recall_every = Millis(10);
  Duration leave_after = Seconds(1);  // leaving unanswered

  uint64_t intake_bytes_max = uint64_t{128} << 20;       // payloads held in memory, all batches
  uint64_t intake_batch_bytes_min = 128 << 10;           // of one batch, whatever the others hold
  uint64_t intake_client_bytes_max = uint64_t{4} << 20;  // unanswered, of one client
  uint64_t checkpoint_bytes = uint64_t{64} << 20;        // R135
  uint64_t spent_bytes = 1 << 20;  // So many bytes of values go before values_every. R203
  size_t spec_bytes_max = kSpecBytesMax;
  uint32_t intake_waiters_max = 1024;
  uint32_t batches_live_max = kBatchesMax;
  uint32_t batches_of_owner_max = kBatchesPerOwnerMax;
  uint64_t heartbeat_bytes_max = kControlFrameBytesMax / 2;  // for its batches. R172
  uint32_t closed_kept_max = 256;  // ended batches that are still reported
};

}  // namespace fanmill

#endif  // FANMILL_VENTILATOR_OPTIONS_H_
