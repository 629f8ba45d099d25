#include "lib/journal/state_directory.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <optional>
#include <string>
#include <thread>

#include "lib/core/epoch.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

std::string WhyNot(const std::string& path) {
  const absl::StatusOr<StateDirectory> directory = StateDirectory::Open(path);
  return directory.ok() ? "" : std::string(directory.status().message());
}

TEST(StateDirectory, KeepsItsIdAndRaisesItsEpochAtEachStart) {
  const TempDir dir;
  const std::string path = dir / "a/b/sink";
  uint64_t id = 0;
  for (uint64_t epoch = 1; epoch <= 3; ++epoch) {
    const absl::StatusOr<StateDirectory> directory = StateDirectory::Open(path);
    ASSERT_TRUE(directory.ok()) << directory.status();
    EXPECT_EQ(directory->epoch(), epoch);
    EXPECT_NE(directory->id(), 0u);
    if (epoch == 1) id = directory->id();
    EXPECT_EQ(directory->id(), id);
  }
  const absl::StatusOr<StateDirectory> other = StateDirectory::Open(dir / "a/b/ventilator");
  ASSERT_TRUE(other.ok());
  EXPECT_NE(other->id(), id);
  EXPECT_EQ(other->epoch(), 1u);
}

TEST(StateDirectory, IsForItsOwnerAlone) {
  const TempDir dir;
  const mode_t before = umask(0);
  ASSERT_EQ(WhyNot(dir / "a/sink"), "");
  umask(before);
  for (const auto& [name, mode] : std::initializer_list<std::pair<const char*, mode_t>>{
           {"a", 0700}, {"a/sink", 0700}, {"a/sink/lock", 0600}, {"a/sink/identity", 0600}}) {
    struct stat file = {};
    ASSERT_EQ(stat((dir / name).c_str(), &file), 0);
    EXPECT_EQ(file.st_mode & 07777, mode) << name;
  }
}

TEST(StateDirectory, BelongsToOneProcessAndSaysWhich) {
  const TempDir dir;
  std::optional<absl::StatusOr<StateDirectory>> first = StateDirectory::Open(dir / "sink");
  ASSERT_TRUE((*first).ok());
  EXPECT_EQ(WhyNot(dir / "sink"),
            "could not use the state directory " + dir / "sink" + ": process " +
                std::to_string(getpid()) +
                " is using it; stop that process, or choose another directory with --state DIR");
  first.reset();
  EXPECT_EQ(StateDirectory::Open(dir / "sink")->epoch(), 2u);  // the refused start raised nothing
}

TEST(StateDirectory, OpensWhileAnotherCallerChecksItsLock) {
  const TempDir dir;
  const std::jthread checker([&dir](const std::stop_token& stop) {
    while (!stop.stop_requested()) StateDirectory::IsHeld(dir / "sink");
  });
  for (int start = 0; start < 200; ++start)
    ASSERT_EQ(StateDirectory::Open(dir / "sink", false).status(), absl::OkStatus());
}

TEST(StateDirectory, SaysWhenItIsDamagedAndChangesNothing) {
  const TempDir dir;
  ASSERT_EQ(WhyNot(dir / "sink"), "");
  const std::string identity = dir / "sink/identity";
  const std::string good = ReadFile(identity);
  for (const std::string& text :
       {std::string(), good.substr(0, good.size() - 1), good + "x", std::string("garbage"),
        std::string("fanmill-state 1 id 0000000000000000 epoch 4\n"), std::string(4096, 'x')}) {
    WriteFile(identity, text);
    EXPECT_EQ(WhyNot(dir / "sink"), "could not use the state directory " + dir / "sink" +
                                        ": its file " + identity +
                                        " is damaged; restore the directory from a backup, or "
                                        "start with an empty one");
    EXPECT_EQ(ReadFile(identity), text);
  }
  WriteFile(identity, good);
  EXPECT_EQ(StateDirectory::Open(dir / "sink")->epoch(), 2u);
}

TEST(StateDirectory, EndsAtTheLastEpochThatChunkIdsHold) {
  const TempDir dir;
  ASSERT_EQ(WhyNot(dir / "sink"), "");
  WriteFile(dir / "sink/identity", "fanmill-state 1 id 00000000000000ab epoch 16777214\n");
  EXPECT_EQ(StateDirectory::Open(dir / "sink")->epoch(), kEpochMax);
  EXPECT_EQ(WhyNot(dir / "sink"),
            "could not use the state directory " + dir / "sink" +
                ": it has reached the maximum number of starts; start with an "
                "empty one");
}

TEST(StateDirectory, SaysInPlainWordsWhyItCannotBe) {
  const TempDir dir;
  WriteFile(dir / "file", "");
  EXPECT_EQ(WhyNot(dir / "file/sink"),
            "could not use the state directory " + dir / "file/sink" +
                ": not a directory; choose another directory with --state DIR");
  // /proc takes no folders, whoever asks.
  EXPECT_NE(WhyNot("/proc/fanmill").find("could not use the state directory /proc/fanmill: "),
            std::string::npos);
}

TEST(StateDirectory, HasARisingEpochAfterAnOlderCopyOrWithAClockThatIsBehind) {  // R217
  const TempDir dir;
  ASSERT_TRUE(StateDirectory::Open(dir / "sink").ok());
  const auto epoch_after = [&](const std::string& stored) {
    WriteFile(dir / "sink/identity", "fanmill-state 1 id 00000000000000ab epoch " + stored + "\n");
    return StateDirectory::Open(dir / "sink")->dated_epoch();
  };
  EXPECT_EQ(StartsOf(epoch_after("4")), 5u) << "as an earlier release has written it";
  EXPECT_GT(epoch_after("4 time 1000"), EpochAt(2000, 9));
  EXPECT_GT(epoch_after("4 time 999999999999"), EpochAt(999999999999, 5));
}

}  // namespace
}  // namespace fanmill
