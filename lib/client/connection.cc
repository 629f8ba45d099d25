#include "lib/client/connection.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/duration_text.h"
#include "lib/core/flow/conversations.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/net/address.h"
#include "lib/net/door.h"
#include "lib/net/hub.h"
#include "lib/net/knock.h"
#include "lib/net/listener.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/os/user.h"

namespace fanmill::client {
namespace {

constexpr Duration kRepeatEvery = Millis(500);
constexpr Duration kNewSocketAfter = Seconds(2);
constexpr Duration kWaitSliceMax = Millis(100);  // how soon an interrupt is noticed
constexpr Duration kLookUpSoon = Micros(200);    // doubled each time, up to:
constexpr Duration kLookUpEvery = Millis(50);
// For where a silent conversation goes on: without the controller it goes on where it was.
constexpr Duration kLookUpAgainPatience = Millis(500);
constexpr Duration kPortPatience = Seconds(1);
constexpr Duration kDoorPatience = Millis(300);
constexpr size_t kReasonBytesMax = 300;

v1::Command CommandOf(v1::Command::Verb verb, uint32_t batch) {
  v1::Command command;
  command.set_verb(verb);
  command.set_batch(batch);
  return command;
}

// A small request is only a question. The server ignores it while its reply is on the way. R249
bool MayRepeat(const v1::Envelope& request, Instant sent, const Transit& transit) {
  if (!transit.has_flows) return true;
  if (request.ByteSizeLong() <= kSliceBytesMin) return !transit.has_unsent && !transit.is_under_way;
  return transit.settled > sent;
}

const char* WhoAnswers(Channel channel) {
  switch (channel) {
    case Channel::kIntake:
      return "ventilator";
    case Channel::kFacts:
      return "sink";
    default:
      return "controller";
  }
}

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

Connection::Connection(Options options)
    : options_(std::move(options)),
      sockets_(options_.sockets),
      self_{v1::CLIENT, RandomId(), 0},
      request_(RandomId() >> 1) {}

absl::StatusOr<std::unique_ptr<Connection>> Connection::Open(const Options& given) {
  Options options = given;
  if (options.known == nullptr) options.known = std::make_shared<KnownBatches>();
  if (options.inside == nullptr && options.controller.empty()) {
    const absl::Status found = FindCluster(options.controller, options.key_file);
    if (!found.ok()) return found;
  }
  std::unique_ptr<Connection> connection(new Connection(options));
  if (!options.key_file.empty()) {
    absl::StatusOr<KeyPair> key = LoadKeyFor(options.controller, options.key_file);
    if (!key.ok()) return key.status();
    connection->key_ = std::make_unique<KeyPair>(*std::move(key));
  }
  if (options.inside != nullptr) return connection;
  absl::StatusOr<std::string> endpoint = ResolveEndpoint(options.controller, kControlPort);
  if (!endpoint.ok()) return endpoint.status();
  connection->conversations_[Channel::kControl].endpoint = *std::move(endpoint);
  return connection;
}

absl::Status Connection::OpenSockets() {
  if (sockets_ != nullptr || options_.inside != nullptr) return absl::OkStatus();
  auto sockets = ClientSockets::Open(key_.get(), options_.insecure_network);
  if (sockets.ok()) sockets_ = *std::move(sockets);
  return sockets.status();
}

absl::Status Connection::ConnectServers() {
  const std::vector<Channel> channels = {Channel::kIntake, Channel::kFacts};
  absl::Status status = Find(channels);
  for (const Channel channel : channels) {
    if (status.ok()) status = DealerFor(channel).status();
  }
  return status;
}

absl::StatusOr<Dealer*> Connection::DealerFor(Channel channel) {
  Conversation& conversation = conversations_[channel];
  if (conversation.dealer != nullptr) return conversation.dealer.get();
  if (conversation.endpoint.empty() && channel != Channel::kControl) {
    if (absl::Status found = LookUp({channel}, options_.patience); !found.ok()) return found;
  }
  if (absl::Status opened = OpenSockets(); !opened.ok()) return opened;
  absl::StatusOr<std::unique_ptr<Dealer>> dealer =
      options_.inside != nullptr ? options_.inside->ConnectDealer(channel)
                                 : sockets_->ConnectDealer(channel, conversation.endpoint);
  if (!dealer.ok()) return dealer.status();
  conversation.dealer = *std::move(dealer);
  if (conversation.has_flows) conversation.dealer->UseFlows();
  return conversation.dealer.get();
}

absl::StatusOr<Dealer*> Connection::DealerToAsk(Channel channel) {
  if (absl::Status minded = MindSilence(channel); !minded.ok()) return minded;
  absl::StatusOr<Dealer*> dealer = DealerFor(channel);
  std::optional<Instant>& since = conversations_.at(channel).unanswered_since;
  if (dealer.ok() && !since.has_value()) since = Now();
  return dealer;
}

Transit Connection::TransitOf(Channel channel) const {
  const auto found = conversations_.find(channel);
  const bool has_dealer = found != conversations_.end() && found->second.dealer != nullptr;
  return has_dealer ? found->second.dealer->transit() : Transit();
}

// libzmq may have given up on that socket for ever, or who listens may have moved.
absl::Status Connection::MindSilence(Channel channel) {
  Conversation& conversation = conversations_[channel];
  if (!conversation.unanswered_since.has_value() ||
      Now() - std::max(*conversation.unanswered_since, TransitOf(channel).moved) <=
          kNewSocketAfter) {
    return absl::OkStatus();
  }
  conversation.unanswered_since.reset();
  if (channel != Channel::kControl) {
    const absl::Status found = LookUp({channel}, kLookUpAgainPatience);
    if (absl::IsCancelled(found)) return found;
    if (!found.ok() && Now() > After(replaced_at_, options_.patience)) {  // R3
      return absl::FailedPreconditionError(
          absl::StrCat("the controller at ", options_.controller,
                       " has returned with an empty state, and has no ", WhoAnswers(channel),
                       ". Restart it with its previous --state"));
    }
  }
  if (!TransitOf(channel).is_in_use) conversation.dealer.reset();
  return absl::OkStatus();
}

bool Connection::KeepsWaitingFor(Channel channel) {
  silent_ = channel;
  return keeps_waiting_ && options_.patience >= Options().patience && !ShutdownHeard() &&
         keeps_waiting_();
}

bool Connection::Repeats(const absl::Status& status) {
  return absl::IsUnavailable(status) && KeepsWaitingFor(silent_);
}

absl::Status Connection::Find(const std::vector<Channel>& channels) {
  while (true) {
    absl::Status found = LookUp(channels, options_.patience);
    if (!Repeats(found)) return found;
  }
}

// A cluster that is just starting does not know its parts yet: that is worth the patience too.
absl::Status Connection::LookUp(std::vector<Channel> channels, Duration patience) {
  const Instant deadline = Now() + patience;
  Duration wait = kLookUpSoon;
  do {
    absl::StatusOr<v1::CommandReply> reply =
        CommandFor(patience, CommandOf(v1::Command::ENDPOINTS, 0));
    if (reply.ok()) {
      const v1::ClusterState& state = reply->state();
      std::erase_if(channels, [&](Channel channel) {
        const std::string& endpoint =
            channel == Channel::kIntake ? state.ventilator().intake() : state.sink().facts();
        if (endpoint.empty()) return false;
        Conversation& conversation = conversations_[channel];
        const bool has_flows = HasFlows(state, channel);
        if (conversation.endpoint != endpoint || conversation.has_flows != has_flows)
          conversation = {endpoint, has_flows, nullptr, std::nullopt};
        return true;
      });
      if (channels.empty()) return absl::OkStatus();
    } else if (reply.status().code() != absl::StatusCode::kFailedPrecondition) {
      return reply.status();
    }
    if (absl::Status status = Interrupted(); !status.ok()) return status;
    WaitFor(wait);
    wait = std::min(wait * 2, kLookUpEvery);
  } while (Now() < deadline);
  silent_ = channels.front();
  const char* const who = WhoAnswers(silent_);
  return absl::UnavailableError(absl::StrCat("the cluster at ", options_.controller, " has no ",
                                             who, " (waited for ", FormatDuration(patience),
                                             "). Start one with: fanmill-", who, " --controller ",
                                             options_.controller));
}

absl::StatusOr<uint32_t> Connection::Revision() {
  if (!revision_.has_value()) {
    const absl::Status found = Find({Channel::kIntake, Channel::kFacts});
    if (!found.ok()) return found;
  }
  return revision_.value_or(0);
}

absl::StatusOr<std::string> Connection::FindSink(bool again) {
  const std::string& endpoint = conversations_[Channel::kFacts].endpoint;
  if (!endpoint.empty() && !again) return endpoint;
  const absl::Status found =
      again ? LookUp({Channel::kFacts}, kLookUpAgainPatience) : Find({Channel::kFacts});
  if (endpoint.empty() || absl::IsCancelled(found)) return found;
  return endpoint;
}

absl::Status Connection::Interrupted() const {
  const bool now = options_.interrupted && options_.interrupted();
  return now ? absl::CancelledError("interrupted") : revoked_;
}

Connection::Port Connection::ExaminePort() const {
  if (!conversations_.contains(silent_)) return Port::kAbsent;
  const auto address = ParseEndpoint(conversations_.at(Channel::kControl).endpoint);
  const auto server = ParseEndpoint(conversations_.at(silent_).endpoint);
  if (!address.ok() || !server.ok()) return Port::kAbsent;
  const bool is_controller = silent_ == Channel::kControl;
  const auto knock = [&] {
    if (key_ == nullptr || key_->door().empty()) return KnockAt(*server, kPortPatience).answer;
    return KnockThrough(*address, is_controller ? kPortOfController : server->port, kPortPatience)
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

bool Connection::HasTicket() const { return key_ != nullptr && key_->ticket.has_value(); }

// The bearer of a ticket cannot start a server, and does not use the servers' own addresses.
absl::Status Connection::GiveUp(Channel channel, Duration waited) {
  silent_ = channel;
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
  if (self_.cluster == 0 && waited > kNewSocketAfter && IsDoor(address, kDoorPatience)) {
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
    absl::StrAppend(&text,
                    " Start a cluster with: fanmill up; or pass the address of a running one with"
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

absl::Status Connection::Send(Channel channel, v1::Envelope& request) {
  if (!known().OnRequest(request)) return BatchIsLost(StampedBatch(request));
  absl::StatusOr<Dealer*> dealer = DealerToAsk(channel);
  if (!dealer.ok()) return dealer.status();
  request.set_protocol(kProtocolVersion);
  request.set_role(self_.role);
  request.set_epoch(self_.epoch);
  if (options_.inside == nullptr) request.set_sender(UserOf(key_.get()));
  // The controller tells the cluster's id; whoever else answers must be of the same one.  R3
  request.set_cluster(channel == Channel::kControl ? 0 : self_.cluster);
  if ((*dealer)->Send(request)) return absl::OkStatus();
  // The other side has ended the connection, such as one without the right key.
  const Duration waited = Now() - conversations_.at(channel).unanswered_since.value_or(Now());
  const absl::Status ticket = HasTicket() ? TryTicket(*key_, options_.patience) : absl::OkStatus();
  if (absl::IsUnauthenticated(ticket)) return revoked_ = ticket;  // R227
  return GiveUp(channel, waited - waited % Millis(10));
}

absl::Status Connection::SendMark(Channel channel) {
  const absl::StatusOr<Dealer*> dealer = DealerToAsk(channel);
  if (dealer.ok()) (*dealer)->SendMark();
  return dealer.status();
}

absl::StatusOr<std::optional<v1::Envelope>> Connection::Receive(Channel channel, Duration timeout) {
  if (absl::Status status = Interrupted(); !status.ok()) return status;
  ShutdownHeard();  // what is not taken from the ear fills it
  absl::StatusOr<Dealer*> dealer = DealerFor(channel);
  if (!dealer.ok()) return dealer.status();
  std::optional<v1::Envelope> answer = (*dealer)->Receive(std::min(timeout, kWaitSliceMax));
  if (!answer.has_value()) return answer;
  conversations_.at(channel).unanswered_since.reset();
  if (answer->refused().is_revoked()) {  // R227
    return revoked_ =
               absl::UnauthenticatedError(Printable(answer->refused().reason(), kReasonBytesMax));
  }
  if (!known().OnReply(*answer)) return std::nullopt;  // The repeated request returns the error.
  if (const auto inbox = inboxes_.find(answer->appended().batch()); inbox != inboxes_.end()) {
    inbox->second.push_back(answer->appended());
  }
  return answer;
}

absl::StatusOr<v1::Envelope> Connection::Ask(Channel channel, v1::Envelope& request,
                                             const Accept& accept) {
  while (true) {
    absl::StatusOr<v1::Envelope> reply = AskFor(options_.patience, channel, request, accept);
    if (!Repeats(reply.status())) return reply;
  }
}

absl::StatusOr<v1::Envelope> Connection::AskFor(Duration patience, Channel channel,
                                                v1::Envelope& request, const Accept& accept) {
  const Instant begun = Now();
  const auto limit = [&] {
    return ShutdownHeard() ? std::min(patience, kLeavingPatience) : patience;
  };
  const auto waits = [&] {
    if (Now() < begun + limit()) return true;
    const Transit transit = TransitOf(channel);
    return transit.is_under_way || Now() < transit.moved + limit();
  };
  for (Instant sent = kNever; waits();) {
    const bool is_first = sent == kNever;
    const bool is_quiet = !is_first && Now() >= TransitOf(channel).moved + 2 * kRepeatEvery;
    if (absl::Status marked = is_quiet ? SendMark(channel) : absl::OkStatus(); !marked.ok())
      return marked;
    if (is_first || (is_quiet && MayRepeat(request, sent, TransitOf(channel)))) {
      if (absl::Status taken = Send(channel, request); !taken.ok()) return taken;
      sent = Now();
    }
    const Instant repeat = Now() + kRepeatEvery;
    while (Now() < repeat && waits()) {
      absl::StatusOr<std::optional<v1::Envelope>> answer = Receive(channel, repeat - Now());
      if (!answer.ok()) return answer.status();
      if (!answer->has_value()) continue;
      if ((*answer)->has_refused()) {  // R2, R226
        const v1::Refused& refused = (*answer)->refused();
        if (refused.request() != 0 && refused.request() != request.command().request()) continue;
        return absl::UnimplementedError(Printable(refused.reason(), kReasonBytesMax));
      }
      if (accept(**answer)) return **std::move(answer);
    }
  }
  return GiveUp(channel, limit());
}

absl::Status Connection::Listen() {
  if (ear_ != nullptr) return absl::OkStatus();
  v1::Envelope envelope;
  envelope.mutable_hello();
  absl::StatusOr<v1::Envelope> answer = Ask(
      Channel::kControl, envelope, [](const v1::Envelope& reply) { return reply.has_welcome(); });
  if (!answer.ok()) return answer.status();
  const v1::Welcome& welcome = answer->welcome();
  shutdown_heard_ = welcome.state().wish() != v1::RUN;
  const std::vector<std::string> topics = {SignalPrefix(Signal::Topic::kAll, 0)};
  absl::StatusOr<std::unique_ptr<Ear>> ear = options_.inside != nullptr
                                                 ? options_.inside->ConnectEar(topics)
                                                 : sockets_->ConnectEar(welcome.signal(), topics);
  if (ear.ok()) ear_ = *std::move(ear);
  return ear.status();
}

bool Connection::ShutdownHeard() {
  while (ear_ != nullptr && !shutdown_heard_) {
    const std::optional<Signal> signal = ear_->Receive();
    if (!signal.has_value()) break;
    shutdown_heard_ = signal->verb == Signal::Verb::kDrain || signal->verb == Signal::Verb::kKill;
  }
  return shutdown_heard_;
}

absl::StatusOr<v1::CommandReply> Connection::Command(v1::Command::Verb verb, uint32_t batch) {
  return Command(CommandOf(verb, batch));
}

absl::StatusOr<v1::CommandReply> Connection::Command(const v1::Command& command) {
  while (true) {
    absl::StatusOr<v1::CommandReply> reply = CommandFor(options_.patience, command);
    if (!Repeats(reply.status())) return reply;
  }
}

absl::StatusOr<v1::ReadReply> Connection::Read(v1::ReadRequest read) {
  const uint64_t request = NextRequest();
  read.set_request(request);
  v1::Envelope envelope;
  *envelope.mutable_read_request() = std::move(read);
  absl::StatusOr<v1::Envelope> answer =
      Ask(Channel::kFacts, envelope, &v1::Envelope::read_reply, request);
  if (!answer.ok()) return answer.status();
  return std::move(*answer->mutable_read_reply());
}

absl::StatusOr<v1::CommandReply> Connection::CommandFor(Duration patience, v1::Command command) {
  const uint64_t request = NextRequest();
  command.set_request(request);
  v1::Envelope envelope;
  *envelope.mutable_command() = std::move(command);
  absl::StatusOr<v1::Envelope> answer =
      AskFor(patience, Channel::kControl, envelope, [request](const v1::Envelope& reply) {
        return reply.has_command_reply() && reply.command_reply().request() == request;
      });
  if (!answer.ok()) return answer.status();
  if (self_.cluster != 0 && self_.cluster != answer->cluster()) replaced_at_ = Now();
  self_.cluster = answer->cluster();
  if (const uint32_t batch = envelope.command().batch(); !known().Learn(batch, answer->stamp()))
    return BatchIsLost(batch);
  const v1::CommandReply& reply = answer->command_reply();
  // The signal may have come before the ear was connected.
  if (ear_ != nullptr && reply.wish() != v1::RUN) shutdown_heard_ = true;
  if (reply.no_such_batch()) return absl::NotFoundError(reply.error());
  const bool has_phase = !reply.batches().empty() && reply.batches(0).only_phase();  // R159
  if (!reply.error().empty() && !has_phase) return absl::FailedPreconditionError(reply.error());
  if (reply.state().has_ventilator() && reply.state().has_sink()) {
    revision_ = reply.revision();
    replaced_at_ = kNever;
  }
  return std::move(*answer->mutable_command_reply());
}

}  // namespace fanmill::client
