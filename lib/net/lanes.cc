#include "lib/net/lanes.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/core/count_text.h"
#include "lib/net/file_room.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

// Of one lane: its socket, its listener, its worker's connection, and one that is just coming.
constexpr uint64_t kFilesPerLane = 4;
// For clients, and for the process's own files.
constexpr uint64_t kFilesReserved = 128;
constexpr uint32_t kSocketsReserved = 32;

uint32_t PortCount(const LaneOptions& options) {
  const bool any = !options.listen.tcp() || options.ports.first == 0;
  return any ? 0 : options.ports.last - options.ports.first + 1u;
}

}  // namespace

std::optional<uint16_t> PortPool::Take(Instant now) {
  if (used_ < count_) return static_cast<uint16_t>(first_ + (skip_ + used_++) % count_);
  if (resting_.empty() || resting_.front().until > now) return std::nullopt;
  const uint16_t port = resting_.front().port;
  resting_.pop_front();
  return port;
}

void PortPool::GiveBack(uint16_t port, Instant now) {
  resting_.push_back({port, After(now, kPortRest)});
}

uint32_t LaneCapacity(uint64_t files_max, uint32_t sockets_max, uint32_t ports) {
  const uint64_t by_files = (files_max - std::min(files_max, kFilesReserved)) / kFilesPerLane;
  const uint64_t by_sockets = sockets_max - std::min(sockets_max, kSocketsReserved);
  const uint64_t by_ports = ports == 0 ? UINT32_MAX : ports;
  return static_cast<uint32_t>(std::min({by_files, by_sockets, by_ports}));
}

absl::Status CheckFileLimitForLanes(uint64_t workers, bool has_twins) {
  const uint64_t needed =
      std::max(kFilesReserved + workers * kFilesPerLane,
               has_twins ? kFilesReserved + workers * (kFilesPerLane + 1) - kFilesPerLane : 0);
  const uint64_t limit = OriginalFileLimit().rlim_max;
  if (limit >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the limit of ", limit, " open files is too low: the ventilator needs ", needed,
                   " for ", CountText(workers, "worker"), "; raise the hard limit (ulimit -Hn)"));
}

Lanes::Lanes(Sockets& sockets, LaneOptions options)
    : sockets_(sockets),
      options_(std::move(options)),
      pool_(options_.ports.first, options_.ports.last),
      capacity_(LaneCapacity(options_.files_max, kSocketsMax, PortCount(options_))) {}

absl::Status Lanes::NoRoom() const {
  return absl::ResourceExhaustedError(absl::StrCat(
      lanes_.size(), " workers are connected, the maximum for the limit of open files (",
      options_.files_max,
      ") and the number of lane ports; raise ulimit -n or widen --lane-ports of the "
      "ventilator"));
}

absl::StatusOr<Sockets::Bound> Lanes::BindOnRange(uint64_t lane, Instant now) {
  absl::Status last;
  for (uint32_t tries = 0; tries < PortCount(options_); ++tries) {
    const std::optional<uint16_t> port = pool_.Take(now);
    if (!port.has_value()) break;
    Address address = options_.listen;
    address.port = *port;
    absl::StatusOr<Sockets::Bound> bound = sockets_.Bind(Channel::kLane, address, lane);
    if (bound.ok()) return bound;
    last = bound.status();
    pool_.GiveBack(*port, now);
  }
  return absl::ResourceExhaustedError(absl::StrCat(
      "no free port for another worker in ", options_.ports.first, "-", options_.ports.last,
      last.ok() ? "" : absl::StrCat(" (", last.message(), ")"),
      "; the port of a worker that left is free again after ", kPortRest.count() / 1'000'000,
      " s; if that is too long, widen --lane-ports of the ventilator"));
}

absl::StatusOr<std::string> Lanes::Open(uint64_t lane, Instant now) {
  FANMILL_CHECK(Find(lane) == nullptr, "a lane is opened once");
  const bool twins_fit = kFilesReserved + lanes_.size() * (kFilesPerLane + 1) < options_.files_max;
  if (lanes_.size() >= capacity_ || (!twins_fit && sockets_.LanesHaveTwins())) return NoRoom();
  if (absl::Status room = CheckFreeFiles(kFilesOfSocket); !room.ok()) return room;
  absl::StatusOr<Sockets::Bound> bound = absl::UnknownError("");
  if (PortCount(options_) > 0) {
    bound = BindOnRange(lane, now);
  } else {
    Address address = options_.listen;
    address.port = 0;
    if (!address.path.empty()) absl::StrAppend(&address.path, ".lane-", absl::Hex(lane));
    bound = sockets_.Bind(Channel::kLane, address, lane);
  }
  if (!bound.ok()) return bound.status();
  Address told = bound->address;
  const uint16_t port = told.port;
  if (told.tcp() && !options_.advertise_host.empty()) told.host = options_.advertise_host;
  lanes_.emplace(lane, Lane{Line(Channel::kLane, true, std::move(bound->socket)), port});
  return told.Endpoint();
}

void Lanes::Close(uint64_t lane, Instant now) {
  const auto found = lanes_.find(lane);
  if (found == lanes_.end()) return;
  if (PortCount(options_) > 0) pool_.GiveBack(found->second.port, now);
  lanes_.erase(found);
}

Line* Lanes::Find(uint64_t lane) {
  const auto found = lanes_.find(lane);
  return found == lanes_.end() ? nullptr : &found->second.line;
}

void Lanes::TouchAll() {
  for (auto& [lane, each] : lanes_) each.line.Touch();
}

}  // namespace fanmill
