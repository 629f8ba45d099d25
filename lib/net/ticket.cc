#include "lib/net/ticket.h"

#include <zmq.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/net/address.h"

namespace fanmill {
namespace {

constexpr char kTicketMark[] = "fanmill-ticket";
constexpr char kTicketVersion[] = "1";
constexpr size_t kKeyBytes = 32;

enum TicketWord : size_t {
  kMarkWord,
  kVersionWord,
  kWayWord,
  kAddressWord,
  kClusterWord,
  kNameWord,
  kRoleWord,
  kSecretWord,
  kTicketWords
};

absl::Status BadTicket(const char* why) {
  return absl::InvalidArgumentError(
      absl::StrCat(why, "; copy the whole line that fanmill invite has printed"));
}

// A reply to a mail marks the quoted lines with '>'.
std::string WithoutQuoteMarks(std::string_view text) {
  return absl::StrReplaceAll(std::string(text), {{">", ""}});
}

// Returns the words of the ticket. A mail or a chat may have put text and quotes around it.
absl::StatusOr<std::vector<std::string>> FindTicketWords(std::string_view text) {
  std::vector<std::string> words = WordsOfLine(WithoutQuoteMarks(text));
  if (words.empty()) return BadTicket("it is empty");
  const auto is_start = [](const std::string& word, const std::string& next) {
    return word.ends_with(kTicketMark) && std::ranges::all_of(next, absl::ascii_isdigit);
  };
  words.erase(words.begin(), std::ranges::adjacent_find(words, is_start));
  if (words.empty()) return BadTicket("it does not contain 'fanmill-ticket 1'");
  if (std::adjacent_find(words.begin() + 1, words.end(), is_start) != words.end())
    return absl::InvalidArgumentError("it contains several tickets; keep only one");
  words.resize(kTicketWords);
  std::string& secret = words[kSecretWord];
  secret.erase(std::ranges::find_if_not(secret, absl::ascii_isalnum), secret.end());
  return words;
}

}  // namespace

std::string TicketText(const KeyPair& key) {
  FANMILL_CHECK(key.ticket.has_value());
  const Ticket ticket = key.ticket.value_or(Ticket());
  return absl::StrCat(kTicketMark, " ", kTicketVersion, ticket.has_door ? " door " : " direct ",
                      ticket.address, " ", HexOfKey(ticket.cluster_key), " ", ticket.bearer.name,
                      " ", KeyRoleName(ticket.bearer.role), " ", HexOfKey(key.secret_key), "\n");
}

bool LooksLikeTicket(std::string_view text) {
  return WithoutQuoteMarks(text).find(kTicketMark) != std::string::npos;
}

absl::Status CheckNoTicketText(std::string_view words) {
  if (words.find(absl::StrCat(kTicketMark, " ", kTicketVersion, " ")) == std::string_view::npos)
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      "this is the text of a ticket; save it in a file, and pass the file's name");
}

absl::StatusOr<KeyPair> ParseTicket(std::string_view text) {
  if (text.find('\0') != text.npos)
    return absl::InvalidArgumentError(
        "it contains a NUL byte; if it is UTF-16, convert it with iconv");
  const absl::StatusOr<std::vector<std::string>> found = FindTicketWords(text);
  if (!found.ok()) return found.status();
  const std::vector<std::string>& words = *found;
  if (words[kVersionWord] != kTicketVersion) {
    return absl::InvalidArgumentError(
        "its version is unknown; install the cluster's version of Fanmill");
  }
  if (words[kSecretWord].size() < 2 * kKeyBytes) return BadTicket("it is incomplete");

  const std::optional<Bearer> bearer = ParseBearer(words[kNameWord], words[kRoleWord]);
  const std::string cluster_key = KeyOfHex(words[kClusterWord]);
  const std::string secret_key = KeyOfHex(words[kSecretWord]);
  const bool has_door = words[kWayWord] == "door";
  const bool has_way =
      (has_door || words[kWayWord] == "direct") && PortOfDoor(words[kAddressWord]).ok();
  char public_key[kKeyChars + 1];
  if (!bearer.has_value() || !has_way || cluster_key.empty() || secret_key.empty() ||
      zmq_curve_public(public_key, secret_key.c_str()) != 0) {
    return BadTicket("it is damaged");
  }
  return KeyPair{public_key, secret_key,
                 Ticket{words[kAddressWord], has_door, cluster_key, *bearer}};
}

// Mail programs wrap lines, and turn blanks into no-break spaces.
std::vector<std::string> WordsOfLine(std::string_view text) {
  text = WithoutByteOrderMark(text);
  const std::string plain = absl::StrReplaceAll(std::string(text), {{"\xc2\xa0", " "}});
  return absl::StrSplit(plain, absl::ByAnyChar(" \t\r\n"), absl::SkipEmpty());
}

bool IsTicketName(std::string_view name) {
  return !name.empty() && name.size() <= kOwnerBytesMax && absl::ascii_isalnum(name[0]) &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-") ==
             std::string_view::npos;
}

const char* KeyRoleName(KeyRole role) { return role == KeyRole::kPerson ? "person" : "worker"; }

std::optional<Bearer> ParseBearer(const std::string& name, std::string_view role) {
  for (const KeyRole each : {KeyRole::kPerson, KeyRole::kWorker}) {
    if (role == KeyRoleName(each) && IsTicketName(name)) return Bearer{name, each};
  }
  return std::nullopt;
}

std::string HexOfKey(const std::string& z85) {
  std::string bytes(kKeyBytes, '\0');
  FANMILL_CHECK(z85.size() == kKeyChars);
  FANMILL_CHECK(zmq_z85_decode(reinterpret_cast<uint8_t*>(bytes.data()), z85.c_str()) != nullptr);
  return absl::BytesToHexString(bytes);
}

std::string KeyOfHex(const std::string& hex) {
  if (hex.size() != 2 * kKeyBytes || !std::ranges::all_of(hex, absl::ascii_isxdigit)) return "";
  std::string bytes;
  for (size_t at = 0; at < hex.size(); at += 2)
    bytes += static_cast<char>(std::stoi(hex.substr(at, 2), nullptr, 16));
  return KeyOfBytes(bytes);
}

std::string KeyOfBytes(std::string_view bytes) {
  FANMILL_CHECK(bytes.size() == kKeyBytes);
  char z85[kKeyChars + 1];
  return zmq_z85_encode(z85, reinterpret_cast<const uint8_t*>(bytes.data()), kKeyBytes);
}

}  // namespace fanmill
