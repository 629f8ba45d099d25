#include "lib/client/outage.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace fanmill::client {
namespace {

TEST(Outage, IsReportedOnceWhenItLastsAndOnceWhenItIsOver) {
  std::string text;
  Outage outage("the sink",
                [&](const char* server, bool silent) { text += OutageText(server, silent); });
  const Instant begun{Seconds(10)};
  outage.OnAnswer();
  outage.OnSilence(begun);
  outage.OnSilence(begun + Outage::kReportAfter - Micros(1));
  EXPECT_EQ(text, "");
  outage.OnSilence(begun + Outage::kReportAfter);
  EXPECT_EQ(std::exchange(text, ""),
            "no reply from the sink; retrying until it replies. To find the cause: fanmill doctor");
  outage.OnSilence(begun + Seconds(3600));
  outage.OnAnswer();
  outage.OnAnswer();
  EXPECT_EQ(text, "the sink replies again");
}

TEST(Outage, IsNotReportedIfItIsShort) {
  Outage outage("the sink", [](const char*, bool) { ADD_FAILURE(); });
  outage.OnSilence(Instant{Seconds(10)});
  outage.OnAnswer();
  outage.OnSilence(Instant{Seconds(60)});
}

}  // namespace
}  // namespace fanmill::client
