// Any order of slices: a joined message has the size that its last slice names, and a forgotten
// flow leaves no bytes behind. Each slice takes six bytes of the input.
#include "lib/core/check.h"
#include "lib/core/flow/inflows.h"
#include "lib/core/validate.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {"010404", "010402110603020422120633", "010402021303030000"};
}

bool Holds(std::string_view input) {
  Inflows inflows({.bytes = 100, .turns = 1, .flows = 3});
  Instant now{};
  bool has_joined = false;
  for (uint64_t sequence = 1; input.size() >= 6; input.remove_prefix(6), now += Seconds(1)) {
    const auto digit = [input](size_t index) { return static_cast<uint8_t>(input[index]) % 8u; };
    auto envelope = std::make_shared<pb::Envelope>();
    pb::Slice& slice = *envelope->mutable_slice();
    slice.set_sequence(sequence++);
    slice.set_flow(digit(0));
    slice.set_number(digit(1));
    slice.set_track(digit(2));
    slice.set_size(digit(3));
    slice.set_offset(digit(4));
    slice.mutable_bytes()->resize(digit(5));
    if (WhyInvalid(Channel::kResults, slice) != nullptr) continue;
    const Inflows::Arrival arrival = inflows.OnSlice(now, {Channel::kResults}, {envelope, {}});
    FANMILL_CHECK(!arrival.answers.empty());
    if (!arrival.joined.has_value()) continue;
    FANMILL_CHECK(arrival.joined->bytes.size() == slice.size());
    has_joined = true;
  }
  inflows.Tick(now + Seconds(1000));
  FANMILL_CHECK(inflows.bytes() == 0);
  return has_joined;
}

}  // namespace fanmill::fuzz
