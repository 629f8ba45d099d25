// Checkup: collects the health reports of the members while a doctor asks for them (R136). It does
// not read them, and keeps nothing when no doctor asks.
#ifndef FANMILL_CONTROLLER_STATUS_CHECKUP_H_
#define FANMILL_CONTROLLER_STATUS_CHECKUP_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "controller/membership.h"

namespace fanmill::control {

class Checkup {
 public:
  static constexpr Duration kEndsAfter = Seconds(2);   // without a doctor's request
  static constexpr size_t kReportsBytesMax = 2 << 20;  // so that all fit into one reply
  static constexpr size_t kDoctorsMax = 64;

  explicit Checkup(uint64_t epoch) : number_(epoch << 32) {}

  // Adds the reports to the reply to a doctor's STATUS. A new doctor begins a new checkup.
  void OnDoctor(Instant now, const pb::Command& command, const Membership& members,
                pb::CommandReply& reply);
  // Takes the report that the heartbeat may contain. Returns the checkup that the member still has
  // to answer, or 0.
  uint64_t OnHeartbeat(Instant now, const Member& member, const pb::Heartbeat& heartbeat);
  // Returns the newest doctor that has asked the workers to free their caches, or 0. R277
  uint64_t prune() const { return prune_; }
  // Adds the file ports of the next few other hosts, so that each host is tried by some. R212
  static void AddPeers(const Member& worker, const Membership& members, pb::HeartbeatReply& reply);
  // Returns true if the signal ASK is due.
  bool Tick(Instant now);
  Instant NextDeadline() const { return std::min(signal_at_, ends_); }

 private:
  struct Doctor {
    uint64_t id;
    uint64_t checkup;  // the one that it began; it gets the answers to this and to later ones
    Instant began;
  };
  struct Report {
    uint64_t checkup = 0;
    std::string health;  // empty: there was no room for it
    Instant arrived{};
  };

  uint64_t number_;
  uint64_t prune_ = 0;
  std::deque<Doctor> doctors_;  // the newest ones; empty: there is no checkup
  std::map<std::pair<pb::Role, uint64_t>, Report> reports_;
  size_t reports_bytes_ = 0;
  Instant signal_at_ = kNever;
  Instant ends_ = kNever;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_STATUS_CHECKUP_H_
