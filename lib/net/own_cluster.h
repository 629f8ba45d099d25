// Which cluster is meant when the user names none.
#ifndef FANMILL_LIB_NET_OWN_CLUSTER_H_
#define FANMILL_LIB_NET_OWN_CLUSTER_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/instant.h"

namespace fanmill {

inline constexpr uint16_t kControlPort = 21000;
inline constexpr char kUsualController[] = "127.0.0.1:21000";

// `fanmill up` writes these files into the state directory. A controller without --key writes the
// first two itself.
inline constexpr char kAddressFile[] = "address";
inline constexpr char kClusterKeyFile[] = "cluster.key";
inline constexpr char kDoorFile[] = "door";  // NAME:PORT
// `fanmill join` writes this one.
inline constexpr char kTicketFile[] = "ticket";

// Returns the state directory of `fanmill up` if the user names none. Unlike DefaultState it does
// not need HOME. Empty: this user has no home.
std::string UsualState();
// Returns the one in which other commands look for the cluster: FANMILL_STATE, or else the first of
// that and the directories of the systemd units in which a cluster is recorded.
std::string OwnState();

// Returns the door of the cluster in this state directory, or "" if it has none.
std::string DoorIn(const std::string& state);

// The address and the key file in a state directory. Each is empty if it is missing.
struct OwnRecord {
  std::string address;
  std::string key_file;
};
// Refuses a restored copy, and a record that other users could have written.
absl::StatusOr<OwnRecord> ReadOwnRecord(const std::string& state);

struct ClusterSearch {
  bool insecure_network = false;  // accepts any cluster without a key
  // How long to wait for a controller of this user that is still starting. With 0, an address
  // without a listener is no error.
  Duration patience{0};
  std::function<bool()> interrupted = nullptr;
};

// Fills in what is empty, for a client: the address and the key of the user's own cluster, or of
// the joined one, or else the usual address. A ticket brings its own address. The key stays empty
// only if the user has none for that cluster, and a controller on this machine must then be the
// user's own. R306
absl::Status FindCluster(std::string& controller, std::string& key_file,
                         const ClusterSearch& search = {});

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_OWN_CLUSTER_H_
