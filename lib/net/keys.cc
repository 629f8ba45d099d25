#include "lib/net/keys.h"

#include <zmq.h>

#include <string_view>

#include "lib/core/byte_order_mark.h"
#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/net/key_file.h"
#include "lib/net/ticket.h"
#include "lib/os/user.h"

namespace fanmill {
namespace {

absl::StatusOr<KeyPair> ParseKey(const std::string& path, std::string_view text) {
  // Editors on Windows add these.
  text = WithoutByteOrderMark(text);
  if (text.ends_with('\n')) text.remove_suffix(1);
  if (text.ends_with('\r')) text.remove_suffix(1);
  const auto no_key = [&path] {
    return UnusableKeyFile(path, "it does not contain a Fanmill key",
                           "for a new cluster, create one with fanmill keygen");
  };
  if (text.size() != 2 * kKeyChars + 1 || text[kKeyChars] != ' ') return no_key();
  KeyPair key{std::string(text.substr(0, kKeyChars)), std::string(text.substr(kKeyChars + 1))};
  uint8_t bytes[32];
  char derived[kKeyChars + 1];
  if (zmq_z85_decode(bytes, key.public_key.c_str()) == nullptr ||
      zmq_z85_decode(bytes, key.secret_key.c_str()) == nullptr ||
      zmq_curve_public(derived, key.secret_key.c_str()) != 0 || key.public_key != derived) {
    return no_key();
  }
  return key;
}

}  // namespace

KeyPair RandomKeyPair() {
  char public_key[kKeyChars + 1];
  char secret_key[kKeyChars + 1];
  FANMILL_CHECK(zmq_curve_keypair(public_key, secret_key) == 0, "libzmq was built without CURVE");
  return KeyPair{public_key, secret_key};
}

absl::Status MakeKeyFile(const std::string& path) {
  const KeyPair key = RandomKeyPair();
  return CreateKeyText(path, key.public_key + " " + key.secret_key + "\n");
}

absl::StatusOr<KeyPair> LoadKeyFile(const std::string& path) {
  if (absl::Status is_path = CheckNoTicketText(path); !is_path.ok()) return is_path;
  const absl::StatusOr<std::string> text = ReadKeyText(path);
  if (!text.ok()) return text.status();
  if (text->find('\0') != std::string::npos)
    return UnusableKeyFile(path, "it contains a NUL byte",
                           "if it is UTF-16, convert it with iconv");
  if (!LooksLikeTicket(*text)) return ParseKey(path, *text);
  absl::StatusOr<KeyPair> key = ParseTicket(*text);
  if (key.ok()) return key;
  return absl::InvalidArgumentError("cannot use the ticket " + path + ": " +
                                    std::string(key.status().message()));
}

absl::StatusOr<KeyPair> LoadKeyFor(const std::string& controller, const std::string& path) {
  absl::StatusOr<KeyPair> key = LoadKeyFile(path);
  if (!key.ok() || controller.empty()) return key;
  if (std::optional<Ticket>& ticket = key->ticket; ticket.has_value()) ticket->address = controller;
  return key;
}

std::string UserOf(const KeyPair* key) {
  if (key != nullptr && key->ticket.has_value()) return key->ticket->bearer.name;
  static const std::string login = Printable(LoginName(), kOwnerBytesMax);
  return login;
}

}  // namespace fanmill
