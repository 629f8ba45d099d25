// Rclone: the rclone of one worker or client, with its variables. It starts the program at the
// first use, after a crash, after a refused key, and after a change of the file of --remote-env.
// Thread-safe.
#ifndef FANMILL_LIB_REMOTE_RCLONE_H_
#define FANMILL_LIB_REMOTE_RCLONE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "lib/os/stamp.h"
#include "lib/os/variable_values.h"
#include "lib/remote/aws_profile.h"
#include "lib/remote/rclone_process.h"

namespace fanmill {

// These return "" if this machine has none.
std::string FindRclone();
std::string FindCertificates();
// The names of those two files in Remotes.tools.
inline constexpr char kRcloneTool[] = "rclone";
inline constexpr char kCertificatesTool[] = "certificates";

// Returns how long an outage of a store may last: $FANMILL_REMOTE_PATIENCE, or 10 minutes.
Duration RemotePatience();

class Rclone {
 public:
  struct Options {
    std::function<std::string()> variables_file;  // It may return "".
    bool file_wins = true;                        // over the variables of this process
    Duration first_patience = RemotePatience();   // with a store that has never answered
    std::function<void(const std::string&)> on_notice = [](const std::string&) {};
  };
  // One start of the program. A request that has begun ends with it, also after a newer start.
  struct Session {
    // These two prefer the variables, then `otherwise`, and then the AWS profile. A request without
    // a key has no profile.
    std::string Endpoint(const std::string& otherwise, bool has_key = true) const;
    std::string Region(const std::string& otherwise) const;
    std::string WithoutSecrets(std::string text) const;

    VariableValues variables;
    std::shared_ptr<RcloneProcess> process;
    uint64_t number = 0;
    AwsProfile profile = {};
    Instant started{};
  };

  // The requests so far have shown these facts about a store.
  struct Contact {
    bool has_answered = false;
    bool has_written = false;
    std::string reported = {};  // the cause of its outage
    Instant failing_since = kNever;
    Instant last_failure{};
    Instant clock_start{};  // Its clock showed 1970 at this instant, or earlier.
  };

  explicit Rclone(Options options) : options_(std::move(options)) {}

  // FileFault::kStore: the program or the file is unusable.
  absl::StatusOr<std::shared_ptr<const Session>> Connect(const TransferWatch& watch);
  // rclone reads a profile's keys only once, so the next request gets a new session, unless this
  // one is young. Returns true if it will.
  bool OnRefusedKey(const Session& session);
  // Uses the file at `path` as the tool with this name, from the next request on.
  void UseTool(const std::string& name, const std::string& path);

  // All requests to a store share its outage, so a later one does not wait the whole time again.
  void OnAnswer(const std::string& url, bool has_written, int64_t newest_time_s);
  Contact ContactWith(const std::string& url);
  bool HasOutage();
  // Returns the cause of a reported outage, or "".
  std::string LastingOutage();
  // Returns false if the outage has lasted too long.
  bool OnOutage(const std::string& url, const std::string& why);

 private:
  absl::Status ReadVariables(const std::string& path, Session& session) const;

  const Options options_;
  std::mutex mutex_;
  std::map<std::string, std::string> tools_;
  std::shared_ptr<const Session> session_;
  uint64_t sessions_ = 0;
  Stamp file_stamp_;
  std::map<std::string, Contact> contacts_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_RCLONE_H_
