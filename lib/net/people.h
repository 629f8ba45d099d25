// The file `people` beside the cluster's key. It has no secret, and a line for each ticket:
//   NAME person|worker DATE valid|trusted|revoked PUBLIC_KEY
// The key comes last, so that a cut line admits no key. R227
#ifndef FANMILL_LIB_NET_PEOPLE_H_
#define FANMILL_LIB_NET_PEOPLE_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/net/keys.h"

namespace fanmill {

inline constexpr char kPeopleFile[] = "people";
inline constexpr size_t kTicketsMax = 10'000;  // with the revoked ones
inline constexpr size_t kPeopleBytesMax = 2 << 20;

struct Invitation {
  const char* State() const {
    return is_revoked ? "revoked" : bearer.is_trusted ? "trusted" : "valid";
  }

  Bearer bearer;
  std::string date;  // YYYY-MM-DD, in UTC
  bool is_revoked = false;
  std::string public_key;
  size_t line = 0;  // from 1
};

struct People {
  std::vector<Invitation> invitations;
  std::vector<size_t> damaged_lines;
};

// Skips blank lines and comments. A key that is revoked on any line is revoked on all.
People ParsePeople(std::string_view text);
// A missing file is empty. Returns kUnavailable if the system fails to read it, and
// kFailedPrecondition if it is too large, or if another user could have written it.
absl::StatusOr<People> ReadPeople(const std::string& folder);
// Returns a sentence about the first damaged lines, or "" if there is none.
std::string DamageText(const std::string& folder, const People& people);
// Returns the folder of the file that belongs to this key.
std::string PeopleFolderOf(const std::string& key_file);

absl::Status CheckTicketName(const std::string& name);
// Adds a new key and returns it; the caller adds its ticket. Returns kInvalidArgument for a bad
// name, and for a name with a valid ticket.
absl::StatusOr<KeyPair> Invite(const std::string& folder, const Bearer& bearer);
// Returns kNotFound if no person with that name has a valid ticket. R300
absl::Status SetTrust(const std::string& folder, const std::string& name, bool is_trusted);
// Revokes all tickets of the name. Returns kNotFound if it has never had one.
absl::Status Revoke(const std::string& folder, const std::string& name);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_PEOPLE_H_
