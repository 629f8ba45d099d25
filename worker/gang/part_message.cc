#include "worker/gang/part_message.h"

#include <charconv>

namespace fanmill {
namespace {

bool IsValidFor(const PartMessage& message, uint32_t parts) {
  using enum PartMessage::Kind;
  switch (message.kind) {
    case kHello:
    case kReady:
    case kEnd:
      return message.number < parts && message.text.empty();
    case kLaunch:
      return message.text.size() <= kLaunchLineBytesMax &&
             message.text.find('\0') == std::string::npos;
    case kExit:
      return message.number <= UINT8_MAX && message.text.empty();
  }
  return false;
}

}  // namespace

std::string PackPartMessage(const PartMessage& message) {
  return static_cast<char>(message.kind) + std::to_string(message.number) + " " + message.text;
}

std::optional<PartMessage> ParsePartMessage(std::string_view bytes, uint32_t parts) {
  const size_t space = bytes.find(' ', 1);
  if (space == std::string_view::npos) return std::nullopt;
  PartMessage message{static_cast<PartMessage::Kind>(bytes[0]), 0,
                      std::string(bytes.substr(space + 1))};
  std::from_chars(&bytes[1], &bytes[space], message.number);
  if (PackPartMessage(message) != bytes || !IsValidFor(message, parts)) return std::nullopt;
  return message;
}

}  // namespace fanmill
