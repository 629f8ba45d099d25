// The public client as a colleague uses it.
#include <gmock/gmock.h>

#include <cstdlib>
#include <fstream>

#include "fanmill/client.h"
#include "lib/net/key_file.h"
#include "lib/net/keys.h"
#include "tests/cluster/local_cluster.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

TEST(ClientWithTicket, PassesASecretThroughTheDoorUntilItIsRevoked) {  // R227 R228 R237
  const TempDir keys;
  ASSERT_TRUE(MakeKeyFile(keys / "key").ok());
  LocalCluster servers({.workers = 1, .key = keys / "key"});
  servers.StartAll();
  const RunningCommand door =
      StartCommand({Executable("fanmill-relay"), "--door", "0", "--state",
                    servers.folder() + "/state", "--address-file", keys / "port"},
                   keys / "relay", "");
  std::string address;
  ASSERT_TRUE(WaitUntil([&] { return static_cast<bool>(std::ifstream(keys / "port") >> address); }))
      << door.Err();
  WriteFile(keys / "door", "localhost" + address.substr(address.rfind(':')));
  const std::string ticket = servers.Fanmill({"invite", "guest"}).out;
  ASSERT_THAT(ticket, testing::HasSubstr(" door "));
  ASSERT_TRUE(CreateKeyText(keys / "ticket", ticket).ok());

  setenv("LATE_TOKEN", "abc", 1);  // The worker has not inherited it.
  Cluster cluster({.key_file = keys / "ticket", .patience = kPatience});
  const Job job{.command = {"printenv"}, .secrets = {"LATE_TOKEN"}};
  Batch batch = cluster.Submit(job, {"LATE_TOKEN"});
  std::string printed;
  for (const Result& result : batch.Results()) printed += result.value;
  EXPECT_EQ(printed, "abc\n");

  ASSERT_EQ(servers.Fanmill({"revoke", "guest"}).exit_code, 0);
  EXPECT_THAT([&] { cluster.Submit(job, {"LATE_TOKEN"}); },
              testing::ThrowsMessage<Error>(testing::HasSubstr("revoked")));
}

}  // namespace

}  // namespace fanmill
