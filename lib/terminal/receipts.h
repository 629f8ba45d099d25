// Receipts: shows which members of a cluster confirm that they have stopped, each fact once.
#ifndef FANMILL_LIB_TERMINAL_RECEIPTS_H_
#define FANMILL_LIB_TERMINAL_RECEIPTS_H_

#include <set>
#include <string>
#include <utility>

#include "lib/client/cluster.h"

namespace fanmill::cli {

// "worker 3 (node3:17)".
std::string NameOf(const pb::Member& member);

class Receipts {
 public:
  // `stop_command` stops the running tasks too; empty if they are being stopped.
  explicit Receipts(std::string stop_command = "") : stop_command_(std::move(stop_command)) {}

  void Show(const client::Members& members, const std::string& waiting);
  // Those that have never confirmed.
  client::Members Missing(const client::Members& members) const;
  // `what`: the subject that should have stopped; `then`: a sentence to append. Returns the exit
  // code.
  int ShowMissing(const client::Members& members, const std::string& what,
                  const std::string& then = "") const;

 private:
  void ShowRunning(const client::Members& members);

  const std::string stop_command_;
  bool said_running_ = false;
  bool said_waiting_ = false;
  std::set<std::string> told_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_LIB_TERMINAL_RECEIPTS_H_
