// What a process adds to its messages for a doctor, and what it measures of its host.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <thread>

#include "lib/daemon/host_health.h"
#include "lib/os/clock.h"
#include "lib/os/process_limits.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

// Sends a heartbeat at each tick.
class Beating final : public Node {
 public:
  void Start(Instant, Outbox& outbox) override {
    outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kControl, "tcp://10.0.0.1:21000"});
    pb::Envelope envelope;
    envelope.mutable_hello();
    outbox.Send(PeerId{Channel::kControl}, envelope);
  }
  void Handle(Instant, PeerId, const Message&, Outbox&) override {}
  void Tick(Instant, Outbox& outbox) override {
    pb::Envelope envelope;
    envelope.mutable_heartbeat()->set_running(3);
    outbox.Send(PeerId{Channel::kControl}, envelope);
  }
  Instant NextDeadline() const override { return kNever; }
  bool Done() const override { return false; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  std::map<std::string, uint64_t> counters_{{"R10", 1}};
};

class HealthReporterTest : public testing::Test, private HealthSource {
 protected:
  void Give(Channel channel, const Message& message) {
    Outbox outbox;
    reporter_.Handle(now_, PeerId{channel}, message, outbox);
  }
  void Reply(uint64_t checkup, uint64_t prune = 0) {
    pb::Envelope envelope;
    envelope.mutable_heartbeat_reply()->set_checkup(checkup);
    envelope.mutable_heartbeat_reply()->set_prune(prune);
    Give(Channel::kControl, Wire{std::make_shared<const pb::Envelope>(envelope), {}});
  }
  pb::Heartbeat Beat() {
    Outbox outbox;
    reporter_.Tick(now_, outbox);
    return std::get<Wire>(outbox.sent().at(0).message).envelope->heartbeat();
  }
  pb::Health Reported() {
    pb::Health health;
    EXPECT_TRUE(health.ParseFromString(Beat().health()));
    EXPECT_EQ(health.version(), "7");
    return health;
  }

  Instant now_{Seconds(100)};
  bool is_measured_ = true;
  int measurements_ = 0;
  int prunes_ = 0;
  std::optional<pb::PrunedCache> pruned_;
  Beating node_;
  HealthReporter reporter_{node_, *this};

 private:
  void Begin(Instant) override { ++measurements_; }
  void Prune() override { ++prunes_; }
  std::optional<pb::PrunedCache> Pruned() override { return pruned_; }
  std::optional<pb::Health> Result(Instant) override {
    pb::Health health;
    health.set_version("7");
    return is_measured_ ? std::optional(health) : std::nullopt;
  }
};

TEST_F(HealthReporterTest, AnswersACheckupOnceItIsMeasuredAndUntilItIsReceived) {  // R136
  Outbox outbox;
  reporter_.Start(now_, outbox);
  EXPECT_TRUE(std::get<Wire>(outbox.sent().at(1).message).envelope->hello().reports_health());
  EXPECT_EQ(Beat().checkup(), 0u);
  is_measured_ = false;
  Reply(5);
  Give(Channel::kSignal, Signal{});
  EXPECT_EQ(Beat().checkup(), 0u);
  is_measured_ = true;
  Reply(5);
  EXPECT_EQ(Beat().checkup(), 5u);
  EXPECT_EQ(Beat().running(), 3u);
  const pb::Health health = Reported();
  EXPECT_FALSE(health.deaf());
  EXPECT_EQ(health.links(0).endpoint(), "tcp://10.0.0.1:21000");
  EXPECT_EQ(health.counters(0).name(), "R10");
  Reply(0);
  EXPECT_EQ(Beat().health(), "");
  EXPECT_EQ(measurements_, 1);
}

TEST_F(HealthReporterTest, PrunesOnceForEachRequestAndAnswersAfterwards) {  // R277
  Reply(5, 77);
  Give(Channel::kSignal, Signal{});
  EXPECT_EQ(Beat().checkup(), 0u);
  Reply(6);
  EXPECT_FALSE(Reported().has_cache()) << "a later doctor does not wait";
  pruned_.emplace();
  Reply(7, 77);
  EXPECT_TRUE(Reported().has_cache());
  EXPECT_EQ(prunes_, 1);
  Reply(8, 88);
  EXPECT_EQ(prunes_, 2);
}

TEST_F(HealthReporterTest, IsDeafOnlyIfTheControllerRepliesWithoutASignal) {  // R136
  Give(Channel::kSignal, Signal{});
  Reply(5);
  now_ += HealthReporter::kDeafAfter;
  EXPECT_EQ(Beat().checkup(), 0u) << "the controller may be paused";
  Reply(5);
  EXPECT_TRUE(Reported().deaf());
}

TEST_F(HealthReporterTest, KeepsTheNewestReasonsForDroppedFrames) {
  for (size_t i = 0; i <= HealthReporter::kReasonsMax; ++i) {
    Give(Channel::kResults, BadFrame{"reason " + std::to_string(i)});
  }
  Give(Channel::kResults, BadFrame{"reason 1"});
  now_ += Seconds(3);
  Reply(5);
  Give(Channel::kSignal, Signal{});
  const pb::Health health = Reported();
  ASSERT_EQ(static_cast<size_t>(health.dropped_size()), HealthReporter::kReasonsMax);
  EXPECT_EQ(health.dropped(0).reason(), "reason 1");
  EXPECT_EQ(health.dropped(0).count(), 2u);
  EXPECT_EQ(health.dropped(0).age_us(), 3'000'000u);
  EXPECT_EQ(health.dropped().rbegin()->reason(), "reason 2");
}

pb::Health Measured(const std::string& folder) {
  HostHealth host(folder, true);
  const Instant began = Now();
  host.Begin(began);
  while (true) {
    // The time stands still, so that a busy disk does not count as one that hangs.
    if (const std::optional<pb::Health> health = host.Result(began)) return *health;
    std::this_thread::yield();
  }
}

TEST(HostHealth, MeasuresLimitsAndDiskAndLeavesNoFile) {
  const TempDir temp;
  const std::string folder = temp / ".";
  const pb::Health health = Measured(folder);
  EXPECT_GE(health.files().used(), 3u);
  EXPECT_GT(health.files().max(), health.files().used());
  EXPECT_GT(health.disk().sync_us(), 0u);
  EXPECT_EQ(health.disk().write_error(), "");
  EXPECT_TRUE(std::filesystem::is_empty(folder));
  EXPECT_EQ(Measured(folder + "/gone").disk().write_error(), "no such file or directory");
}

TEST(ProcessLimits, AreThoseOfTheCgroupWithTheLeastRoom) {
  const TempDir temp;
  const std::string mount = temp / "cgroup";
  const auto write = [&mount](const std::string& group, const char* max, const char* current) {
    std::filesystem::create_directories(mount + group);
    std::ofstream(mount + group + "/pids.max") << max << "\n";
    std::ofstream(mount + group + "/pids.current") << current << "\n";
  };
  write("/a/b/c", "max", "10");
  EXPECT_FALSE(CgroupProcessesUse("0::/a/b/c\n", mount).has_value());
  write("/a/b", "100", "10");
  write("/a", "500", "490");
  const LimitUse none;
  EXPECT_EQ(CgroupProcessesUse("0::/a/b/c\n", mount).value_or(none).cgroup, mount + "/a");
  write("/pids/job", "30", "20");
  EXPECT_EQ(CgroupProcessesUse("3:cpu:/a\n2:pids:/job\n", mount).value_or(none).max, 30u);
}

}  // namespace
}  // namespace fanmill
