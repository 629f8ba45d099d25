// Forwarder: the Guide's pub-sub proxy. Subscriptions pass from its XPUB to the controller, and
// signals pass back. A signal without room is dropped, because it is only a hint (R13).
#ifndef FANMILL_RELAY_DEVICES_FORWARDER_H_
#define FANMILL_RELAY_DEVICES_FORWARDER_H_

#include <memory>
#include <set>
#include <string>

#include "relay/devices/end.h"
#include "relay/upstream.h"

namespace fanmill::relay {

class Forwarder {
 public:
  Forwarder(Site& site, Entrance entrance);

  // Connects again if the target has moved or restarted.
  void LeadTo(const Target& target);

 private:
  void PassSubscriptions();
  void PassSignals();

  Site& site_;
  End front_;
  Target target_;
  std::unique_ptr<End> back_;
  std::set<std::string> topics_;  // for the next back end
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_DEVICES_FORWARDER_H_
