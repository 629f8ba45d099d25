// Each kind of skip that GoogleTest has, for skips_test.py.
#include "gtest/gtest.h"

TEST(Sample, SkipsWithAReason) { GTEST_SKIP() << "a reason"; }
TEST(Sample, SkipsWithoutAReason) { GTEST_SKIP(); }
TEST(Sample, DISABLED_NeverRuns) { FAIL(); }
