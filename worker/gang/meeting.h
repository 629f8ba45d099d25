// Meeting: the connections of one process to the parts of its gang. It decides whether all parts
// reach each other, and names two hosts if they do not. It checks only one port of each host.
#ifndef FANMILL_WORKER_GANG_MEETING_H_
#define FANMILL_WORKER_GANG_MEETING_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "lib/net/mesh.h"
#include "proto/fanmill.pb.h"
#include "worker/gang/part_message.h"

namespace fanmill {

inline constexpr Duration kReachPatience = Seconds(45);

class Meeting {
 public:
  struct Arrival {
    uint64_t connection;
    PartMessage message;
  };

  // The process runs on the host of the part `own`. REQUIRES: IsPlaceOf(place, own).
  static absl::StatusOr<Meeting> Open(const v1::GangPlace& place, uint32_t own,
                                      Duration patience = kReachPatience);

  // Returns when each part has reached each other one. Fails after at most 11/9 of the patience.
  absl::Status Attend();
  // Connects to this one part, for a process that does not attend.
  absl::Status Reach(uint32_t part);
  // Returns true if the part's host replies that its port is closed.
  bool HasLeft(uint32_t part) const;

  void Send(uint32_t part, const PartMessage& message);
  // REQUIRES: Attend has succeeded. The destructor waits a few seconds for these messages to leave.
  void SendToOthers(const PartMessage& message);
  void Reply(uint64_t connection, const PartMessage& message);
  // Returns the next valid message, or nullopt as Mesh::Receive does.
  std::optional<Arrival> Receive(Instant deadline, int other_fd = -1);

 private:
  Meeting(v1::GangPlace place, uint32_t own, Duration patience, Mesh mesh);
  absl::Status Listen();
  absl::Status CannotListen(const Address& address, int error) const;
  // Returns a part that has sent no message of this kind by the deadline, or nullopt.
  std::optional<uint32_t> AwaitAll(PartMessage::Kind kind, Instant deadline);
  std::optional<Arrival> ReceiveNew(Instant deadline, int other_fd);
  uint32_t count() const { return static_cast<uint32_t>(place_.addresses_size()); }
  Address AddressOf(uint32_t part) const;
  std::string NameOf(uint32_t part) const;
  std::string NoWayText(uint32_t from, uint32_t to) const;

  v1::GangPlace place_;
  uint32_t own_;
  Duration patience_;
  Instant began_;
  Mesh mesh_;
  std::deque<Arrival> early_;  // They have arrived before their turn.
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_GANG_MEETING_H_
