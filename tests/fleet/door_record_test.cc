// The option --door of `fanmill up`.
#include "fleet/record/door_record.h"

#include <gtest/gtest.h>

#include "fleet/record/cluster_settings.h"

namespace fanmill::fleet {
namespace {

TEST(Door, KeepsItsNameUnresolved) {
  for (const char* text : {"mill.invalid:7000", "127.0.0.1:1", "[::1]:65535"}) {
    EXPECT_EQ(ParseDoor(text).value_or(Address()).ForPeople(), text);
  }
}

TEST(Door, NeedsAPlainNameAndAPort) {
  for (const char* text :
       {"", "mill", "7000", ":7000", "mill:", "mill:0", "mill:65536", "mill:+1", "mill:1 ", "a b:1",
        "a\n:1", "-a:1", "$(a):1", "::1", "0.0.0.0:1", "[::]:1", "tcp://a:1", "ipc:///a"}) {
    EXPECT_FALSE(ParseDoor(text).has_value()) << text;
  }
  EXPECT_TRUE(ParseDoor(std::string(253, 'a') + ":1").has_value());
  EXPECT_FALSE(ParseDoor(std::string(300, 'a') + ":1").has_value());
}

TEST(Door, ReplacesTheRememberedAddressOfANewClusterOnly) {
  const Request remembered{.settings = {.place = {.address = "head", .port = 22000}},
                           .hosts = {{"n1"}}};
  const Request typed{.settings = {.door = "mill:7000"}};
  EXPECT_EQ(StillApplying(remembered, typed, ClusterState::kNone).settings.place,
            Place{.port = 22000});
  EXPECT_EQ(StillApplying(remembered, typed, ClusterState::kRunning).settings.place,
            remembered.settings.place);
}

}  // namespace
}  // namespace fanmill::fleet
