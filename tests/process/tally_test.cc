// A slot reports the starts of its tasks.
#include "worker/exec/tally.h"

#include <gtest/gtest.h>

namespace fanmill {
namespace {

TEST(TallyOfASlot, GivesALongTaskAStartAndARunTimeOfItsOwn) {  // R133
  Mailbox<Message> answers;
  Instant now{};
  Tally tally(answers, 0, now);
  uint32_t index = 0;
  for (const int run : {10, 10, 500, 1}) {
    now += Millis(1 + run);
    tally.AddOk({1, index++, 0, 1, {}}, Millis(run), now);
  }
  tally.Tell(true);
  std::string spans;
  for (const Message& answer : answers.Take()) {
    const auto& ran = std::get<TasksRan>(answer);
    spans += std::to_string(ran.ok_count) + " at " +
             std::to_string(ran.ok_began.time_since_epoch() / Millis(1)) + ";";
  }
  EXPECT_EQ(spans, "2 at 1;1 at 23;1 at 524;");
}

TEST(TallyOfASlot, AddsUpCpuTimesAndKeepsATaskWithAPeakApart) {  // R160
  Mailbox<Message> answers;
  Tally tally(answers, 0, Instant{});
  uint32_t index = 0;
  for (const uint64_t peak_kib : {0, 0, 900, 0}) {
    TaskOutcome outcome{};
    outcome.cpu = Micros(5);
    outcome.peak_kib = peak_kib;
    tally.AddOk({1, index++, 0, 1, {}}, outcome, Instant{});
  }
  tally.Tell(true);
  std::string spans;
  for (const Message& answer : answers.Take()) {
    const auto& ran = std::get<TasksRan>(answer);
    spans += std::to_string(ran.ok_cpu.count()) + "," + std::to_string(ran.ok_peak_kib) + ";";
  }
  EXPECT_EQ(spans, "10,0;5,900;5,0;");
}

}  // namespace
}  // namespace fanmill
