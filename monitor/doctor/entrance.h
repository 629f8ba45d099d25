// The first checks of the doctor: the address, the key and the controller's port.
#ifndef FANMILL_MONITOR_DOCTOR_ENTRANCE_H_
#define FANMILL_MONITOR_DOCTOR_ENTRANCE_H_

#include <optional>

#include "lib/net/address.h"
#include "lib/net/keys.h"
#include "lib/terminal/command.h"
#include "monitor/doctor/findings.h"

namespace fanmill::cli {

struct Entrance {
  Address controller;
  std::optional<KeyPair> key;
  std::string key_file;

  bool HasTicket() const { return key.has_value() && key->ticket.has_value(); }
};

// Returns nullopt if it finds a problem, because no further check can run then.
std::optional<Entrance> CheckEntrance(ClusterOptions options, Duration patience,
                                      Findings& findings);

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DOCTOR_ENTRANCE_H_
