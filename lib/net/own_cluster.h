// Which cluster is meant when the user names none.
#ifndef FANMILL_LIB_NET_OWN_CLUSTER_H_
#define FANMILL_LIB_NET_OWN_CLUSTER_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"

namespace fanmill {

inline constexpr uint16_t kControlPort = 21000;
inline constexpr char kUsualController[] = "127.0.0.1:21000";

// `fanmill up` and the systemd units write these files into the state directory.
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

// Fills in what is empty: the address and the key of the user's own cluster, which `fanmill up`
// started, or of the joined one, or else the usual address. A ticket brings its own address. A
// cluster that has a key is never used without it. If the user names neither address nor key,
// refuses a controller that belongs to another user.
absl::Status FindCluster(std::string& controller, std::string& key_file);

// Not ok if the address is one that only this machine can reach, and another user listens there.
absl::Status CheckControllersOwner(const std::string& controller);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_OWN_CLUSTER_H_
