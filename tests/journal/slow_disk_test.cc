// A journal on a disk whose syncs are slow, and end only when the test allows it.
#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <climits>

#include "lib/os/clock.h"
#include "tests/journal/journal_talk.h"
#include "tests/os/temp_dir.h"

namespace {

std::atomic<bool> is_disk_slow = false;
std::atomic<int> syncs_begun = 0;
std::atomic<int> syncs_allowed = INT_MAX;

int SyncSlowly(long call, int descriptor) {
  if (is_disk_slow) usleep(10'000);
  for (const int number = ++syncs_begun; number > syncs_allowed;) usleep(1000);
  return static_cast<int>(syscall(call, descriptor));
}

}  // namespace

extern "C" int fsync(int descriptor) { return SyncSlowly(SYS_fsync, descriptor); }
extern "C" int fdatasync(int descriptor) { return SyncSlowly(SYS_fdatasync, descriptor); }

namespace fanmill {
namespace {

// The journal stands in the commit of row 2, so it takes all further orders together.
class SlowDisk : public testing::Test {
 protected:
  SlowDisk() {
    is_disk_slow = true;
    talk_.Write(1, 7, "one");
    talk_.AwaitDurable(1);
    syncs_allowed = syncs_begun.load();
    talk_.Write(2, 7, "two");
    while (syncs_begun == syncs_allowed) usleep(1000);
  }
  ~SlowDisk() override {
    is_disk_slow = false;
    syncs_allowed = INT_MAX;
  }

  const TempDir dir_;
  Talk talk_{dir_ / "x.db"};
};

TEST_F(SlowDisk, AnswersAReadOfOlderRowsBeforeTheNextCommit) {
  talk_.Write(3, 7, "three");
  talk_.Ask(7, 1, 1);
  ++syncs_allowed;
  EXPECT_EQ(talk_.AwaitRows().rows.size(), 1u);
}

TEST_F(SlowDisk, LetsAReadSeeTheWritesBeforeIt) {
  talk_.Write(3, 7, "three");
  talk_.Ask(7, 1);
  syncs_allowed = INT_MAX;
  EXPECT_EQ(talk_.AwaitRows().rows.size(), 3u);
}

TEST_F(SlowDisk, LetsAReadSeeTheDeletionsBeforeIt) {
  talk_.Forget(7, {1});
  talk_.Ask(7, 1);
  syncs_allowed = INT_MAX;
  EXPECT_EQ(talk_.AwaitRows().rows.size(), 1u);
}

TEST_F(SlowDisk, CountsACommitThatHangsOnlyOnce) {  // R272
  const pb::SlowCommits early = talk_.SlowCommits(Now() + Seconds(1000));
  const pb::SlowCommits late = talk_.SlowCommits(Now() + Seconds(2000));
  EXPECT_GT(late.us(), early.us());
  EXPECT_EQ(late.count(), early.count());
  syncs_allowed = INT_MAX;
  talk_.AwaitDurable(2);
  EXPECT_EQ(talk_.SlowCommits(Now() + Seconds(3000)).us(), late.us());
}

TEST(CommitMeter, CountsNeitherAQuickCommitNorTimeOnACpu) {  // R272
  CommitMeter meter;
  const Instant began{Seconds(1)};
  meter.Begin(began);
  meter.End(began + Millis(9));
  meter.Begin(began);
  for (const clock_t until = clock() + CLOCKS_PER_SEC / 40; clock() < until;) {
  }
  meter.End(began + Millis(20));
  EXPECT_EQ(meter.Read(began).count(), 0u);
  meter.Begin(began);
  meter.End(began + Seconds(1000));
  EXPECT_EQ(meter.Read(began).count(), 1u);
}

}  // namespace
}  // namespace fanmill
