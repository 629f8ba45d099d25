// Suits decides whether a worker may run the tasks of a batch. No other function decides that. It
// does not consider how busy the worker is, how much time it has left, or how its earlier tasks
// ended. R94, R164
#ifndef FANMILL_LIB_CORE_SUITS_H_
#define FANMILL_LIB_CORE_SUITS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/fanmill.pb.h"

namespace fanmill {

// The resources that a worker has or that a task holds.
struct Amounts {
  uint32_t cpus = 1;
  uint64_t memory_bytes = 0;
  std::map<std::string, uint32_t> items = {};
  // Up to `shares` tasks use one item of this resource together. Its count in `items` is 1. R240
  std::string shared = {};
  uint32_t shares = 1;

  // Returns the number of such tasks that may use one item of the resource.
  uint32_t SharesOf(const std::string& name) const { return name == shared ? shares : 1; }
  auto operator<=>(const Amounts&) const = default;
};

// The hosts that can connect to a worker's address. R283
enum class Reach : uint8_t { kNone, kOwnHost, kOtherHosts };

// The abilities of a worker.
struct Offer {
  std::vector<std::string> handlers;
  uint32_t revision = 0;  // R153
  Amounts amounts = {};
  std::set<std::string> tags = {};  // They include the worker's name and its host.
  Reach reach = Reach::kNone;       // Only the ventilator knows it.
  bool can_confine = false;         // R301

  auto operator<=>(const Offer&) const = default;
};

// The demands of a batch on a worker.
struct Needs {
  std::string handler;
  uint32_t revision = 0;
  Amounts amounts = {};  // for the first attempt of each task
  std::vector<std::vector<std::string>> on = {};
  std::vector<std::string> not_on = {};
  Reach reach = Reach::kNone;
  bool is_confined = false;

  auto operator<=>(const Needs&) const = default;
};

Offer OfferOf(const v1::Hello& hello);
Offer OfferOf(const v1::LeaseHello& hello);
// A status lacks the handlers of a worker, so this offer has only the empty handler.
Offer OfferOf(const v1::Member& worker);
Needs NeedsOf(const v1::Spec& spec);
Needs NeedsOf(const v1::BatchProgress& progress);

// Converts to true if the worker suits the batch. Otherwise `lack` is the reason.
struct Suitability {
  enum class Lack { kNothing, kHandler, kRevision, kTags, kConfinement, kReach, kAmounts };
  Lack lack = Lack::kNothing;

  explicit operator bool() const { return lack == Lack::kNothing; }
};

Suitability Suits(const Offer& offer, const Needs& needs);

// Returns the first resource of which `room` has too little for the task, as IdleCause.scarce names
// it, or an empty text. The result may point into `task`. A share needs a whole free item here.
std::string_view Scarce(const Amounts& room, const Amounts& task);
// Returns the number of such tasks that fit into `room` together.
uint32_t Places(const Amounts& room, const Amounts& task);

// Returns "4 CPUs, 8 GiB of memory and 1 gpu". It omits a single CPU beside other resources.
std::string AmountsText(const Amounts& amounts);

// Explains why no worker suits a batch. The caller adds each ready worker.
class Mismatch {
 public:
  explicit Mismatch(const Needs& needs) : needs_(needs) {}

  void Add(const Offer& offer, std::string_view name);
  // Returns "no worker has 4 CPUs and 100 GiB of memory; the closest, h2, has 16 CPUs and ...".
  // The text is empty if a worker suits the batch, or if none was added that has its handler.
  std::string Text() const;

 private:
  const Needs& needs_;
  bool has_suiting_ = false;
  bool has_old_ = false;
  bool has_other_tags_ = false;
  bool has_unreachable_ = false;
  bool has_unconfining_ = false;
  double closest_part_ = -1;  // The closest worker has this part of the needs. Below 0: none has.
  Amounts closest_;
  std::string closest_name_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_SUITS_H_
