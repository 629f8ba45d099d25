// Job::software and Job::container. R209
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "fanmill/client.h"
#include "tests/cluster/local_cluster.h"

namespace fanmill {
namespace {

TEST(ClientSoftware, SendsAnEnvironmentAndRefusesWrongValues) {
  LocalCluster servers{{.workers = 1}};
  setenv("FANMILL_CACHE", (servers.folder() + "/cache").c_str(), 1);
  servers.StartAll();
  Cluster cluster({.controller = servers.address(), .patience = kPatience});
  const std::string folder = servers.folder() + "/env";
  std::filesystem::create_directories(folder + "/conda-meta");
  std::filesystem::create_directories(folder + "/bin");
  std::ofstream(folder + "/bin/greet") << "#!/bin/sh\necho hello $1\n";
  std::filesystem::permissions(folder + "/bin/greet", std::filesystem::perms::owner_all);

  const auto expect_refusal = [&cluster](const Job& job, const char* text) {
    EXPECT_THAT([&] { cluster.Open(job); },
                testing::ThrowsMessage<Error>(testing::HasSubstr(text)));
  };
  expect_refusal({.command = {"true"}, .software = folder + "/bin"}, "conda-meta");
  expect_refusal({.command = {"true"}, .container = "-v"}, "Job::container '-v'");
  expect_refusal({.command = {"true"}, .software = folder, .container = "lab"}, "excludes");
  expect_refusal({.handler = "noop", .software = folder}, "Job::handler");

  Batch batch = cluster.Open({.command = {"greet"}, .hold = true, .software = folder});
  EXPECT_EQ(batch.id(), 1);
  std::filesystem::remove_all(folder);
  batch.Add("mill");
  batch.Close();
  batch.Start();
  const Result result = batch.Next().value_or(Result());
  EXPECT_EQ(result.value, "hello mill\n") << result.error;
}

}  // namespace
}  // namespace fanmill
