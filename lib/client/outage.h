// Outage: tracks how long a server has not replied. It reports a silence once when it has lasted
// for a while, and once when it is over. Pure.
#ifndef FANMILL_LIB_CLIENT_OUTAGE_H_
#define FANMILL_LIB_CLIENT_OUTAGE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "lib/client/status.h"
#include "lib/core/instant.h"

namespace fanmill::client {

// The patience for a request that is repeated anyway. It is short, so that the caller can stop.
inline constexpr Duration kRetryPatience = Seconds(1);

class Outage {
 public:
  static constexpr Duration kReportAfter = Seconds(4);
  using Callback = std::function<void(const char* server, bool silent)>;

  // `server`: a literal such as "the controller".
  Outage(const char* server, Callback report) : server_(server), report_(std::move(report)) {}

  void OnAnswer();
  void OnSilence(Instant now);

 private:
  const char* server_;
  Callback report_;
  bool reported_ = false;
  std::optional<Instant> since_;
};

// Returns the sentence for the start or the end of an outage. `advises`: it names fanmill doctor.
std::string OutageText(const char* server, bool silent, bool advises = true);

// Returns the error for a server that is silent because the cluster was shut down. `last`: the
// last known status of the batch. `again`: the subcommand that resumes the work.
absl::Status ShutDownMeanwhile(uint32_t batch, const std::optional<BatchStatus>& last,
                               const char* again);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_OUTAGE_H_
