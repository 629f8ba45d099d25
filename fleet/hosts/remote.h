// RemoteCalls: runs shell scripts on other machines over ssh, several at a time.
#ifndef FANMILL_FLEET_HOSTS_REMOTE_H_
#define FANMILL_FLEET_HOSTS_REMOTE_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/instant.h"
#include "lib/os/file.h"
#include "lib/os/subprocess.h"

namespace fanmill::fleet {

struct SshOptions {
  // A shell splits it into words: "ssh -F my_config". Any other program than ssh gets no options,
  // only the host and the command for it.
  std::string command = "ssh";
  // The number of logins at a time. sshd refuses some from 10 on (MaxStartups in sshd_config(5)).
  uint32_t fanout = 8;
  // The command runs here, because it may contain relative paths. Empty: the current directory.
  std::string directory = {};
  // The directory of the cluster. It keeps the logs of stopped hosts, and the record of tunnels.
  std::string state = {};
};

// Returns whether ssh is a word of the command, as in "sshpass -e /usr/bin/ssh -F my_config".
bool CallsSsh(const SshOptions& options);

// Returns the command line that runs the command of `options` with these words. `askpass` is the
// program that receives the questions of ssh.
std::vector<std::string> SshCommand(const SshOptions& options, const std::string& askpass,
                                    const std::vector<std::string>& words);

// Returns the options of ssh for a login without a user, and for these settings ("NAME=VALUE").
std::vector<std::string> SshFlags(const std::vector<std::string>& settings);

// Refuses a command that this machine does not have.
absl::Status CheckSsh(const SshOptions& options);

// Returns the name or address to which ssh connects for this host, without a login. It is empty if
// ssh goes through another machine or program, or if the command is not ssh.
std::string DirectTarget(const SshOptions& options, const std::string& host);

inline constexpr Duration kLoginPatience = Seconds(25);

struct RemoteCall {
  std::string host;
  std::string script;        // for a POSIX shell
  std::string input = {};    // what the script can read from its stdin
  std::string archive = {};  // a file whose content follows there; empty: none
  // It counts from the start of ssh, and again from each line "@fanmill-progress" of the script.
  Duration patience = kLoginPatience;
  std::string destination = {};  // for ssh; empty: `host`
  std::string jump = {};         // the jump host; empty: as ssh is configured
};

struct RemoteAnswer {
  std::string host;
  std::vector<std::string> lines = {};  // that the script wrote behind "@fanmill "
  std::string error = {};               // why there are none: a sentence for the user
  bool is_reached = true;               // false: the login failed, and nothing ran there
  std::string text = {};                // all that the script wrote after the line "@fanmill text"
  bool is_refused = false;              // the login failed because of a key or a password
};

class RemoteCalls {
 public:
  explicit RemoteCalls(SshOptions options);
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
    size_t settings = 0;  // the size of `settings_` at its start
    Instant deadline = kNever;
    size_t progress = std::string::npos;  // the place of the last such line in the output
    bool is_late = false;                 // ssh was killed at the deadline
    std::optional<Subprocess> ssh = {};
  };
  absl::Status Start(Attempt& attempt);
  std::vector<std::string> LocalCommand(const RemoteCall& call) const;
  void KillLateCalls();
  std::optional<RemoteAnswer> Finish(Attempt attempt);

  SshOptions options_;
  std::vector<std::string> settings_;  // for ssh, except those that it has refused
  FileDescriptor askpass_;
  std::deque<Attempt> waiting_;
  std::vector<Attempt> running_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_HOSTS_REMOTE_H_
