// A run that an older version began is resumed with the values that this version read, though
// today's rules read its input in another way.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "lib/journal/crc32c.h"
#include "tests/cli/run_fixture.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;

class OlderRun : public Run {
 protected:
  Finished Resume(std::vector<std::string> words) {
    words.insert(words.begin(), {Executable("fanmill"), "continue"});
    return StartCommand(words, folder_ + "/continue" + std::to_string(++commands_), "").Wait();
  }
  // Begins a run of tasks that wait for the file go, and kills it once all values were read.
  void BeginAndKill(std::vector<std::string> lists) {
    std::vector<std::string> words = command_;
    words.insert(words.end(), lists.begin(), lists.end());
    RunningCommand run = Start(words);
    ASSERT_TRUE(WaitUntil([this] {
      return Resume({"--list"}).out.find(" 3  ") !=
             std::string::npos;  // of which more may come: 3+
    })) << run.Err();
    for (const pid_t pid : mark_.Bearers()) kill(pid, SIGKILL);
    run.Wait();
  }
  // Writes down that the run has read its values from this file, by these rules. The first
  // version has no number for them.
  void SetInput(const std::vector<std::string>& options, const std::string& text, int rules = 1) {
    std::ofstream(folder_ + "/input") << text;
    const std::string path = folder_ + "/state/run/1/run.json";
    nlohmann::json facts = nlohmann::json::parse(std::ifstream(path));
    std::vector<std::string> words = {"run", "-a", folder_ + "/input"};
    words.insert(words.end(), options.begin(), options.end());
    words.insert(words.end(), command_.begin(), command_.end());
    facts["words"] = words;
    facts["file"] = {{"size", 0}, {"mtime_ns", 0}};  // it may have changed, so that it is compared
    facts["input_rules"] = rules;
    if (rules == 1) facts.erase("input_rules");
    std::ofstream(path) << facts;
  }

  // Leaves of the progress what the first version wrote: nine numbers and their sum, twice.
  void MakeProgressOlder() {
    const std::string path = folder_ + "/state/run/1/progress-1";
    std::ifstream newer(path, std::ios::binary);
    std::ofstream older(path + ".older", std::ios::binary);
    for (const int at : {0, 4096}) {
      uint64_t fields[9] = {};
      newer.seekg(at).read(reinterpret_cast<char*>(fields), sizeof fields);
      ASSERT_TRUE(newer.good());
      const uint64_t sum = Crc32c({reinterpret_cast<const char*>(fields), sizeof fields});
      older.seekp(at).write(reinterpret_cast<const char*>(fields), sizeof fields);
      older.write(reinterpret_cast<const char*>(&sum), sizeof sum);
    }
    older.close();
    std::filesystem::rename(path + ".older", path);
  }

  const std::vector<std::string> command_ = {
      "-j1", "sh", "-c",
      "until [ -e " + folder_ + "/go ]; do sleep 0.01; done; printf '<%s>' \"$@\"", "sh"};
};

TEST_F(OlderRun, GoesOnBehindWhatItPrinted) {
  RunningCommand run =
      Start({"-j1", "--shell",
             "until [ {} = a ] || [ -e " + folder_ + "/go ]; do sleep 0.01; done; echo {}",
             ":::", "a", "b", "c"});
  ASSERT_TRUE(WaitUntil(
      [this] { return Resume({"--list"}).out.find(" 1          3 ") != std::string::npos; }));
  for (const pid_t pid : mark_.Bearers()) kill(pid, SIGKILL);
  EXPECT_EQ(run.Wait().out, "a\n");
  MakeProgressOlder();
  const std::string path = folder_ + "/state/run/1/run.json";
  nlohmann::json facts = nlohmann::json::parse(std::ifstream(path));
  for (const char* newer : {"input_rules", "printed_to"}) EXPECT_EQ(facts.erase(newer), 1u);
  std::ofstream(path) << facts;
  std::ofstream(folder_ + "/go") << "go";
  const Finished rest = Resume({"1"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(rest.out, "b\nc\n");
  EXPECT_THAT(Kept(), ::testing::IsEmpty());
}

TEST_F(OlderRun, KeepsACommandThatIsRefusedToday) {
  BeginAndKill({":::", "a", "b", "c"});
  const std::string path = folder_ + "/state/run/1/run.json";
  nlohmann::json facts = nlohmann::json::parse(std::ifstream(path));
  facts["words"] =
      std::vector<std::string>{"run", "-j1", "--shell", "echo {} &> log", ":::", "a", "b", "c"};
  facts.erase("input_rules");
  std::ofstream(path) << facts;
  std::ofstream(folder_ + "/go") << "go";
  const Finished rest = Resume({"1"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(rest.out, "<a><b><c>");
}

TEST_F(OlderRun, KeepsTheRowsOfItsTable) {
  BeginAndKill({":::", "a", "", "x\ny", ":::+", "1", "", "2"});
  SetInput({"--csv", "--colsep", ";"},
           "\xef\xbb\xbf"
           "a;1\r\n;\r\n\"x\r\ny\";2\r\n");
  std::ofstream(folder_ + "/go") << "go";
  const Finished rest = Resume({"1"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(rest.out, "<a><1><><><x\ny><2>");
}

TEST_F(OlderRun, KeepsTheBlanksAfterItsSeparators) {
  BeginAndKill({":::", "a", "b", "c", ":::+", " 1", " 2", " 3"});
  const std::string table = "x, y\na, 1\nb, 2\nc, 3\n";
  std::ofstream(folder_ + "/go") << "go";
  SetInput({"--csv", "--header"}, table, 3);
  EXPECT_THAT(Resume({"1"}).err, HasSubstr("is now 'a 1' and was 'a  1'"));
  SetInput({"--csv", "--header"}, table + "d, 4\n", 2);
  const Finished rest = Resume({"1"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(rest.out, "<a>< 1><b>< 2><c>< 3><d>< 4>");
}

TEST_F(OlderRun, KeepsTheLinesOfItsList) {
  BeginAndKill({":::",
                "\xef\xbb\xbf"
                "a",
                "", "b"});
  SetInput({"-r"},
           "\xef\xbb\xbf"
           "a\n\nc\n");
  std::ofstream(folder_ + "/go") << "go";
  EXPECT_THAT(Resume({"1"}).err,
              HasSubstr("line 3 of " + folder_ + "/input is now 'c' and was 'b'"));
  SetInput({"-r"},
           "\xef\xbb\xbf"
           "a\n\nb\n");
  EXPECT_EQ(Resume({"1"}).out,
            "<\xef\xbb\xbf"
            "a><><b>");
}

}  // namespace
}  // namespace fanmill
