// Keeps a process away from its limit of open files. At that limit, libzmq aborts or spins, and a
// journal cannot write. R280
#ifndef FANMILL_LIB_NET_FILE_ROOM_H_
#define FANMILL_LIB_NET_FILE_ROOM_H_

#include <sys/socket.h>

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"

namespace fanmill {

inline constexpr uint64_t kFileLimitMin = 64;  // for every program
inline constexpr uint64_t kClientFileLimitMin = 128;
inline constexpr int kFilesOfContext = 12;  // with a dialer and the first socket
inline constexpr int kFilesOfSocket = 4;

// libzmq takes these bytes for an unfinished greeting, so it connects again.
inline constexpr std::string_view kFullMark = "\377full";
inline constexpr char kFullCure[] =
    "end some clients, or restart it with a higher ulimit -Hn, or LimitNOFILE= in its systemd unit";

// Raises a lower soft limit. Returns an error with the cure if the hard limit is lower too.
absl::Status RequireFileLimit(uint64_t needed);

// Returns an error with the cure unless so many descriptors are free outside the reserve. Another
// thread may take them afterwards.
absl::Status CheckFreeFiles(int count);

// From now on, connections and sockets leave the highest descriptors to this process's own files.
void ReserveFiles();

// Works like accept4(2). Without room, it logs the cure, refuses the peer, and fails with EAGAIN.
int AcceptIfRoom(int listener, sockaddr* peer, socklen_t* size, int flags);

void SendFullMark(int connection);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_FILE_ROOM_H_
