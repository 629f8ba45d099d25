// Sends every kind of message with every kind of key, over real sockets.
#include <gmock/gmock.h>

#include <set>

#include "absl/strings/str_cat.h"
#include "lib/core/routes.h"
#include "lib/net/client_sockets.h"
#include "lib/net/people.h"
#include "tests/core/sample_messages.h"
#include "tests/net/script_node.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

using Deliveries = std::set<std::string>;

constexpr Channel kChannelsToServers[] = {Channel::kResults, Channel::kAcks,   Channel::kControl,
                                          Channel::kLease,   Channel::kIntake, Channel::kFacts};

std::string DeliveryOf(const pb::Envelope& envelope) {
  return absl::StrCat(pb::Role_Name(envelope.role()), " ",
                      envelope.has_command() ? pb::Command::Verb_Name(envelope.command().verb())
                                             : std::string(BodyName(envelope.body_case())));
}

// Returns each body with each claimed role, and each verb. Another test demands a sample of every
// body.
std::vector<Sample> EveryKindOfMessage() {
  std::vector<Sample> all;
  for (Sample sample : SampleMessages()) {
    pb::Envelope& envelope = sample.envelope;
    if (envelope.has_heartbeat())
      envelope.mutable_heartbeat()->set_leaving(true);  // for a guardian
    for (int role = pb::Role_MIN; role <= pb::Role_MAX; ++role) {
      envelope.set_role(static_cast<pb::Role>(role));
      if (!envelope.has_command()) all.push_back(sample);
      for (int verb = 0; envelope.has_command() && verb <= pb::Command::Verb_MAX; ++verb) {
        envelope.mutable_command()->set_verb(static_cast<pb::Command::Verb>(verb));
        all.push_back(sample);
      }
    }
  }
  std::erase_if(all, [](const Sample& each) { return each.channel == Channel::kLane; });
  return all;
}

class KeyRoles : public testing::Test {
 protected:
  KeyPair TicketFor(KeyRole role) {
    const Bearer bearer{"guest", role};
    KeyPair key = *Invite(people_, bearer);
    key.ticket = Ticket{"", false, cluster_.public_key, bearer};
    return key;
  }

  void ConnectWith(const KeyPair& key) {
    client_ = *Sockets::Open({key});
    for (const Channel channel : kChannelsToServers) {
      lines_.try_emplace(channel, channel, false,
                         *client_->Connect(channel, *loop_.Bind(channel, AnyPort())));
    }
  }

  // Sends all kinds, and then a frame that marks the end of each channel.
  void SendEverything() {
    for (const Sample& sample : EveryKindOfMessage()) {
      ASSERT_EQ(lines_.at(sample.channel).Send(0, FrameOf(sample.envelope)), Sent::kTaken);
    }
    for (auto& [channel, line] : lines_) line.Send(0, Frame::Own(""));
  }

  // Returns the messages that reach the node.
  Deliveries Deliver(const std::string& bearer) {
    SendEverything();
    ScriptNode node;
    node.done = [&] {
      return std::ranges::count(node.Heard<BadFrame>(), "not a Fanmill message",
                                &BadFrame::reason) == std::ssize(lines_);
    };
    loop_.Run(node);
    EXPECT_FALSE(node.gave_up);
    Deliveries deliveries;
    for (const Wire& wire : node.Heard<Wire>()) {
      EXPECT_EQ(wire.bearer == nullptr ? "" : wire.bearer->name, bearer);
      deliveries.insert(DeliveryOf(*wire.envelope));
    }
    return deliveries;
  }

  // Runs the server until the condition holds. No message may reach its node.
  void DeliverNothingUntil(std::function<bool()> condition) {
    ScriptNode node;
    node.tick_every = Millis(1);
    node.done = std::move(condition);
    loop_.Run(node);
    EXPECT_FALSE(node.gave_up);
    EXPECT_THAT(node.Heard<Wire>(), testing::IsEmpty());
  }

  const TempDir folder_;
  const std::string people_ = folder_ / ".";
  const KeyPair cluster_ = RandomKeyPair();
  const std::unique_ptr<Sockets> server_ =
      *Sockets::Open({.key = cluster_, .people_folder = people_});
  Loop loop_{*server_};
  std::unique_ptr<Sockets> client_;
  std::map<Channel, Line> lines_;
};

TEST_F(KeyRoles, TheClustersKeySendsEveryValidMessage) {  // R226
  Deliveries valid;
  for (const Sample& sample : EveryKindOfMessage()) {
    if (std::holds_alternative<Wire>(Decode(sample.channel, FrameOf(sample.envelope))))
      valid.insert(DeliveryOf(sample.envelope));
  }
  ConnectWith(cluster_);
  EXPECT_EQ(Deliver(""), valid);
}

TEST_F(KeyRoles, APersonSendsOnlyTheseMessages) {  // R226 R229
  ConnectWith(TicketFor(KeyRole::kPerson));
  EXPECT_EQ(Deliver("guest"),
            (Deliveries{"CLIENT Hello",        "CLIENT STATUS",        "CLIENT START",
                        "CLIENT CANCEL",       "CLIENT REPORT",        "CLIENT ENDPOINTS",
                        "CLIENT ProbeRequest", "CLIENT OpenBatch",     "CLIENT AppendTasks",
                        "CLIENT Seal",         "CLIENT ValuesRequest", "CLIENT ActivityRequest",
                        "CLIENT SteerBatch",   "CLIENT Estimates",     "CLIENT OutputRequest",
                        "CLIENT ReadRequest",  "CLIENT PruneRequest",  "CLIENT StoreRequest",
                        "CLIENT Slice",        "CLIENT Credit"}));
}

TEST_F(KeyRoles, AWorkerSendsOnlyTheseMessages) {  // R226
  ConnectWith(TicketFor(KeyRole::kWorker));
  EXPECT_EQ(
      Deliver("guest"),
      (Deliveries{"WORKER Hello", "WORKER Heartbeat", "WORKER ResultChunk", "WORKER OutputPart",
                  "WORKER ProbeEcho", "WORKER LeaseHello", "WORKER LeaseReport", "WORKER Finished",
                  "WORKER SpecRequest", "WORKER OutputReply", "WORKER StoreRequest", "WORKER Slice",
                  "WORKER Credit", "GUARDIAN Heartbeat", "GUARDIAN DeathReport"}));
}

// A new message fails here until it is either in the table of tickets or in this list.
TEST(KeyRoleTable, LeavesOnlyTheseMessagesOfClientsAndWorkersToTheClustersKey) {
  Deliveries reserved;
  for (const auto& [channel, envelope] : EveryKindOfMessage()) {
    const bool is_client = envelope.role() == pb::CLIENT;
    const bool is_worker = (envelope.role() == pb::WORKER || envelope.role() == pb::GUARDIAN) &&
                           !envelope.has_command();
    if ((!is_client && !is_worker) || WhyAstray(channel, envelope) != nullptr) continue;
    if (!MaySend(is_client ? KeyRole::kPerson : KeyRole::kWorker, envelope))
      reserved.insert(DeliveryOf(envelope));
  }
  EXPECT_EQ(reserved, (Deliveries{"CLIENT Heartbeat", "CLIENT NONE", "CLIENT SHUTDOWN",
                                  "CLIENT SHUTDOWN_NOW", "WORKER StoreReply"}));
}

TEST_F(KeyRoles, ARevokedTicketSendsNothingOnItsOpenConnections) {  // R227
  const KeyPair key = TicketFor(KeyRole::kWorker);
  ConnectWith(key);
  ASSERT_FALSE(Deliver("guest").empty());
  ASSERT_TRUE(Revoke(people_, "guest").ok());
  DeliverNothingUntil([&] { return !server_->tickets()->Find(key.public_key).is_valid; });
  SendEverything();
  auto unanswered = std::ranges::count_if(EveryKindOfMessage(), [](const Sample& each) {
    return RefuserOn(each.channel) != pb::ROLE_UNKNOWN;
  });
  DeliverNothingUntil([&] {
    for (const Channel channel : {Channel::kControl, Channel::kIntake, Channel::kFacts}) {
      while (const std::optional<Received> reply = lines_.at(channel).Receive()) {
        if (std::get<Wire>(Decode(channel, reply->frame)).envelope->refused().is_revoked())
          --unanswered;
      }
    }
    return unanswered <= 0;
  });
}

TEST_F(KeyRoles, ARevokedTicketOpensNoConnectionAlthoughItsNameIsInvitedAgain) {  // R227
  const KeyPair key = TicketFor(KeyRole::kPerson);
  ASSERT_TRUE(Revoke(people_, "guest").ok());
  TicketFor(KeyRole::kPerson);
  ConnectWith(key);
  DeliverNothingUntil([&] { return server_->refused() > lines_.size(); });  // One is the self-test.
}

TEST_F(KeyRoles, ALaneRefusesAPerson) {  // R226
  const Sockets::Bound lane = *server_->Bind(Channel::kLane, AnyPort(), 5);
  const uint64_t before = server_->refused();
  client_ = *Sockets::Open({TicketFor(KeyRole::kPerson)});
  const zmq::socket_t pull = *client_->Connect(Channel::kLane, lane.address, {}, 5);
  DeliverNothingUntil([&] { return server_->refused() > before; });
}

}  // namespace

}  // namespace fanmill
