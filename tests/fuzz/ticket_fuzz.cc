// Tickets: an accepted one is the same after it is written again, and no error quotes a key.
#include "lib/core/check.h"
#include "lib/net/key_file.h"
#include "lib/net/ticket.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  const std::string key(64, 'c');
  return {"fanmill-ticket 1 door mill.example:7000 " + key + " guest person " + key + "\n",
          "fanmill-ticket 1 direct [::1]:21000\r\n" + key + " lab-1 worker " + key};
}

bool Holds(std::string_view input) {
  const absl::StatusOr<KeyPair> key = ParseTicket(input.substr(0, kKeyFileBytesMax));
  FANMILL_CHECK(key.status().message().find("cccc") == std::string::npos);
  if (!key.ok()) return false;
  const std::string text = TicketText(*key);
  const absl::StatusOr<KeyPair> again = ParseTicket(text);
  FANMILL_CHECK(again.ok() && TicketText(*again) == text && again->public_key == key->public_key);
  FANMILL_CHECK(LooksLikeTicket(input) && text.find('\n') == text.size() - 1);
  return true;
}

}  // namespace fanmill::fuzz
