// slow_link MBIT_TO_FAR MBIT_FROM_FAR ROUND_TRIP_MS [LOSS_PERCENT]: joins the new tun devices
// `near` and `far`. Each direction has a rate, a delay, a queue of 100 ms and random losses. The
// program returns when the devices exist, and goes on in the background.
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <random>
#include <string>
#include <string_view>
#include <utility>

namespace {

constexpr double kQueueSeconds = 0.1;
constexpr double kWaitSecondsMin = 0.0003;
constexpr double kWaitSecondsMax = 0.5;

double Now() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// Returns -1 on failure.
int OpenTun(std::string_view name) {
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI;
  name.copy(request.ifr_name, IFNAMSIZ - 1);
  const int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
  return fd >= 0 && ioctl(fd, TUNSETIFF, &request) == 0 ? fd : -1;
}

struct Direction {
  // Moves the packets that are due, and returns the seconds until the next one.
  double Move() {
    std::array<char, 2048> packet{};
    for (ssize_t size = 0; (size = read(from, packet.data(), packet.size())) > 0;) {
      const double now = Now();
      if (free_at > now + kQueueSeconds || is_lost(random)) continue;
      free_at = std::max(free_at, now) + static_cast<double>(size) * 8 / (mbit * 1e6);
      queue.emplace_back(free_at + delay, std::string(packet.data(), size));
    }
    for (; !queue.empty() && queue.front().first <= Now(); queue.pop_front()) {
      const std::string& bytes = queue.front().second;
      [[maybe_unused]] const ssize_t written = write(to, bytes.data(), bytes.size());
    }
    return queue.empty() ? kWaitSecondsMax : queue.front().first - Now();
  }

  int from;
  int to;
  double mbit;
  double delay;
  std::bernoulli_distribution is_lost;
  std::minstd_rand random{std::random_device()()};
  double free_at = 0;
  std::deque<std::pair<double, std::string>> queue = {};  // with the times of arrival
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4 && argc != 5) {
    std::fputs("usage: slow_link MBIT_TO_FAR MBIT_FROM_FAR ROUND_TRIP_MS [LOSS_PERCENT]\n", stderr);
    return 2;
  }
  const int near = OpenTun("near");
  const int far = OpenTun("far");
  if (near < 0 || far < 0 || daemon(1, 0) != 0) {
    std::perror("slow_link: could not create the link, which needs root and /dev/net/tun");
    return 1;
  }
  const double delay = std::strtod(argv[3], nullptr) / 2000;
  const std::bernoulli_distribution is_lost(argc == 5 ? std::strtod(argv[4], nullptr) / 100 : 0);
  Direction out{near, far, std::strtod(argv[1], nullptr), delay, is_lost};
  Direction back{far, near, std::strtod(argv[2], nullptr), delay, is_lost};
  std::array<pollfd, 2> ends{{{near, POLLIN, 0}, {far, POLLIN, 0}}};
  while (true) {
    const double wait =
        std::clamp(std::min(out.Move(), back.Move()), kWaitSecondsMin, kWaitSecondsMax);
    const timespec timeout{0, static_cast<long>(wait * 1e9)};
    ppoll(ends.data(), ends.size(), &timeout, nullptr);
  }
}
