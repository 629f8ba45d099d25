// The part of Connection that explains why a server does not reply.
#include "absl/strings/str_cat.h"
#include "lib/client/connection.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"
#include "lib/net/address.h"
#include "lib/net/door.h"
#include "lib/net/file_room.h"
#include "lib/net/knock.h"
#include "lib/net/listener.h"
#include "lib/os/user.h"

namespace fanmill::client {
namespace {

constexpr Duration kPortPatience = Seconds(1);
constexpr Duration kDoorPatience = Millis(300);

// Names the owner of the port if it is another user of this machine. With sudo, the cluster is
// often that of the user who typed the command.
std::string OtherOwner(const std::string& endpoint) {
  const absl::StatusOr<Address> address = ParseEndpoint(endpoint);
  if (!address.ok() || !IsLocal(*address)) return "";
  const std::optional<uid_t> owner = ListenerOwner(*address);
  if (!owner.has_value() || *owner == geteuid()) return "";
  return absl::StrCat(" The process at that address belongs to ", UserName(*owner), ".");
}

}  // namespace

// The bearer of a ticket cannot start a server, and does not use the servers' own addresses.
absl::Status Connection::GiveUp(Channel channel, Duration waited) {
  silent_ = channel;
  if (absl::Status room = CheckFreeFiles(kFilesOfSocket); !room.ok()) return room;
  if (!HasTicket()) return absl::UnavailableError(Silent(channel, waited));
  if (self_.cluster == 0 && waited > kNewSocketAfter) {
    const absl::Status tried = TryTicket(*key_, kPortPatience);
    if (!tried.ok()) return absl::UnavailableError(tried.message());
  }
  return absl::UnavailableError(absl::StrCat(
      "the ", WhoAnswers(channel), " of the cluster at ", options_.controller,
      " did not answer within ", FormatDuration(waited), ". To find the cause: fanmill doctor"));
}

std::string Connection::Silent(Channel channel, Duration waited) const {
  const char* const who = WhoAnswers(channel);
  const Conversation& conversation = conversations_.at(channel);
  const bool may_be_refused = key_ != nullptr && self_.cluster == 0 && waited > kNewSocketAfter;
  if (may_be_refused && ExaminePort() == Port::kRefusesKey) {
    return absl::StrCat("the cluster at ", conversation.endpoint, " does not accept the key ",
                        Printable(options_.key_file, kReasonBytesMax), ".",
                        OtherOwner(conversation.endpoint),
                        " Check that the --key file belongs to this cluster. After fanmill down, a "
                        "cluster gets a new key, unless it was started with fanmill up --keep-key");
  }
  const Address address = ParseEndpoint(conversation.endpoint).value_or(Address());
  if (options_.inside == nullptr && waited > kNewSocketAfter) {
    const Knock knock = KnockAt(address, Stretch(kDoorPatience));
    if (knock.answer == Knock::Answer::kFull)
      return absl::StrCat("the ", who, " at ", conversation.endpoint, " is full: ", knock.detail,
                          "; ", kFullCure);
  }
  if (self_.cluster == 0 && waited > kNewSocketAfter && IsDoor(address, Stretch(kDoorPatience))) {
    return absl::StrCat(options_.controller,
                        " is the door of a cluster, which needs a ticket. Ask its administrator "
                        "for one, and run: fanmill join FILE");
  }
  std::string text =
      absl::StrCat("no ", who, " answered at ", conversation.endpoint, " within ",
                   FormatDuration(waited), " (asked every ", FormatDuration(kRepeatEvery), ").");
  if (conversation.dealer != nullptr) {
    if (const std::string bad = conversation.dealer->LastBadFrame(); !bad.empty()) {
      absl::StrAppend(&text, " A message from that address was invalid (",
                      Printable(bad, kReasonBytesMax), ").");
    }
  }
  absl::StrAppend(&text, OtherOwner(conversation.endpoint));
  if (options_.is_temporary) return text;
  if (channel == Channel::kControl) {
    absl::StrAppend(
        &text,
        " Start a cluster with: fanmill up; or pass the address of your running one with"
        " --controller HOST[:PORT] or FANMILL_CONTROLLER.");
  } else {
    absl::StrAppend(&text,
                    " If a firewall or a tunnel passes only some ports, let the cluster use a "
                    "single one: fanmill up --door NAME:PORT.");
    absl::StrAppend(&text, " If the ", who, " has stopped, start it again with: fanmill-", who,
                    " --controller ", options_.controller, ".");
  }
  if (key_ == nullptr) {
    absl::StrAppend(&text, " If the cluster has a key, pass it with --key FILE.");
  } else {
    absl::StrAppend(&text, " Check that the --key file belongs to this cluster. The key is from ",
                    Printable(options_.key_file, kReasonBytesMax), ".");
  }
  return text + " To find the cause: fanmill doctor";
}

Connection::Port Connection::ExaminePort() const {
  if (!conversations_.contains(silent_)) return Port::kAbsent;
  const auto address = ParseEndpoint(conversations_.at(Channel::kControl).endpoint);
  const auto server = ParseEndpoint(conversations_.at(silent_).endpoint);
  if (!address.ok() || !server.ok()) return Port::kAbsent;
  const bool is_controller = silent_ == Channel::kControl;
  const Duration patience = Stretch(kPortPatience);
  const auto knock = [&] {
    if (key_ == nullptr || key_->door().empty()) return KnockAt(*server, patience).answer;
    return KnockThrough(*address, is_controller ? kPortOfController : server->port, patience)
        .answer;
  };
  Knock::Answer answer = knock();
  if (answer == Knock::Answer::kZeromq) {
    if (!is_controller || IsAdmitted(*address, key_.get(), kPortPatience)) return Port::kAdmits;
    answer = knock();  // It may have stalled or ended meanwhile.
  }
  if (answer == Knock::Answer::kZeromq) return Port::kRefusesKey;
  return answer == Knock::Answer::kMute ? Port::kStalled : Port::kAbsent;
}

const char* Connection::WhoAnswers(Channel channel) {
  switch (channel) {
    case Channel::kIntake:
      return "ventilator";
    case Channel::kFacts:
      return "sink";
    default:
      return "controller";
  }
}

}  // namespace fanmill::client
