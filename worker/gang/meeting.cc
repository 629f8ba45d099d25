#include "worker/gang/meeting.h"

#include <algorithm>
#include <cerrno>
#include <set>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/net/knock.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr Duration kAttemptTimeMax = Seconds(8);
constexpr Duration kAttemptPauseMax = Millis(200);
constexpr Duration kLastMessagesPatience = Seconds(5);
// Each part sends at most a kReady and a kEnd early. A launcher repeats its message.
constexpr size_t kEarlyMessagesMax = 16 * size_t{kPartsMax};

std::string CureFor(const absl::Status& error) {
  const std::string firewall =
      "A firewall may block it: open all TCP ports between these hosts, because MPI and PyTorch "
      "also choose ports of their own";
  if (absl::IsNotFound(error)) return firewall + ". If it is open, check the other part's worker";
  return firewall + ". If the hosts share no network, choose others with --on";
}

}  // namespace

absl::StatusOr<Meeting> Meeting::Open(const v1::GangPlace& place, uint32_t own, Duration patience) {
  absl::StatusOr<Mesh> mesh = Mesh::Open(place.key());
  if (!mesh.ok()) return mesh.status();
  return Meeting(place, own, patience, *std::move(mesh));
}

Meeting::Meeting(v1::GangPlace place, uint32_t own, Duration patience, Mesh mesh)
    : place_(std::move(place)),
      own_(own),
      patience_(patience),
      began_(Now()),
      mesh_(std::move(mesh)) {}

// Each step ends later than the one before it. The part that knows the cause thus fails first.
absl::Status Meeting::Attend() {
  if (absl::Status listens = Listen(); !listens.ok()) return listens;
  for (uint32_t step = 1; step < count(); ++step) {
    const uint32_t part = (own_ + step) % count();
    if (absl::Status reached = Reach(part); !reached.ok()) return reached;
    Send(part, {PartMessage::Kind::kHello, own_});
  }
  if (const auto absent = AwaitAll(PartMessage::Kind::kHello, began_ + patience_ * 10 / 9)) {
    return absl::UnavailableError(
        NoWayText(*absent, own_) +
        ". That address may lead it to another machine or program, as behind a NAT or in a "
        "container; connect the workers through a network that the hosts share, or choose other "
        "hosts with --on");
  }
  SendToOthers({PartMessage::Kind::kReady, own_});
  if (const auto absent = AwaitAll(PartMessage::Kind::kReady, began_ + patience_ * 11 / 9)) {
    return absl::UnavailableError(absl::StrCat(NameOf(own_), " has waited in vain for ",
                                               NameOf(*absent),
                                               ", which some part cannot reach; see their errors"));
  }
  return absl::OkStatus();
}

absl::Status Meeting::Listen() {
  Address address = AddressOf(own_);
  std::optional<OpenPort> port = ListenWithin(address.host, {address.port, address.port});
  // The command may need FANMILL_PORT, and would name neither the host nor the cure.
  if (port.has_value() && own_ == 0) {
    address.port = static_cast<uint16_t>(place_.port());
    if (!ListenWithin(address.host, {address.port, address.port}).has_value())
      return CannotListen(address, errno);
  }
  return port.has_value() ? mesh_.Listen(*std::move(port)) : CannotListen(address, errno);
}

absl::Status Meeting::CannotListen(const Address& address, int error) const {
  return absl::UnavailableError(absl::StrCat(
      NameOf(own_), " cannot listen on ", address.ForPeople(), ": ", ErrorText(error),
      error == EADDRINUSE ? "; end the program that has this port, or run the command again, which "
                            "then gets another port"
                          : "; if the address of the host has changed, restart its worker"));
}

// A plain connection comes first, because libzmq reports no errors, and retries only slowly.
absl::Status Meeting::Reach(uint32_t part) {
  const Address address = AddressOf(part);
  const Duration attempt_time = std::min(kAttemptTimeMax, patience_ / 6);
  for (Duration pause = Millis(1);; pause = std::min(2 * pause, kAttemptPauseMax)) {
    const bool is_last = Now() + attempt_time >= began_ + patience_;
    const absl::Status tried = ConnectPlain(address, attempt_time).status();
    if (tried.ok()) return mesh_.Connect(part, address);
    if (is_last && Now() >= began_ + patience_) {
      return absl::UnavailableError(
          absl::StrCat(NoWayText(own_, part), ": ", tried.message(), ". ", CureFor(tried)));
    }
    WaitFor(pause);
  }
}

std::optional<uint32_t> Meeting::AwaitAll(PartMessage::Kind kind, Instant deadline) {
  std::set<uint64_t> absent;
  for (uint32_t part = 0; part < count(); ++part) {
    if (part != own_) absent.insert(part);
  }
  const auto count_in = [&](const Arrival& arrival) {
    if (arrival.message.kind == kind) absent.erase(arrival.message.number);
    return arrival.message.kind == kind;
  };
  std::erase_if(early_, count_in);
  while (!absent.empty()) {
    std::optional<Arrival> arrival = ReceiveNew(deadline, -1);
    if (!arrival.has_value()) return *absent.begin();
    if (!count_in(*arrival) && early_.size() < kEarlyMessagesMax)
      early_.push_back(*std::move(arrival));
  }
  return std::nullopt;
}

bool Meeting::HasLeft(uint32_t part) const {
  return absl::IsNotFound(ConnectPlain(AddressOf(part), kAttemptTimeMax).status());
}

void Meeting::Send(uint32_t part, const PartMessage& message) {
  mesh_.Send(part, PackPartMessage(message));
}

void Meeting::SendToOthers(const PartMessage& message) {
  for (uint32_t part = 0; part < count(); ++part) {
    if (part != own_) Send(part, message);
  }
  mesh_.LingerFor(kLastMessagesPatience);
}

void Meeting::Reply(uint64_t connection, const PartMessage& message) {
  mesh_.Reply(connection, PackPartMessage(message));
}

std::optional<Meeting::Arrival> Meeting::Receive(Instant deadline, int other_fd) {
  if (early_.empty()) return ReceiveNew(deadline, other_fd);
  Arrival first = std::move(early_.front());
  early_.pop_front();
  return first;
}

std::optional<Meeting::Arrival> Meeting::ReceiveNew(Instant deadline, int other_fd) {
  while (const std::optional<Mesh::Incoming> incoming = mesh_.Receive(deadline, other_fd)) {
    if (std::optional<PartMessage> message = ParsePartMessage(incoming->bytes, count()))
      return Arrival{incoming->connection, *std::move(message)};
  }
  return std::nullopt;
}

Address Meeting::AddressOf(uint32_t part) const {
  return {place_.addresses(static_cast<int>(part)), static_cast<uint16_t>(place_.port() + 1), ""};
}

std::string Meeting::NameOf(uint32_t part) const {
  return absl::StrCat(Printable(place_.hosts(static_cast<int>(part)), kNameBytesMax), " (part ",
                      part, ")");
}

std::string Meeting::NoWayText(uint32_t from, uint32_t to) const {
  return absl::StrCat(NameOf(from), " cannot reach ", NameOf(to), " at ",
                      AddressOf(to).ForPeople());
}

}  // namespace fanmill
