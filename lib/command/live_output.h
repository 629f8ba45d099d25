// The entry of Spec.env by which `fanmill exec -u` announces that it reads the live output. R157
#ifndef FANMILL_LIB_COMMAND_LIVE_OUTPUT_H_
#define FANMILL_LIB_COMMAND_LIVE_OUTPUT_H_

namespace fanmill {

inline constexpr char kLiveOutputEntry[] = "FANMILL_LIVE_OUTPUT=1";

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_LIVE_OUTPUT_H_
