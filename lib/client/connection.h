// Connection: the conversations behind a Cluster (control, intake, facts), and the one way to ask
// in them: say it, wait, say it again. Each may die alone, so each is watched alone: where
// something was said and nothing at all was heard for a while, its socket is made anew, and no
// other. Internal to lib/client.
#ifndef FANMILL_LIB_CLIENT_CONNECTION_H_
#define FANMILL_LIB_CLIENT_CONNECTION_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/client/known_batches.h"
#include "lib/client/options.h"
#include "lib/core/instant.h"
#include "lib/core/wire.h"
#include "lib/net/client_sockets.h"
#include "lib/net/keys.h"

namespace fanmill {
class StoreLink;
}

namespace fanmill::client {

// For who is silent in a cluster that is being shut down: most likely it has left.
inline constexpr Duration kLeavingPatience = Seconds(1);

inline absl::Status BatchIsLost(uint32_t batch) {
  return absl::FailedPreconditionError(LostBatchText(batch));
}

class Connection {
 public:
  static absl::StatusOr<std::unique_ptr<Connection>> Open(const Options& options);

  // Repeats `request` on the channel until `accept` returns true for an answer, or the patience is
  // over (kUnavailable, naming who did not answer). Answers not accepted are dropped.
  // The patience does not run while a flow moves, and a flow's request goes again only after a
  // loss.
  using Accept = std::function<bool(const v1::Envelope&)>;
  absl::StatusOr<v1::Envelope> Ask(Channel channel, v1::Envelope& request, const Accept& accept);
  // Accepts the reply of this kind that has the request's `id`, which is never 0.
  template <typename Reply>
  absl::StatusOr<v1::Envelope> Ask(Channel channel, v1::Envelope& request,
                                   const Reply& (v1::Envelope::*kind)() const, uint64_t id) {
    return Ask(channel, request, [=](const auto& each) { return (each.*kind)().request() == id; });
  }
  // One command to the controller; its error text becomes kNotFound when there is no such batch,
  // else kFailedPrecondition.
  absl::StatusOr<v1::CommandReply> Command(v1::Command::Verb verb, uint32_t batch);
  absl::StatusOr<v1::CommandReply> Command(const v1::Command& command);  // `request` is filled in
  // Sends one read to the sink, and fills in `request`. The reply may have an error text.
  absl::StatusOr<v1::ReadReply> Read(v1::ReadRequest read);

  // Fills the header and sends, without waiting for an answer; on a new socket when the
  // conversation has been silent for too long.
  absl::Status Send(Channel channel, v1::Envelope& request);
  absl::StatusOr<std::optional<v1::Envelope>> Receive(Channel channel, Duration timeout);
  // Does what Send does about a silence, but sends only a mark. See Dealer::SendMark.
  absl::Status SendMark(Channel channel);
  Transit TransitOf(Channel channel) const;
  // Several writers may share the connection. Until CloseInbox, Receive copies each Appended of the
  // batch to the inbox, so that no reply is lost while the caller waits for another one.
  std::deque<v1::Appended>& OpenInbox(uint32_t batch) { return inboxes_[batch]; }
  void CloseInbox(uint32_t batch) { inboxes_.erase(batch); }
  // Returns kUnimplemented if a server is below kRevision. Send makes this check for each request
  // that opens or changes a batch. R153
  absl::Status RequireCurrentServers();
  absl::Status ConnectServers();  // as in Cluster
  // Starts the handshakes of the control channel and of these ones, and does not wait. It uses the
  // ports that Options::known has, or those of the next welcome or look-up.
  void Prepare(const std::vector<Channel>& channels);
  Duration RoundTrip() const;  // to the farthest server; see Dealer::round_trip
  // Returns how long to wait, if `near` suits a near cluster. Requests do this with their patience.
  Duration Stretch(Duration near) const;
  // Returns the sink's endpoint for facts. `again`: asks the controller whether it has moved.
  absl::StatusOr<std::string> FindSink(bool again);
  KnownBatches& known() const { return *options_.known; }
  std::shared_ptr<ClientSockets> sockets() const { return sockets_; }  // It may be null.
  std::shared_ptr<StoreLink>& store_link() { return store_link_; }  // The first Store creates it.
  const Identity& self() const { return self_; }
  const KeyPair* key() const { return key_.get(); }  // null: none
  bool HasTicket() const;
  // At the end of its patience, a request starts again if the rule returns true. A caller that has
  // shortened the patience handles the silence itself, so the rule does not apply.
  void OnSilence(std::function<bool()> rule) { keeps_waiting_ = std::move(rule); }
  bool KeepsWaitingFor(Channel channel);
  // Examines the port of the server that was silent last, which may take two seconds.
  enum class Port { kAbsent, kStalled, kRefusesKey, kAdmits };
  Port ExaminePort() const;
  // Returns the error that ends all waiting: an interrupt, or the refusal of the ticket.
  absl::Status Interrupted() const;
  // Says Hello, and hears from then on whether the cluster is being shut down.
  absl::Status Listen();
  // Whether it is, or was. Then nobody's silence is given the whole patience.
  bool ShutdownHeard();
  const Options& options() const { return options_; }
  void SetPatience(Duration patience) { options_.patience = patience; }
  uint64_t NextRequest() { return ++request_; }

 private:
  static constexpr Duration kRepeatEvery = Millis(500);
  static constexpr Duration kNewSocketAfter = Seconds(2);
  static constexpr size_t kReasonBytesMax = 300;

  struct Conversation {
    bool IsFound() const { return !endpoint.empty() && !is_guess; }

    std::string endpoint;  // empty: not looked up yet
    std::unique_ptr<Dealer> dealer;
    std::optional<Instant> unanswered_since;
    bool is_guess = false;  // It is prepared, but the controller has not named the endpoint yet.
  };

  explicit Connection(Options options);
  absl::StatusOr<v1::Envelope> AskFor(Duration patience, Channel channel, v1::Envelope& request,
                                      const Accept& accept);
  absl::StatusOr<v1::CommandReply> CommandFor(Duration patience, v1::Command command);
  bool Repeats(const absl::Status& status);
  absl::Status Find(const std::vector<Channel>& channels);
  bool LeadTo(Channel channel, const std::string& port);
  void OnState(const v1::ClusterState& state);
  void OnRevision(uint32_t revision);
  absl::Status ServersAreTooOld();
  absl::Status OpenDealer(Channel channel);
  absl::StatusOr<Dealer*> DealerFor(Channel channel);
  absl::StatusOr<Dealer*> DealerToAsk(Channel channel);
  absl::Status MindSilence(Channel channel);
  absl::Status LookUp(std::vector<Channel> channels, Duration patience);
  absl::Status GiveUp(Channel channel, Duration waited);
  std::string Silent(Channel channel, Duration waited) const;
  static const char* WhoAnswers(Channel channel);

  Options options_;
  std::unique_ptr<KeyPair> key_;
  absl::Status revoked_;
  std::shared_ptr<ClientSockets> sockets_;  // null until the first one is needed
  std::shared_ptr<StoreLink> store_link_;
  Identity self_;
  std::map<Channel, Conversation> conversations_;
  std::map<uint32_t, std::deque<v1::Appended>> inboxes_;
  std::unique_ptr<Ear> ear_;  // null: does not listen
  std::function<bool()> keeps_waiting_;
  Channel silent_ = Channel::kControl;
  bool shutdown_heard_ = false;
  std::optional<Instant> current_at_;  // of the controller's last reply, if no server was too old
  Instant replaced_at_ = kNever;  // when another cluster replied, until its servers have joined
  uint64_t request_ = 0;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_CONNECTION_H_
