// Transit: what a dealer knows about the messages on their way. R249
#ifndef FANMILL_LIB_NET_TRANSIT_H_
#define FANMILL_LIB_NET_TRANSIT_H_

#include "lib/core/instant.h"

namespace fanmill {

struct Transit {
  bool has_unsent = false;       // These bytes leave only during calls of Receive.
  bool has_unconfirmed = false;  // The flow still takes care of a message.
  // A new socket would not help. Either its handshake may still finish, or the connection is open
  // and a flow has used it lately, so that a full link may explain its silence.
  bool is_in_use = false;
  bool is_under_way = false;  // It is in use, and in the middle of a message.
  Instant moved{};            // when bytes of a flow have last arrived at either end
  // All messages that were sent before this time have arrived or are lost. It is kNever on the
  // control channel and in a hub, where a message never waits long.
  Instant settled{};
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_TRANSIT_H_
