#include "lib/api/session.h"

#include <algorithm>

#include "lib/api/arguments.h"
#include "lib/api/errors.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/os/clock.h"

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

bool Session::AllPartsKnowFiles() {  // R175
  constexpr Duration kAnswerLasts = Seconds(10);
  if (Now() < ask_for_parts_at_) return all_know_files_;
  const absl::StatusOr<pb::CommandReply> status = cluster_->LastStatus(OwnName(*cluster_));
  if (!status.ok()) return all_know_files_;
  std::set<uint32_t> revisions;
  for (const pb::Member& member : status->members()) {
    if (member.role() == pb::WORKER && !member.gone()) revisions.insert(member.revision());
  }
  if (revisions.empty()) return all_know_files_ = false;
  if (status->revision() > 0) ask_for_parts_at_ = Now() + kAnswerLasts;
  return all_know_files_ = std::min(status->revision(), *revisions.begin()) >= kRevisionFiles;
}

void Session::ReportWaiting(uint32_t batch, const std::string& reason) const {
  if (on_waiting_) on_waiting_(batch, Printable(reason, kMessageBytesMax));
}

}  // namespace fanmill::client
