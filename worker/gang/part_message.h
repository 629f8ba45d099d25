// The messages between the processes of a gang. Each is a letter, a number, a space and a text.
#ifndef FANMILL_WORKER_GANG_PART_MESSAGE_H_
#define FANMILL_WORKER_GANG_PART_MESSAGE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace fanmill {

inline constexpr size_t kLaunchLineBytesMax = (128 << 10) - 1;  // as for any argument

struct PartMessage {
  enum class Kind : char {
    kHello = 'H',   // The part `number` has reached the receiver.
    kReady = 'R',   // All other parts have reached the part `number`.
    kLaunch = 'L',  // Launcher -> agent: run the shell line `text`, once for each `number`.
    kExit = 'X',    // Agent -> launcher: the line has ended with the exit code `number`.
    kEnd = 'E',     // Part 0 -> agent: the command has ended.
  };
  Kind kind;
  uint64_t number = 0;
  std::string text = {};
};

std::string PackPartMessage(const PartMessage& message);
// Returns nullopt if the bytes are no valid message for a gang with so many parts.
std::optional<PartMessage> ParsePartMessage(std::string_view bytes, uint32_t parts);

}  // namespace fanmill

#endif  // FANMILL_WORKER_GANG_PART_MESSAGE_H_
