// The kind of the reason why a batch waits, as the client reads it and prints it. R152
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "cli/batch/status_json.h"
#include "lib/client/status.h"

namespace fanmill::cli {
namespace {

// Returns the line of `fanmill list --json` for a batch with this reason.
std::string LineWithReason(const std::string& sentence, int kind = pb::WAIT_NONE) {
  pb::CommandReply status;
  status.add_batches()->set_waiting(sentence);
  status.mutable_batches(0)->set_wait_kind(static_cast<pb::WaitKind>(kind));
  return BatchLines(client::BatchesOf(status), {});
}

auto HasWaitingKind(const std::string& name) {
  return testing::HasSubstr("\"waiting_kind\":\"" + name + "\"");
}

TEST(WaitKind, IsEmptyWhileTheBatchMoves) { EXPECT_THAT(LineWithReason(""), HasWaitingKind("")); }

TEST(WaitKind, CountsMoreThanTheSentence) {
  EXPECT_THAT(LineWithReason("waiting to retry", pb::WAIT_NO_WORKER), HasWaitingKind("no_worker"));
}

TEST(WaitKind, IsOtherIfALaterVersionHasAddedIt) {
  EXPECT_THAT(LineWithReason("waiting to retry", 99), HasWaitingKind("other"));
}

TEST(WaitKind, FollowsFromTheSentenceOfAnOlderCluster) {
  const std::pair<const char*, const char*> all[] = {
      {"held; to start it: fanmill start 1", "held"},
      {"waiting for workers with handler 'exec': 0 of 2 ready", "no_worker"},
      {"waiting for workers with handler 'exec': 10 of 20 ready", "few_workers"},
      {"waiting for workers with handler 'exec': none is ready; start one", "no_worker"},
      {"waiting for a sink; start one with fanmill-sink", "server"},
      {"no contact with the ventilator for 7 s: check the network", "server"},
      {"the sink is waiting for its disk to write results", "sink_disk"},
      {"no space left for results in /data (see fanmill-sink --disk)", "sink_full"},
      {"no contact with worker n1; 1 long task may still run there", "silent_worker"},
      {"waiting for workers to reconnect after the ventilator's restart", "silent_worker"},
      {"waiting to retry 2 tasks, the first in 3 s", "back_off"},
      {"waiting for more tasks from the submitter", "submitter"},
      {"waiting for more tasks from the submitter, which cannot be reached", "submitter_gone"},
      {"the cluster is shutting down", "shutdown"},
      {"all slots are taken", "other"}};
  for (const auto& [sentence, kind] : all) {
    EXPECT_THAT(LineWithReason(sentence), HasWaitingKind(kind));
  }
}

}  // namespace
}  // namespace fanmill::cli
