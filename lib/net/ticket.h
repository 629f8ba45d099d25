// The text of a ticket, which is one line:
//   fanmill-ticket 1 door|direct HOST:PORT CLUSTER_PUBLIC_KEY NAME person|worker SECRET_KEY
// Keys are hexadecimal, because shells and chat programs change some characters of Z85.
#ifndef FANMILL_LIB_NET_TICKET_H_
#define FANMILL_LIB_NET_TICKET_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/net/keys.h"

namespace fanmill {

// Returns the line with its newline. REQUIRES: the key has a ticket.
std::string TicketText(const KeyPair& key);
// Returns true if the text is meant as a ticket, even if it is damaged.
bool LooksLikeTicket(std::string_view text);
// Returns the error for a user who has passed a ticket's text in place of its file. The usual
// errors would repeat its key.
absl::Status CheckNoTicketText(std::string_view words);
// An error names the cause and the cure, and quotes nothing of the text.
absl::StatusOr<KeyPair> ParseTicket(std::string_view text);

// The file `people` has the same kinds of word.
std::vector<std::string> WordsOfLine(std::string_view text);
bool IsTicketName(std::string_view name);
const char* KeyRoleName(KeyRole role);
std::optional<Bearer> ParseBearer(const std::string& name, std::string_view role);
std::string HexOfKey(const std::string& z85);
// Returns the key in Z85, or "" unless the text has 64 hexadecimal digits.
std::string KeyOfHex(const std::string& hex);
// REQUIRES: 32 bytes.
std::string KeyOfBytes(std::string_view bytes);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_TICKET_H_
