// Suits decides whether a worker may run the tasks of a batch. No other function decides that. It
// does not consider how busy the worker is, or how its earlier tasks ended. R94
#ifndef FANMILL_LIB_CORE_SUITS_H_
#define FANMILL_LIB_CORE_SUITS_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

namespace fanmill {

// The abilities of a worker. Most workers of a cluster have the same, so they can be counted by it.
struct Offer {
  std::vector<std::string> handlers;
  uint32_t revision = 0;  // R153

  auto operator<=>(const Offer&) const = default;
};

// The demands of a batch on a worker.
struct Needs {
  std::string handler;
  uint32_t revision = 0;

  auto operator<=>(const Needs&) const = default;
};

// Converts to true if the worker suits the batch. Otherwise `lack` is the reason.
struct Suitability {
  enum class Lack { kNothing, kHandler, kRevision } lack = Lack::kNothing;

  explicit operator bool() const { return lack == Lack::kNothing; }
};

inline Suitability Suits(const Offer& offer, const Needs& needs) {
  if (std::ranges::find(offer.handlers, needs.handler) == offer.handlers.end()) {
    return {Suitability::Lack::kHandler};
  }
  if (offer.revision < needs.revision) return {Suitability::Lack::kRevision};
  return {};
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_SUITS_H_
