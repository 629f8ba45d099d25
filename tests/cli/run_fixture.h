// Run: `fanmill run` by the real executable, for tests. Expects that it leaves nothing behind.
#ifndef FANMILL_TESTS_CLI_RUN_FIXTURE_H_
#define FANMILL_TESTS_CLI_RUN_FIXTURE_H_

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "tests/cluster/local_cluster.h"
#include "tests/process/marked.h"

namespace fanmill {

// A folder of its own, and a mark on every process that comes of it.
class Run : public ::testing::Test {
 protected:
  Run() {
    std::string made = ::testing::TempDir() + "fanmill-run-test-XXXXXX";
    EXPECT_NE(mkdtemp(made.data()), nullptr);
    folder_ = made;
    setenv("FANMILL_STATE", (folder_ + "/state").c_str(), 1);
    const size_t equals = mark_.entry().find('=');
    setenv(mark_.entry().substr(0, equals).c_str(), mark_.entry().c_str() + equals + 1, 1);
  }
  ~Run() override {
    EXPECT_TRUE(WaitUntil([this] { return mark_.Bearers().empty(); })) << "a process is left";
    for (const std::string& run : Kept()) {
      EXPECT_TRUE(Exists("state/run/" + run + "/run.json")) << "nothing can be done with " << run;
    }
    unsetenv("FANMILL_STATE");
    std::filesystem::remove_all(folder_);
  }

  RunningCommand Start(std::vector<std::string> words, const std::string& input = "") {
    words.insert(words.begin(), {Executable("fanmill"), "run"});
    return StartCommand(words, folder_ + "/command" + std::to_string(++commands_), input);
  }
  Finished Of(std::vector<std::string> words, const std::string& input = "") {
    return Start(std::move(words), input).Wait();
  }
  std::string TextOf(const std::string& name) const {
    std::ifstream file(folder_ + "/" + name);
    std::ostringstream text;
    text << file.rdbuf();
    return text.str();
  }
  // The runs that can be gone on with.
  std::vector<std::string> Kept() const {
    std::vector<std::string> runs;
    std::error_code error;
    for (const auto& run : std::filesystem::directory_iterator(folder_ + "/state/run", error)) {
      runs.push_back(run.path().filename());
    }
    return runs;
  }
  bool Exists(const std::string& name) const {
    return std::filesystem::exists(folder_ + "/" + name);
  }

  Mark mark_;
  std::string folder_;
  int commands_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_TESTS_CLI_RUN_FIXTURE_H_
