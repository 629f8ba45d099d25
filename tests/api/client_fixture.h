// A real cluster with one worker, and a client of it.
#ifndef FANMILL_TESTS_API_CLIENT_FIXTURE_H_
#define FANMILL_TESTS_API_CLIENT_FIXTURE_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <functional>
#include <map>
#include <string>

#include "fanmill/client.h"
#include "tests/cluster/local_cluster.h"

namespace fanmill {

inline void ExpectError(Error::Kind kind, const std::string& text,
                        const std::function<void()>& call) {
  try {
    call();
    ADD_FAILURE() << "expected an error: " << text;
  } catch (const Error& error) {
    EXPECT_EQ(error.kind(), kind) << error.what();
    EXPECT_THAT(error.what(), testing::HasSubstr(text));
  }
}

inline std::map<uint64_t, Result> ByTask(Batch batch) {
  std::map<uint64_t, Result> results;
  for (const Result& result : batch.Results())
    EXPECT_TRUE(results.emplace(result.task, result).second);
  return results;
}

class Client : public testing::Test {
 protected:
  ClusterOptions Start() {
    setenv("FANMILL_CACHE", (servers.folder() + "/cache").c_str(), 1);
    servers.StartAll();
    return {.controller = servers.address(),
            .patience = kPatience,
            .on_waiting = [this](uint32_t, const std::string& reason) { on_waiting(reason); }};
  }

  LocalCluster servers{{.workers = 1}};
  std::function<void(const std::string&)> on_waiting = [](const std::string&) {};
  const ClusterOptions options = Start();
  Cluster cluster{options};
  const Job echo{.command = {"printf", "%s"}};
};

}  // namespace fanmill

#endif  // FANMILL_TESTS_API_CLIENT_FIXTURE_H_
