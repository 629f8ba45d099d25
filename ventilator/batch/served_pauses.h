// ServedPauses: the last pause or resume that each recent client has sent for one batch. A client
// repeats a request on a new connection, so the old one may deliver it again much later. R155
#ifndef FANMILL_VENTILATOR_BATCH_SERVED_PAUSES_H_
#define FANMILL_VENTILATOR_BATCH_SERVED_PAUSES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace fanmill::ventilator {

class ServedPauses {
 public:
  static constexpr size_t kClientsMax = 16;

  // Returns true if this request or a later one of its client was served.
  bool Covers(uint64_t client, uint64_t request) const {
    const auto found = std::ranges::find(served_, client, &Served::client);
    return found != served_.end() && request <= found->request;
  }
  void Add(uint64_t client, uint64_t request) {
    if (Covers(client, request)) return;
    std::erase_if(served_, [client](const Served& each) { return each.client == client; });
    if (served_.size() == kClientsMax) served_.erase(served_.begin());
    served_.push_back({client, request});
  }

 private:
  struct Served {
    uint64_t client;
    uint64_t request;
  };

  std::vector<Served> served_;  // the oldest first
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_SERVED_PAUSES_H_
