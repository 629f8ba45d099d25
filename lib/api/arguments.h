// Checks the arguments of the public library, and converts them for lib/client. A server drops an
// invalid message without a reply, so these functions throw Error for it.
#ifndef FANMILL_LIB_API_ARGUMENTS_H_
#define FANMILL_LIB_API_ARGUMENTS_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "fanmill/client.h"
#include "lib/client/options.h"
#include "lib/client/status.h"

namespace fanmill::client {

// The longest duration that the protocol carries.
inline constexpr std::chrono::milliseconds kLongestDuration = std::chrono::days(3650);

// Finds the address and the key as the fanmill command does.
Options OptionsOf(const ClusterOptions& given);
// Returns "Job::not_on" for "--not-on".
std::string FieldOfJob(const std::string& option);
pb::Spec SpecOf(const Job& job);
void CheckCost(std::chrono::microseconds cost);
void CheckValue(uint64_t task, std::string_view value, const pb::Spec& spec);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_API_ARGUMENTS_H_
