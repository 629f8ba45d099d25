#include "batch/options/foreign_options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace fanmill::cli {
namespace {

using ::testing::HasSubstr;

TEST(ForeignOptions, EachHaveAHint) {
  for (const char* option : {"--skip-first-line",
                             "--group-by",
                             "--groupby",
                             "--slf",
                             "--eof",
                             "-e",
                             "-eEND",
                             "--nonall",
                             "--onall",
                             "--filter",
                             "--sqlandworker",
                             "--semaphore",
                             "--id",
                             "--latest-line",
                             "--color",
                             "--tee",
                             "--cat",
                             "--fifo",
                             "--shard=1",
                             "--round-robin",
                             "--compress",
                             "--tmpdir",
                             "--time=1:00",
                             "--cpus-per-task",
                             "--dependency"}) {
    EXPECT_NE(InsteadOf(option), "") << option;
  }
  EXPECT_EQ(InsteadOf("--frobnicate"), "");
  EXPECT_EQ(InsteadOf(""), "");
  EXPECT_THAT(InsteadOf("-X"), HasSubstr("is not repeated"));
}

}  // namespace
}  // namespace fanmill::cli
