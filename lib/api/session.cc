#include "lib/api/session.h"

#include "lib/api/arguments.h"
#include "lib/api/errors.h"
#include "lib/core/printable.h"

namespace fanmill::client {

Session::Call::Call(Session& session) : session_(session) {
  if (getpid() != session.process_) {
    ThrowInvalid(
        "this Cluster was created before a fork, and its connections work only in the parent "
        "process; create a new Cluster in the child");
  }
  if (session.busy_.test_and_set(std::memory_order_acquire)) {
    ThrowInvalid(
        "this Cluster is busy with another call; create a Cluster for each thread, and do not use "
        "it in on_waiting");
  }
  session.RestorePatience();
}

Session::Session(const ClusterOptions& options)
    : options_(OptionsOf(options)),
      on_waiting_(options.on_waiting),
      cluster_(OrThrow(Cluster::Connect(options_))) {
  OrThrow(cluster_->Listen());
}

void Session::ReportWaiting(uint32_t batch, const std::string& reason) const {
  if (on_waiting_) on_waiting_(batch, Printable(reason, kMessageBytesMax));
}

}  // namespace fanmill::client
