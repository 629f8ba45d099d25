#include "worker/find_controller.h"

#include <poll.h>
#include <spdlog/spdlog.h>

#include "lib/net/own_cluster.h"
#include "lib/net/trace.h"
#include "lib/os/clock.h"

namespace fanmill {

absl::StatusOr<Address> FindController(const CommonFlags& flags, int signals_fd) {
  constexpr Duration kNamePatience = Seconds(120);
  constexpr int kRetryMs = 1000;
  const bool has_door = flags.key.has_value() && !flags.key->door().empty();
  const Instant deadline = Now() + kNamePatience;
  for (bool is_first = true;; is_first = false) {
    absl::StatusOr<Address> address = ParseAddress(flags.controller, kControlPort);
    if (!has_door || !absl::IsUnavailable(address.status()) || Now() >= deadline) return address;
    if (is_first)
      spdlog::warn("event=retrying text={}", Quoted(std::string(address.status().message())));
    pollfd stop{signals_fd, POLLIN, 0};
    if (poll(&stop, 1, kRetryMs) > 0) return address;
  }
}

}  // namespace fanmill
