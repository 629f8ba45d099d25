// A gang is a batch whose tasks are the parts of one command. This file decides which specs and
// places are valid for one. R283, R284
#ifndef FANMILL_LIB_CORE_GANG_H_
#define FANMILL_LIB_CORE_GANG_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "proto/fanmill.pb.h"

namespace fanmill {

inline constexpr char kNoAddressText[] =
    "a worker that connects through a relay, a tunnel or a loopback address cannot run a part";

// The worker ends the stderr of a stopped part with this line. R286
inline constexpr char kStoppedPartLine[] = "fanmill: stopped, because another part has failed";

// The ventilator begins the cause with these words if a part is lost with a silent worker. R286
inline constexpr char kSilentPartCause[] = "the contact with ";

// Turns the batch into a gang. It starts no task twice, and halts at the first failure.
void MakeGang(uint32_t parts, bool mpi, v1::Spec& spec);

// Returns why the ventilator refuses the spec of this gang, or an empty text.
std::string WhyNoGang(const v1::Spec& spec);

// Returns true if the text is empty, or has only characters of a numeric IP address.
bool IsAddressText(std::string_view text);

// Returns true if the place is complete, and has this part.
bool IsPlaceOf(const v1::GangPlace& place, uint64_t part);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_GANG_H_
