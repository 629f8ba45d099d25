// The file `people`: only a whole line admits a key, and no other line undoes a revocation.
#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "lib/core/check.h"
#include "lib/net/people.h"
#include "lib/net/ticket.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  const std::string valid = "guest person 2026-01-31 valid " + std::string(64, 'a') + "\n";
  return {valid,
          "# a comment\r\n" + valid + "lab worker 2026-02-01 revoked " + std::string(64, 'b')};
}

bool Holds(std::string_view input) {
  const People people = ParsePeople(input);
  const std::vector<std::string> lines = absl::StrSplit(std::string(input), '\n');
  for (const Invitation& each : people.invitations) {
    const std::vector<std::string> words = WordsOfLine(lines.at(each.line - 1));
    FANMILL_CHECK(absl::AsciiStrToLower(words.back()) == HexOfKey(each.public_key));
    FANMILL_CHECK(words.front() == each.bearer.name && IsTicketName(each.bearer.name));
    FANMILL_CHECK(each.is_revoked || words.at(3) == "valid");
  }
  if (people.invitations.empty()) return false;
  const std::string revocation =
      "\nx person 2026-01-31 revoked " + HexOfKey(people.invitations[0].public_key);
  FANMILL_CHECK(ParsePeople(std::string(input) + revocation).invitations[0].is_revoked);
  return true;
}

}  // namespace fanmill::fuzz
