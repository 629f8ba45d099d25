#include "lib/net/people.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "lib/core/printable.h"
#include "lib/net/ticket.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

using PeopleLines = std::vector<std::string>;

PeopleLines LinesOfPeople(std::string_view text) {
  PeopleLines lines = absl::StrSplit(std::string(text), '\n');
  if (lines.back().empty()) lines.pop_back();
  return lines;
}

bool IsInvitationDate(std::string text) {
  std::ranges::replace_if(
      text, [](char c) { return c >= '0' && c <= '9'; }, '0');
  return text == "0000-00-00";
}

std::string TodayInUtc() { return absl::FormatTime("%F", absl::Now(), absl::UTCTimeZone()); }

std::optional<Invitation> ParseInvitation(const std::vector<std::string>& words, size_t line) {
  if (words.size() != 5 || (words[3] != "valid" && words[3] != "trusted" && words[3] != "revoked"))
    return std::nullopt;
  std::optional<Bearer> bearer = ParseBearer(words[0], words[1]);
  const std::string key = KeyOfHex(words[4]);
  if (!bearer.has_value() || !IsInvitationDate(words[2]) || key.empty()) return std::nullopt;
  bearer->is_trusted = words[3] == "trusted";
  return Invitation{*bearer, words[2], words[3] == "revoked", key, line};
}

std::string InvitationLine(const Invitation& invitation) {
  return absl::StrCat(invitation.bearer.name, " ", KeyRoleName(invitation.bearer.role), " ",
                      invitation.date, " ", invitation.State(), " ",
                      HexOfKey(invitation.public_key));
}

absl::Status PeopleFailure(const char* verb, const std::string& path) {
  return absl::UnavailableError(
      absl::StrCat("could not ", verb, " ", path, ": ", ErrorText(errno)));
}

// The key may lie in a folder such as /tmp, where any user could add this file.
absl::StatusOr<std::string> ReadPeopleText(const std::string& path) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  if (file.get() < 0 && errno == ENOENT) return std::string();
  const bool is_foreign = file.get() < 0 && (errno == ELOOP || errno == EACCES);
  struct stat status = {};
  if (!is_foreign && (file.get() < 0 || fstat(file.get(), &status) != 0))
    return PeopleFailure("read", path);
  if (!S_ISREG(status.st_mode) || status.st_uid != geteuid() || (status.st_mode & 022) != 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("cannot trust ", path,
                     "; it must be a regular file of the user that runs the cluster and this "
                     "command, with mode 600"));
  }
  if (static_cast<size_t>(status.st_size) > kPeopleBytesMax) {
    return absl::FailedPreconditionError(absl::StrCat(
        path, " has more than ", kPeopleBytesMax, " bytes; delete the lines of revoked tickets"));
  }
  std::string text(status.st_size, '\0');
  if (!ReadAllAt(file.get(), text, 0)) return PeopleFailure("read", path);
  return text;
}

// Comments and damaged lines stay as they are.
absl::Status EditPeople(const std::string& folder,
                        absl::FunctionRef<absl::Status(const People&, PeopleLines&)> edit) {
  const std::string path = folder + "/" + kPeopleFile;
  const FileDescriptor lock(
      open((path + ".lock").c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (lock.get() < 0 || flock(lock.get(), LOCK_EX) != 0) return PeopleFailure("lock", path);
  const absl::StatusOr<std::string> text = ReadPeopleText(path);
  if (!text.ok()) return text.status();
  PeopleLines lines = LinesOfPeople(*text);
  if (absl::Status edited = edit(ParsePeople(*text), lines); !edited.ok()) return edited;
  return ReplaceFile(path, absl::StrJoin(lines, "\n") + "\n");
}

}  // namespace

People ParsePeople(std::string_view text) {
  People people;
  std::set<std::string> revoked;
  size_t number = 0;
  for (const std::string& line : LinesOfPeople(text)) {
    ++number;
    const std::vector<std::string> words = WordsOfLine(line);
    if (words.empty() || words[0].starts_with('#')) continue;
    if (const std::optional<Invitation> invitation = ParseInvitation(words, number)) {
      if (invitation->is_revoked) revoked.insert(invitation->public_key);
      people.invitations.push_back(*invitation);
    } else {
      people.damaged_lines.push_back(number);
    }
  }
  for (Invitation& each : people.invitations) each.is_revoked = revoked.contains(each.public_key);
  return people;
}

absl::StatusOr<People> ReadPeople(const std::string& folder) {
  const absl::StatusOr<std::string> text = ReadPeopleText(folder + "/" + kPeopleFile);
  if (!text.ok()) return text.status();
  return ParsePeople(*text);
}

std::string DamageText(const std::string& folder, const People& people) {
  constexpr size_t kLinesShownMax = 10;
  std::vector<size_t> lines = people.damaged_lines;
  if (lines.empty()) return "";
  const char* const more = lines.size() > kLinesShownMax ? " and others" : "";
  lines.resize(std::min(lines.size(), kLinesShownMax));
  return absl::StrCat(folder, "/", kPeopleFile, " is damaged in line",
                      lines.size() > 1 ? "s " : " ", absl::StrJoin(lines, ", "), more,
                      "; such a line admits no key");
}

std::string PeopleFolderOf(const std::string& key_file) {
  std::error_code error;
  return std::filesystem::absolute(key_file, error).parent_path();
}

absl::Status CheckTicketName(const std::string& name) {
  if (IsTicketName(name)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "invalid name '", Printable(name, kTypedBytesShown),
      "' (expected up to 64 of a-z, 0-9, '.', '_' and '-', with a letter or digit first)"));
}

absl::StatusOr<KeyPair> Invite(const std::string& folder, const Bearer& bearer) {
  if (absl::Status named = CheckTicketName(bearer.name); !named.ok()) return named;
  KeyPair key = RandomKeyPair();
  const absl::Status added = EditPeople(folder, [&](const People& people, PeopleLines& lines) {
    for (const Invitation& each : people.invitations) {
      if (each.is_revoked || each.bearer.name != bearer.name) continue;
      return absl::InvalidArgumentError(
          absl::StrCat(bearer.name, " has had a valid ticket since ", each.date,
                       "; to replace it, first run: fanmill revoke ", bearer.name));
    }
    if (people.invitations.size() >= kTicketsMax) {
      return absl::InvalidArgumentError(
          absl::StrCat(folder, "/", kPeopleFile, " has ", kTicketsMax,
                       " tickets, the maximum; delete the lines of revoked ones"));
    }
    lines.push_back(InvitationLine({bearer, TodayInUtc(), false, key.public_key}));
    return absl::OkStatus();
  });
  if (!added.ok()) return added;
  return key;
}

absl::Status SetTrust(const std::string& folder, const std::string& name, bool is_trusted) {
  return EditPeople(folder, [&](const People& people, PeopleLines& lines) {
    for (Invitation each : people.invitations) {
      if (each.bearer.name != name || each.bearer.role != KeyRole::kPerson || each.is_revoked)
        continue;
      each.bearer.is_trusted = is_trusted;
      lines[each.line - 1] = InvitationLine(each);
      return absl::OkStatus();
    }
    return absl::NotFoundError(
        absl::StrCat("no person '", Printable(name, kTypedBytesShown),
                     "' has a valid ticket; fanmill people lists the names"));
  });
}

absl::Status Revoke(const std::string& folder, const std::string& name) {
  const absl::StatusOr<People> before = ReadPeople(folder);
  if (!before.ok()) return before.status();
  const auto is_named = [&name](const Invitation& each) { return each.bearer.name == name; };
  if (std::ranges::none_of(before->invitations, is_named)) {
    return absl::NotFoundError(absl::StrCat(folder, "/", kPeopleFile, " has no ticket of '",
                                            Printable(name, kTypedBytesShown),
                                            "'; fanmill people lists the names"));
  }
  return EditPeople(folder, [&](const People& people, PeopleLines& lines) {
    for (Invitation each : people.invitations) {
      if (!is_named(each)) continue;
      each.is_revoked = true;
      lines[each.line - 1] = InvitationLine(each);
    }
    return absl::OkStatus();
  });
}

}  // namespace fanmill
