#include "lib/core/gang.h"

#include <algorithm>

#include "lib/core/limits.h"

namespace fanmill {

void MakeGang(uint32_t parts, bool mpi, v1::Spec& spec) {
  spec.mutable_gang()->set_parts(parts);
  spec.mutable_gang()->set_mpi(mpi);
  spec.set_no_rerun(true);
  spec.mutable_halt()->Clear();
  spec.mutable_halt()->set_count(1);
}

std::string WhyNoGang(const v1::Spec& spec) {
  if (spec.gang().parts() == 0) return "a gang needs at least one part";
  const v1::Halt& halt = spec.halt();
  if (!spec.no_rerun() || halt.count() != 1 || halt.now() || halt.on_ok() || halt.percent() != 0)
    return "a gang needs no_rerun, and a halt after one failure";
  if (spec.handler() != "exec" || spec.has_job()) return "a gang runs only a plain command";
  const auto is_share = [](const v1::Amount& amount) { return amount.shares() > 1; };
  if (spec.needs().memory_max_bytes() > spec.needs().memory_bytes() ||
      std::ranges::any_of(spec.needs().items(), is_share)) {
    return "a gang cannot have two memory sizes, or a share of an item";
  }
  if (spec.max_running() != 0 || spec.order().after_each() != 0 || spec.group() != 0)
    return "the parts of a gang start together, so it cannot have max_running, after_each or a "
           "group";
  return "";
}

bool IsAddressText(std::string_view text) {
  constexpr size_t kAddressBytesMax = 45;  // INET6_ADDRSTRLEN without its NUL
  return text.size() <= kAddressBytesMax &&
         text.find_first_not_of("0123456789abcdef.:") == text.npos;
}

bool IsPlaceOf(const v1::GangPlace& place, uint64_t part) {
  const auto parts = static_cast<uint64_t>(place.addresses_size());
  const auto is_address = [](const auto& text) { return !text.empty() && IsAddressText(text); };
  const auto is_name = [](const auto& text) { return text.size() <= kNameBytesMax; };
  return part < parts && parts <= kPartsMax && place.hosts_size() == place.addresses_size() &&
         std::ranges::all_of(place.addresses(), is_address) &&
         std::ranges::all_of(place.hosts(), is_name) && place.port() != 0 &&
         place.port() < UINT16_MAX && place.key().size() == kGangKeyBytes;
}

}  // namespace fanmill
