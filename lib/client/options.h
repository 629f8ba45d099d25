// What a program needs to say to talk to a Fanmill cluster.
#ifndef FANMILL_LIB_CLIENT_OPTIONS_H_
#define FANMILL_LIB_CLIENT_OPTIONS_H_

#include <functional>
#include <memory>
#include <string>

#include "lib/core/instant.h"

namespace fanmill {
class ClientSockets;
class Hub;
}  // namespace fanmill

namespace fanmill::client {

class KnownBatches;

struct Options {
  // HOST[:PORT], [::1]:PORT or ipc:///PATH. Empty: the user's own cluster, with its key.
  std::string controller;
  std::string key_file;            // empty: no encryption
  bool insecure_network = false;   // without a key: not this machine alone
  Duration patience = Seconds(5);  // how long an unanswered request is repeated
  // Asked while waiting; once it says true, calls return kCancelled. None: waits are not cut short.
  std::function<bool()> interrupted;
  // Nobody else reads results, nor does this client a second time: what was read may go.
  bool only_reader = false;
  // The cluster ends with this process, so errors do not advise other commands.
  bool is_temporary = false;
  // For a cluster inside this process: where its parts are. `controller` says nothing then.
  Hub* inside = nullptr;
  // Connections that serve the same batches share this. Null: the connection creates its own.
  std::shared_ptr<KnownBatches> known;
  // Connections with the same key may share this, to save threads and memory. Null: as above.
  std::shared_ptr<ClientSockets> sockets;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_OPTIONS_H_
