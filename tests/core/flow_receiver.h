// FlowReceiver: plays the receiving end of flows for a test or a benchmark that drives one node.
#ifndef FANMILL_TESTS_CORE_FLOW_RECEIVER_H_
#define FANMILL_TESTS_CORE_FLOW_RECEIVER_H_

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "lib/core/flow/inflows.h"
#include "lib/core/wire.h"

namespace fanmill {

class FlowReceiver {
 public:
  using Credits = std::vector<std::pair<PeerId, pb::Credit>>;

  // Replaces the slices of the channel by their joined messages, and returns their credits. A
  // timer's mark stays unanswered unless `answers_all`, so that a silent peer stays silent.
  Credits Receive(Instant now, Channel channel, std::vector<Outgoing>& sent,
                  bool answers_all = false) {
    const auto has_payload = [channel](const Outgoing& each) {
      const auto* wire = std::get_if<Wire>(&each.message);
      return each.to.channel == channel && wire != nullptr &&
             (each.is_of_flow || wire->envelope->slice().number() != 0);
    };
    const bool answers = answers_all || std::ranges::any_of(sent, has_payload);
    Credits credits;
    for (Outgoing& each : std::exchange(sent, {})) {
      const auto* wire = std::get_if<Wire>(&each.message);
      if (!answers || each.to.channel != channel || !wire || !wire->envelope->has_slice()) {
        sent.push_back(std::move(each));
        continue;
      }
      Inflows::Arrival arrival = inflows_.OnSlice(now, each.to, *wire);
      for (Inflows::Answer& answer : arrival.answers)
        credits.emplace_back(each.to, std::move(answer.credit));
      if (arrival.joined.has_value())
        sent.push_back({each.to, DecodeJoined(channel, *wire, *std::move(arrival.joined))});
    }
    return credits;
  }

 private:
  Inflows inflows_;
};

}  // namespace fanmill

#endif  // FANMILL_TESTS_CORE_FLOW_RECEIVER_H_
