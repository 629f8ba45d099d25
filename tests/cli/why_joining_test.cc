#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "lib/client/status.h"

namespace fanmill::client {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

// A ventilator and a sink on the host "head", and a worker on `host` that is not ready.
struct Joining {
  explicit Joining(const std::string& host) {
    status.mutable_state()->mutable_ventilator()->set_lease("tcp://10.0.0.1:21004");
    status.mutable_state()->mutable_sink()->set_results("tcp://10.0.0.1:21002");
    for (const v1::Role role : {v1::VENTILATOR, v1::SINK, v1::WORKER}) {
      status.add_members()->set_role(role);
      status.mutable_members()->rbegin()->set_host(role == v1::WORKER ? host : "head");
    }
  }
  std::string Why() const { return WhyJoining(status, status.members(2)).text; }

  v1::CommandReply status;
};

TEST(WhyJoining, NamesThePartThatIsMissingOrSilent) {
  Joining cluster("node");
  cluster.status.mutable_members(1)->set_gone(true);
  EXPECT_EQ(cluster.Why(), "no contact with the sink");
  cluster.status.mutable_members(0)->set_role(v1::CLIENT);
  EXPECT_EQ(cluster.Why(), "there is no ventilator; start one with fanmill-ventilator");
}

TEST(WhyJoining, NamesAnAddressThatTheWorkerCannotReach) {
  Joining cluster("node");
  cluster.status.mutable_state()->mutable_sink()->set_results("tcp://127.0.0.1:21002");
  EXPECT_EQ(cluster.Why(),
            "the sink listens on 127.0.0.1:21002, which other machines cannot reach; restart it "
            "with --listen ADDRESS");
  Joining here("head");
  here.status.mutable_state()->mutable_sink()->set_results("tcp://127.0.0.1:21002");
  EXPECT_THAT(here.Why(), HasSubstr("connecting to"));
}

TEST(WhyJoining, NamesTheAddressesIfNothingIsKnownToBeWrong) {
  EXPECT_EQ(Joining("node").Why(),
            "connecting to the ventilator (10.0.0.1:21004) and the sink (10.0.0.1:21002)");
}

TEST(WhyJoining, IsEmptyForAWorkerThatIsReadyOrGone) {
  Joining cluster("node");
  cluster.status.mutable_members(2)->set_ready(true);
  EXPECT_THAT(cluster.Why(), IsEmpty());
  cluster.status.mutable_members(2)->set_ready(false);
  cluster.status.mutable_members(2)->set_gone(true);
  EXPECT_THAT(cluster.Why(), IsEmpty());
  EXPECT_THAT(WhyJoining(cluster.status, cluster.status.members(0)).text, IsEmpty());
}

}  // namespace
}  // namespace fanmill::client
