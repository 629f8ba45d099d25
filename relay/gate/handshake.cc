#include "relay/gate/handshake.h"

namespace fanmill::relay {
namespace {

constexpr size_t kGreetingBytes = 64;
constexpr size_t kMechanismAt = 12;
constexpr char kShortCommand = 0x04;  // then one byte of size; libzmq's handshake has no long ones
constexpr std::string_view kReady = "\5READY";

std::string_view MechanismOf(std::string_view greeting) {
  if (greeting.size() < kGreetingBytes) return "";
  greeting.remove_prefix(kMechanismAt);
  return greeting.substr(0, greeting.find('\0'));
}

}  // namespace

bool Handshake::OnPeerBytes(std::string_view bytes) {
  if (admitted_) return true;
  peer_greeting_ += bytes.substr(0, kGreetingBytes - peer_greeting_.size());
  peer_bytes_ += bytes.size();
  return peer_bytes_ <= kPeerBytesMax;
}

// With each mechanism, the listening side sends READY only after the ZAP handler has agreed.
void Handshake::OnOwnBytes(std::string_view bytes) {
  if (admitted_) return;
  own_ += bytes;
  size_t at = kGreetingBytes;
  while (!admitted_ && at + 2 <= own_.size() && own_[at] == kShortCommand) {
    admitted_ = own_.compare(at + 2, kReady.size(), kReady) == 0;
    at += 2 + static_cast<unsigned char>(own_[at + 1]);
  }
}

std::string_view Handshake::WhyRefused() const {
  if (peer_bytes_ == 0) return "it sent nothing";
  if (peer_greeting_[0] != '\xff' || peer_bytes_ > kPeerBytesMax)
    return "it is not a Fanmill process";
  const std::string_view peer = MechanismOf(peer_greeting_);
  const bool has_key = peer == "CURVE";
  if (!peer.empty() && !has_key && needs_key_) return "it has no key; pass it the cluster's --key";
  if (has_key && !needs_key_) return "it has a key, and this relay has none";
  if (peer_bytes_ <= kGreetingBytes) return "it stopped after the greeting; check its --key";
  // libzmq sends WELCOME only to a peer that knows the cluster's public key, or the password.
  if (own_.find("\7WELCOME") != std::string::npos && own_.find("\5ERROR") == std::string::npos) {
    return "it did not finish the handshake";
  }
  if (has_key && own_.find("\7WELCOME") != std::string::npos)
    return "it has the wrong key: a ticket that is not valid here";
  return has_key ? "it has the wrong key; pass it the cluster's --key"
                 : "it has the wrong password for this lane";
}

}  // namespace fanmill::relay
