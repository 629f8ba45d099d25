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

}  // namespace
}  // namespace fanmill::cli
