#include "lib/net/known_tickets.h"

#include <spdlog/spdlog.h>
#include <sys/stat.h>

#include "lib/net/people.h"
#include "lib/net/trace.h"
#include "lib/os/clock.h"

namespace fanmill {

KnownTickets::Entry KnownTickets::Find(std::string_view public_key, Duration age_max) {
  const std::lock_guard lock(mutex_);
  Refresh(age_max);
  const auto found = entries_.find(public_key);
  return found == entries_.end() ? Entry() : found->second;
}

bool KnownTickets::HasAny() {
  const std::lock_guard lock(mutex_);
  Refresh(kUsualAge);
  return !entries_.empty();
}

void KnownTickets::Refresh(Duration age_max) {
  const Instant now = Now();
  if (now < checked_ + age_max) return;
  checked_ = now;
  struct stat file = {};
  lstat((folder_ + "/" + kPeopleFile).c_str(), &file);  // A missing file has only zeros.
  const decltype(version_) version(file.st_ino, file.st_size, file.st_ctim.tv_sec,
                                   file.st_ctim.tv_nsec);
  if (version == version_) return;

  const absl::StatusOr<People> people = ReadPeople(folder_);
  // After any error, the last list stays, because refused workers would stop their tasks.
  if (absl::IsUnavailable(people.status())) return;
  version_ = version;
  if (!people.ok())
    return spdlog::error("event=people text={}", Quoted(std::string(people.status().message())));
  entries_.clear();
  for (const Invitation& each : people->invitations) {
    entries_[each.public_key] = {std::make_shared<const Bearer>(each.bearer), !each.is_revoked};
  }
  spdlog::info("event=people tickets={} damaged_lines={}", entries_.size(),
               people->damaged_lines.size());
}

}  // namespace fanmill
