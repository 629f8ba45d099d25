// Explains why a port of the cluster does not work from this machine.
#ifndef FANMILL_MONITOR_DOCTOR_PORTS_H_
#define FANMILL_MONITOR_DOCTOR_PORTS_H_

#include <optional>
#include <string>

#include "lib/net/address.h"
#include "lib/net/knock.h"
#include "monitor/doctor/findings.h"

namespace fanmill::cli {

// The process that should listen on a port.
struct PortOwner {
  std::string name;     // "the sink"
  std::string restart;  // what to do if it does not run
};

// Returns nullopt if ZeroMQ answered the knock.
std::optional<Problem> PortProblem(const Knock& knock, const Address& address,
                                   const PortOwner& owner);

// Returns "10.0.0.1:21002" for an endpoint, or the text itself if it is none.
std::string EndpointText(const std::string& endpoint);
// Returns the advice for a port that `from` cannot reach.
std::string FirewallFix(const std::string& endpoint, const std::string& from);
// The same for a lane, whose port is another one for each worker.
std::string LaneFirewallFix(const std::string& endpoint, const std::string& from);
// Returns the advice for a network that loses large packets between `host` and `endpoint`.
std::string MtuFix(const std::string& endpoint, const std::string& host);

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DOCTOR_PORTS_H_
