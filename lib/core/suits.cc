#include "lib/core/suits.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/count_text.h"
#include "lib/core/gang.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"

namespace fanmill {
namespace {

constexpr size_t kTagBytesShown = 120;

template <class Hello>
Offer OfferIn(const Hello& hello, std::vector<std::string> handlers) {
  Offer offer{std::move(handlers),
              hello.revision(),
              {hello.slots(), hello.offer().memory_bytes()},
              {hello.offer().tags().begin(), hello.offer().tags().end()}};
  for (const v1::Amount& each : hello.offer().items()) {
    offer.amounts.items[each.name()] = each.count();
  }
  offer.can_confine = hello.offer().landlock() != 0;
  // Users often name a host without its domain.
  offer.tags.insert({hello.name(), hello.host(), hello.host().substr(0, hello.host().find('.'))});
  return offer;
}

Needs NeedsIn(const std::string& handler, uint32_t revision, const v1::Needs& wanted) {
  Needs needs{handler, revision, {CpusOf(wanted), wanted.memory_bytes()}};
  for (const v1::Amount& each : wanted.items()) {
    needs.amounts.items[each.name()] = each.count();
    if (each.shares() <= 1) continue;
    needs.amounts.shared = each.name();
    needs.amounts.shares = each.shares();
  }
  for (const v1::Tags& tags : wanted.on()) {
    needs.on.emplace_back(tags.any().begin(), tags.any().end());
  }
  needs.not_on.assign(wanted.not_on().begin(), wanted.not_on().end());
  return needs;
}

Reach ReachOf(std::string_view address) {
  if (address.empty()) return Reach::kNone;
  const bool is_loopback =
      address.starts_with("127.") || address.starts_with("::ffff:127.") || address == "::1";
  return is_loopback ? Reach::kOwnHost : Reach::kOtherHosts;
}

uint32_t CountOf(const Amounts& amounts, const std::string& name) {
  const auto found = amounts.items.find(name);
  return found == amounts.items.end() ? 0 : found->second;
}

bool HasTags(const Offer& offer, const Needs& needs) {
  const auto has_any = [&](const std::vector<std::string>& tags) {
    return std::ranges::any_of(tags, [&](const auto& tag) { return offer.tags.contains(tag); });
  };
  return std::ranges::all_of(needs.on, has_any) && !has_any(needs.not_on);
}

// Returns "--on ssd,h7 --not-on h3".
std::string TagsText(const Needs& needs) {
  std::vector<std::string> options;
  options.reserve(needs.on.size() + 1);
  for (const auto& tags : needs.on) options.push_back("--on " + absl::StrJoin(tags, ","));
  if (!needs.not_on.empty()) options.push_back("--not-on " + absl::StrJoin(needs.not_on, ","));
  return Printable(absl::StrJoin(options, " "), kTagBytesShown);
}

// Lists the resources of `amounts` that `task` needs.
std::string PartsText(const Amounts& amounts, const Amounts& task) {
  std::vector<std::string> parts;
  if (task.cpus > 1 || (task.memory_bytes == 0 && task.items.empty())) {
    parts.push_back(CountText(amounts.cpus, "CPU"));
  }
  if (task.memory_bytes != 0) parts.push_back(SizeText(amounts.memory_bytes) + " of memory");
  for (const auto& [name, count] : task.items) {
    const std::string divisor = name == amounts.shared ? absl::StrCat("/", amounts.shares) : "";
    parts.push_back(absl::StrCat(CountOf(amounts, name), divisor, " ", name));
  }
  const std::string last = std::move(parts.back());
  parts.pop_back();
  return parts.empty() ? last : absl::StrCat(absl::StrJoin(parts, ", "), " and ", last);
}

}  // namespace

Offer OfferOf(const v1::Hello& hello) {
  return OfferIn(hello, {hello.handlers().begin(), hello.handlers().end()});
}

Offer OfferOf(const v1::LeaseHello& hello) {
  Offer offer = OfferIn(hello, {hello.handlers().begin(), hello.handlers().end()});
  offer.reach = ReachOf(hello.address());
  return offer;
}

Offer OfferOf(const v1::Member& worker) { return OfferIn(worker, {""}); }

// Each batch needs the ventilator's revision. Its progress passes that on to the other parts. R153
Needs NeedsOf(const v1::Spec& spec) {
  Needs needs = NeedsIn(spec.handler(), kRevision, spec.needs());
  needs.is_confined = spec.is_confined();
  if (spec.has_gang())  // R283
    needs.reach = spec.gang().parts() > 1 ? Reach::kOtherHosts : Reach::kOwnHost;
  return needs;
}

Needs NeedsOf(const v1::BatchProgress& progress) {
  Needs needs = NeedsIn(progress.handler(), progress.revision(), progress.needs());
  needs.is_confined = progress.is_confined();
  return needs;
}

Suitability Suits(const Offer& offer, const Needs& needs) {
  using Lack = Suitability::Lack;
  if (std::ranges::find(offer.handlers, needs.handler) == offer.handlers.end()) {
    return {Lack::kHandler};
  }
  if (!HasTags(offer, needs)) return {Lack::kTags};
  if (offer.revision < needs.revision) return {Lack::kRevision};
  // A status has no handlers, and asks only about commands. R301
  if (needs.is_confined && !offer.can_confine &&
      (needs.handler.empty() || HasCommand(needs.handler)))
    return {Lack::kConfinement};
  if (offer.reach < needs.reach) return {Lack::kReach};
  return {Scarce(offer.amounts, needs.amounts).empty() ? Lack::kNothing : Lack::kAmounts};
}

std::string_view Scarce(const Amounts& room, const Amounts& task) {
  for (const auto& [name, count] : task.items) {
    if (CountOf(room, name) < count) return name;
  }
  if (room.memory_bytes < task.memory_bytes) return kScarceMemory;
  return room.cpus < task.cpus ? kScarceCpus : "";
}

uint32_t Places(const Amounts& room, const Amounts& task) {
  uint64_t places = task.cpus == 0 ? UINT32_MAX : room.cpus / task.cpus;
  if (task.memory_bytes != 0) places = std::min(places, room.memory_bytes / task.memory_bytes);
  for (const auto& [name, count] : task.items) {
    places = std::min(places, uint64_t{CountOf(room, name)} / count * task.SharesOf(name));
  }
  return static_cast<uint32_t>(places);
}

std::string AmountsText(const Amounts& amounts) { return PartsText(amounts, amounts); }

void Mismatch::Add(const Offer& offer, std::string_view name) {
  using Lack = Suitability::Lack;
  const Lack lack = Suits(offer, needs_).lack;
  has_suiting_ = has_suiting_ || lack == Lack::kNothing;
  has_old_ = has_old_ || lack == Lack::kRevision;
  has_other_tags_ = has_other_tags_ || lack == Lack::kTags;
  has_unreachable_ = has_unreachable_ || lack == Lack::kReach;
  has_unconfining_ = has_unconfining_ || lack == Lack::kConfinement;
  if (lack != Lack::kAmounts) return;
  const auto part = [](uint64_t has, uint64_t needed) {
    return has >= needed ? 1 : static_cast<double>(has) / static_cast<double>(needed);
  };
  const Amounts& task = needs_.amounts;
  double sum =
      part(offer.amounts.cpus, task.cpus) + part(offer.amounts.memory_bytes, task.memory_bytes);
  for (const auto& [item, count] : task.items) sum += part(CountOf(offer.amounts, item), count);
  if (sum <= closest_part_) return;
  closest_part_ = sum;
  closest_ = offer.amounts;
  closest_name_ = name;
}

std::string Mismatch::Text() const {
  if (has_suiting_) return "";
  if (closest_part_ >= 0) {
    return absl::StrCat("no worker", has_unconfining_ ? " that can confine a ticket's tasks" : "",
                        has_other_tags_ ? " for " + TagsText(needs_) : "", " has ",
                        AmountsText(needs_.amounts), "; the closest, ",
                        Printable(closest_name_, 64), ", has ",
                        PartsText(closest_, needs_.amounts));
  }
  if (has_unreachable_) return kNoAddressText;
  if (has_unconfining_) {
    return "no worker can confine the tasks of a ticket; fanmill doctor gives the cause. After the "
           "administrator's fanmill trust NAME, a new batch needs no confinement";
  }
  if (has_old_) return "the workers are too old";
  return has_other_tags_ ? "no worker matches " + TagsText(needs_) : "";
}

}  // namespace fanmill
