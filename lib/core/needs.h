// Checks and describes the needs, the offers and the order in messages. R164
#ifndef FANMILL_LIB_CORE_NEEDS_H_
#define FANMILL_LIB_CORE_NEEDS_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "proto/fanmill.pb.h"

namespace fanmill {

// These are the values of IdleCause.scarce that name no items.
inline constexpr char kScarceCpus[] = "cpus";
inline constexpr char kScarceMemory[] = "memory";
inline constexpr char kScarceTime[] = "time";
inline constexpr char kScarceTags[] = "tags";

// Returns true for a lower-case letter that is followed by such letters, digits and "_", unless the
// name is too long or is one of the four above.
bool IsResourceName(std::string_view name);
// Returns true if the text is not empty, is short enough, and has no comma, space or control byte.
bool IsTag(std::string_view tag);

// These return the broken limit, or null.
const char* WhyInvalid(const v1::Needs& needs);
const char* WhyInvalid(const v1::Offer& offer);
const char* WhyInvalid(const v1::Order& order);

inline uint32_t CpusOf(const v1::Needs& needs) { return std::max(1u, needs.cpus()); }
// Returns true if a task needs a grant from its worker. Tags do not count.
inline bool NeedsGrant(const v1::Needs& needs) {
  return needs.cpus() != 0 || needs.memory_bytes() != 0 || !needs.items().empty() || needs.pin();
}

// Returns how many tasks may use one item together, which is 1 for whole items. R240
inline uint32_t SharesOf(const v1::Amount& amount) { return std::max(1u, amount.shares()); }
// Returns the resource of which a task needs only a share, or null.
const v1::Amount* FindShare(const v1::Needs& needs);
// Returns the value of --need, such as "gpu=2" or "gpu=1/4".
std::string TypedAmount(const v1::Amount& amount);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_NEEDS_H_
