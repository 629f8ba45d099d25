// Strangers: the connections that have not shown a key yet. Their number is limited, and one host
// cannot take the places of the others.
#ifndef FANMILL_RELAY_GATE_STRANGERS_H_
#define FANMILL_RELAY_GATE_STRANGERS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace fanmill::relay {

class Strangers {
 public:
  explicit Strangers(size_t most) : most_(most) {}

  // Adds a connection; numbers rise. Above the limit, returns the connection that has to go: the
  // newest one of the host with the most, so that the older ones can finish their handshakes.
  std::optional<uint64_t> Add(const std::string& host, uint64_t connection);
  // Does nothing if the connection is not a stranger.
  void Remove(const std::string& host, uint64_t connection);

 private:
  size_t most_;
  size_t count_ = 0;
  std::map<std::string, std::set<uint64_t>> by_host_;
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_GATE_STRANGERS_H_
