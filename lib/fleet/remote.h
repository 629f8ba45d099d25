// RemoteCalls: runs shell scripts on other machines over ssh, several at a time.
//
// It needs no threads and no pipes: each ssh reads from a file without a name, which may hold a
// key, and writes into two others.
#ifndef FANMILL_LIB_FLEET_REMOTE_H_
#define FANMILL_LIB_FLEET_REMOTE_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/instant.h"
#include "lib/os/file.h"

namespace fanmill::fleet {

struct SshOptions {
  // A shell splits it into words: "ssh -F my_config". Any other program than ssh gets no options,
  // only the host and the command for it.
  std::string command = "ssh";
  // The number of logins at a time. sshd refuses some from 10 on (MaxStartups in sshd_config(5)).
  uint32_t fanout = 8;
};

// Refuses a command that this machine does not have.
absl::Status CheckSsh(const SshOptions& options);

inline constexpr Duration kLoginPatience = Seconds(25);

struct RemoteCall {
  std::string host;
  std::string script;        // for a POSIX shell
  std::string input = {};    // what the script can read from its stdin
  std::string archive = {};  // a file whose content follows there; empty: none
  Duration patience =
      kLoginPatience;  // from the start of ssh; the wait for its turn does not count
};

struct RemoteAnswer {
  std::string host;
  std::vector<std::string> lines = {};  // that the script wrote behind "@fanmill "
  std::string error = {};               // why there are none: a sentence for the user
  bool is_reached = true;               // false: the login failed, and nothing ran there
};

class RemoteCalls {
 public:
  explicit RemoteCalls(SshOptions options) : options_(std::move(options)) {}
  RemoteCalls(const RemoteCalls&) = delete;
  RemoteCalls& operator=(const RemoteCalls&) = delete;
  // Ends the calls that are under way.
  ~RemoteCalls();

  void Add(RemoteCall call) { waiting_.push_back({std::move(call)}); }
  bool Done() const { return waiting_.empty() && running_.empty(); }
  // Returns the next answer, or nothing after `timeout`. A signal ends the wait early.
  std::optional<RemoteAnswer> Next(Duration timeout);

 private:
  struct Attempt {
    RemoteCall call;
    bool is_last = false;
    pid_t pid = 0;
    Instant deadline = kNever;
    bool is_late = false;                     // ssh was killed at the deadline
    FileDescriptor ended = FileDescriptor();  // readable once ssh has ended
    FileDescriptor output = FileDescriptor();
    FileDescriptor errors = FileDescriptor();
  };
  absl::Status Start(Attempt& attempt) const;
  void KillLateCalls();
  std::optional<RemoteAnswer> Finish(Attempt attempt);

  SshOptions options_;
  std::deque<Attempt> waiting_;
  std::vector<Attempt> running_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_LIB_FLEET_REMOTE_H_
