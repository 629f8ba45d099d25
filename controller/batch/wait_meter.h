// WaitMeter: measures silences and slow commits from the heartbeats, and adds them to the running
// batches. It decides nothing. A punctual heartbeat without slow commits touches no batch. R273
#ifndef FANMILL_CONTROLLER_BATCH_WAIT_METER_H_
#define FANMILL_CONTROLLER_BATCH_WAIT_METER_H_

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "controller/batch/batch_life.h"
#include "controller/membership.h"

namespace fanmill::control {

class WaitMeter {
 public:
  WaitMeter(Membership& members, std::map<uint32_t, Batch>& batches, Duration heartbeat_every,
            std::string own_host)
      : members_(members),
        batches_(batches),
        heartbeat_every_(heartbeat_every),
        own_host_(std::move(own_host)) {}

  // Begins to measure, after the recovery. Returns true if the downtime is long enough to count.
  bool Begin(Instant now, Instant down_since);
  // Call it before each step. While no member is heard, the controller counts as the silent part.
  void Advance(Instant now);
  // Ends the member's silence. `next`: the time until its next heartbeat.
  void OnHeard(Instant now, Member& member, Duration next);
  void OnServerHeartbeat(Instant now, const Member& server, const pb::Heartbeat& heartbeat);

  // These two include a silence that still goes on, and nothing after `end`.
  void AddServers(Instant now, const Batch& batch, Instant end, pb::BatchReport& report) const;
  uint64_t SilentUs(Instant now, const Batch& batch, Instant end, uint64_t worker) const;

 private:
  // It outlasts a restart of the server.
  struct Server {
    Instant expected = kNever;  // as in Member
    std::optional<uint64_t> epoch;
    Instant reported;  // the arrival of `commits`
    pb::SlowCommits commits;
  };

  std::optional<Span> OwnSilence(Instant now) const;
  std::optional<Span> SilenceSince(Instant now, Instant expected) const;
  std::optional<Span> SilenceOf(Instant now, const Member& worker) const;
  void Charge(pb::Role role, SpanSum ServerSums::*sum, const Span& span);

  Membership& members_;
  std::map<uint32_t, Batch>& batches_;
  const Duration heartbeat_every_;
  const std::string own_host_;
  std::array<Server, kServerRoles.size()> servers_;
  Instant heard_ = kNever;  // from any member
  Instant deaf_until_;      // `deaf_` covers the time up to here
  Duration deaf_{0};        // in sum, the controller has heard no member for so long
  Duration congested_{0};   // in sum, the ventilator has seen a full link for so long. R254
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_WAIT_METER_H_
