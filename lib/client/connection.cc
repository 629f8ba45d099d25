#include "lib/client/connection.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/duration_text.h"
#include "lib/core/flow/conversations.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/status_macros.h"
#include "lib/net/address.h"
#include "lib/net/distance.h"
#include "lib/net/hub.h"
#include "lib/net/knock.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/os/user.h"

namespace fanmill::client {
namespace {

constexpr Duration kWaitSliceMax = Millis(100);  // how soon an interrupt is noticed
constexpr Duration kLookUpSoon = Micros(200);    // doubled each time, up to:
constexpr Duration kLookUpEvery = Millis(50);
// For where a silent conversation goes on: without the controller it goes on where it was.
constexpr Duration kLookUpAgainPatience = Millis(500);

v1::Command CommandOf(v1::Command::Verb verb, uint32_t batch) {
  v1::Command command;
  command.set_verb(verb);
  command.set_batch(batch);
  return command;
}

// A small request is only a question. The server ignores it while its reply is on the way. R249
bool MayRepeat(const v1::Envelope& request, Instant sent, const Transit& transit) {
  if (request.ByteSizeLong() <= kSliceBytesMin) return !transit.has_unsent && !transit.is_under_way;
  return transit.settled > sent;
}

// Appends, seals and uploads need no check, because they follow an OpenBatch.
bool ChangesBatch(const v1::Envelope& request) {
  const v1::Command::Verb verb = request.command().verb();
  return request.has_open_batch() || request.has_steer() || request.has_prune_request() ||
         verb == v1::Command::START || verb == v1::Command::CANCEL;
}

std::string PortIn(const v1::ClusterState& state, Channel channel) {
  return channel == Channel::kIntake ? state.ventilator().intake() : state.sink().facts();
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
    RETURN_IF_ERROR(FindCluster(options.controller, options.key_file,
                                {options.insecure_network, options.patience, options.interrupted}));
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

absl::Status Connection::ConnectServers() {
  const std::vector<Channel> channels = {Channel::kIntake, Channel::kFacts};
  Prepare(channels);
  return Find(channels);
}

// The first use of a channel reports any error.
void Connection::Prepare(const std::vector<Channel>& channels) {
  if (options_.inside != nullptr) return;
  OpenDealer(Channel::kControl).IgnoreError();
  for (const Channel channel : channels) {
    Conversation& conversation = conversations_[channel];
    if (conversation.endpoint.empty()) {
      LeadTo(channel, known().PortOf(options_.controller, channel));
      conversation.is_guess = true;
    }
    if (!conversation.endpoint.empty()) OpenDealer(channel).IgnoreError();
  }
}

// Returns false if the port is unknown.
bool Connection::LeadTo(Channel channel, const std::string& port) {
  if (port.empty()) return false;
  Conversation& conversation = conversations_[channel];
  if (conversation.endpoint != port) conversation = {port, nullptr, std::nullopt};
  conversation.is_guess = false;
  return true;
}

void Connection::OnState(const v1::ClusterState& state) {
  for (const Channel channel : {Channel::kIntake, Channel::kFacts}) {
    const std::string port = PortIn(state, channel);
    known().LearnPort(options_.controller, channel, port);
    if (conversations_[channel].is_guess && LeadTo(channel, port))
      OpenDealer(channel).IgnoreError();
  }
}

absl::Status Connection::OpenDealer(Channel channel) {
  Conversation& conversation = conversations_[channel];
  if (conversation.dealer != nullptr) return absl::OkStatus();
  if (options_.inside != nullptr) {
    conversation.dealer = options_.inside->ConnectDealer(channel);
    return absl::OkStatus();
  }
  if (sockets_ == nullptr) {
    ASSIGN_OR_RETURN(sockets_, ClientSockets::Open(key_.get(), options_.insecure_network));
  }
  ASSIGN_OR_RETURN(conversation.dealer, sockets_->ConnectDealer(channel, conversation.endpoint));
  return absl::OkStatus();
}

absl::StatusOr<Dealer*> Connection::DealerFor(Channel channel) {
  const Conversation& conversation = conversations_[channel];
  if (!conversation.IsFound() && channel != Channel::kControl) {
    Prepare({channel});
    RETURN_IF_ERROR(LookUp({channel}, options_.patience));
  }
  RETURN_IF_ERROR(OpenDealer(channel));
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

Duration Connection::RoundTrip() const {
  Duration longest{0};
  for (const auto& [channel, conversation] : conversations_) {
    if (conversation.dealer != nullptr)
      longest = std::max(longest, conversation.dealer->round_trip());
  }
  return longest;
}

Duration Connection::Stretch(Duration near) const {
  return near + kRoundTripsPerWait * RoundTrip();
}

// libzmq may have given up on that socket for ever, or who listens may have moved.
absl::Status Connection::MindSilence(Channel channel) {
  Conversation& conversation = conversations_[channel];
  if (!conversation.unanswered_since.has_value() ||
      Now() - std::max(*conversation.unanswered_since, TransitOf(channel).moved) <=
          Stretch(kNewSocketAfter)) {
    return absl::OkStatus();
  }
  if (channel != Channel::kControl) {
    conversation.unanswered_since.reset();
    const absl::Status found = LookUp({channel}, kLookUpAgainPatience);
    if (absl::IsCancelled(found)) return found;
    if (!found.ok() && Now() > After(replaced_at_, options_.patience)) {  // R3
      return absl::FailedPreconditionError(
          absl::StrCat("the controller at ", options_.controller,
                       " has returned with an empty state, and has no ", WhoAnswers(channel),
                       ". Restart it with its previous --state"));
    }
  }
  if (TransitOf(channel).is_in_use) return absl::OkStatus();
  conversation.unanswered_since.reset();
  conversation.dealer.reset();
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
      OnState(reply->state());
      std::erase_if(channels,
                    [&](Channel each) { return LeadTo(each, PortIn(reply->state(), each)); });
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

absl::StatusOr<std::string> Connection::FindSink(bool again) {
  const Conversation& sink = conversations_[Channel::kFacts];
  if (sink.IsFound() && !again) return sink.endpoint;
  const absl::Status found =
      again ? LookUp({Channel::kFacts}, kLookUpAgainPatience) : Find({Channel::kFacts});
  if (!sink.IsFound() || absl::IsCancelled(found)) return found;
  return sink.endpoint;
}

absl::Status Connection::Interrupted() const {
  const bool now = options_.interrupted && options_.interrupted();
  return now ? absl::CancelledError("interrupted") : revoked_;
}

bool Connection::HasTicket() const { return key_ != nullptr && key_->ticket.has_value(); }

absl::Status Connection::Send(Channel channel, v1::Envelope& request) {
  if (!known().OnRequest(request)) return BatchIsLost(StampedBatch(request));
  if (ChangesBatch(request)) {
    RETURN_IF_ERROR(DealerFor(channel).status());  // A server's revision is known once it is found.
    RETURN_IF_ERROR(RequireCurrentServers());
  }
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
    const Duration stretched = Stretch(limit());
    if (Now() < begun + stretched) return true;
    const Transit transit = TransitOf(channel);
    return transit.is_under_way || Now() < transit.moved + stretched;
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
    const Instant repeat = Now() + kRepeatEvery + 2 * RoundTrip();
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
  return GiveUp(channel, limit() + std::chrono::floor<std::chrono::seconds>(Stretch(Duration{0})));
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
  OnRevision(welcome.revision());
  if (self_.cluster == 0) self_.cluster = welcome.cluster();
  if (self_.cluster == welcome.cluster()) OnState(welcome.state());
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
  OnRevision(reply.revision());
  // The signal may have come before the ear was connected.
  if (ear_ != nullptr && reply.wish() != v1::RUN) shutdown_heard_ = true;
  if (reply.no_such_batch()) return absl::NotFoundError(reply.error());
  const bool has_phase = !reply.batches().empty() && reply.batches(0).only_phase();  // R159
  if (!reply.error().empty() && !has_phase) return absl::FailedPreconditionError(reply.error());
  if (reply.state().has_ventilator() && reply.state().has_sink()) replaced_at_ = kNever;
  return std::move(*answer->mutable_command_reply());
}

}  // namespace fanmill::client
