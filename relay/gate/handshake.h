// Handshake: inspects the first bytes of a ZMTP 3 connection (RFC 23), to see whether libzmq
// admits the peer. It checks no key itself.
#ifndef FANMILL_RELAY_GATE_HANDSHAKE_H_
#define FANMILL_RELAY_GATE_HANDSHAKE_H_

#include <cstddef>
#include <string>
#include <string_view>

namespace fanmill::relay {

class Handshake {
 public:
  // A peer needs less than a fifth of this to show its key.
  static constexpr size_t kPeerBytesMax = 4096;

  explicit Handshake(bool needs_key) : needs_key_(needs_key) {}

  // Returns false if the peer has sent more than kPeerBytesMax before it was admitted.
  bool OnPeerBytes(std::string_view bytes);
  void OnOwnBytes(std::string_view bytes);

  bool is_silent() const { return peer_bytes_ == 0; }
  bool admitted() const { return admitted_; }
  // Returns why a connection that has ended was not admitted.
  std::string_view WhyRefused() const;

 private:
  bool needs_key_;
  std::string peer_greeting_;
  size_t peer_bytes_ = 0;
  std::string own_;
  bool admitted_ = false;
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_GATE_HANDSHAKE_H_
