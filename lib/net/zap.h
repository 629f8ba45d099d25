// ZapHandler: the doorkeeper of every bound socket in a context that asks for one. Without it
// libzmq admits anybody who speaks CURVE or PLAIN; this one admits only the cluster's key and valid
// tickets. A lane refuses a person's ticket; without a key, it demands its password.
//
// Without a key, the other sockets admit every connection of ZMTP 3. They have a doorkeeper all
// the same, because libzmq then refuses ZMTP 1.0 and 2.0. ZMTP 1.0 has no greeting: the text of an
// HTTP request, which any web page can send to this machine, would count as frames.
#ifndef FANMILL_LIB_NET_ZAP_H_
#define FANMILL_LIB_NET_ZAP_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <thread>
#include <vector>
#include <zmq.hpp>

#include "lib/net/keys.h"
#include "lib/net/known_tickets.h"

namespace fanmill {

inline constexpr char kZapDomain[] = "fanmill";
inline constexpr char kWorkersDomain[] = "fanmill-workers";  // of lanes with a key
// The User-Id of a connection with the cluster's key. That of a ticket is its public key.
inline constexpr std::string_view kClusterUser = "cluster";
// A lane's domain is this and its password, so that its doorkeeper need not know what lanes exist.
inline constexpr char kLaneDomainPrefix[] = "lane-";

class ZapHandler {
 public:
  // Answers from the moment this returns. REQUIRES: the context has no other handler.
  // Without a key, it refuses CURVE. `tickets` outlives the handler, or is null.
  ZapHandler(zmq::context_t& context, const std::optional<KeyPair>& cluster,
             KnownTickets* tickets = nullptr);
  // REQUIRES: the context was shut down.
  ~ZapHandler();

  uint64_t refused() const { return refused_; }
  // From now on it is logged who comes with a key of its own though it knows the cluster's: at the
  // first, and then ever more rarely. Whoever has the file of another cluster fails before anybody
  // is asked; and a worker that was away may well knock at its old lane.
  void LogStrangers() { logs_ = true; }

 private:
  void NoteStranger(const std::vector<std::string>& frames);
  void Serve(zmq::socket_t socket);
  // These return the User-Id, or "" to refuse the connection.
  std::string Identify(const std::vector<std::string>& frames) const;
  std::string IdentifyKey(const std::string& key, const std::string& domain) const;

  const std::string cluster_key_;  // its public half; empty: none
  KnownTickets* const tickets_;
  std::atomic<uint64_t> refused_ = 0;
  std::atomic<bool> logs_ = false;
  uint64_t strangers_ = 0;  // that were to be logged
  std::thread thread_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_ZAP_H_
