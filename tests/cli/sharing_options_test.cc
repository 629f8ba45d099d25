#include "batch/options/sharing_options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "batch/options/batch_options.h"
#include "lib/command/caller_variables.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/suits.h"
#include "lib/flags/parse.h"

namespace fanmill::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;

absl::StatusOr<pb::Spec> SpecOfLine(const std::string& line) {
  CommandSpec app("submit", "");
  BatchOptions options;
  options.AddTo(app);
  options.AddClusterOptionsTo(app);
  const Parsed parsed = Parse(app, absl::StrSplit(line, ' '));
  if (!parsed.error.empty()) return absl::InvalidArgumentError(parsed.error);
  if (options.handler == "exec") options.command = {"true"};
  return options.ToSpec();
}

// Returns "r1,r2,...".
std::string NumberedNames(size_t count, const std::string& stem = "r") {
  std::string list = stem + "1";
  for (size_t i = 2; i <= count; ++i) absl::StrAppend(&list, ",", stem, i);
  return list;
}

TEST(SharingOptions, BecomeTheSpec) {
  const auto spec = SpecOfLine(
      "--cpus 4 --memory 8G,32G --need gpu=2 --need key --on a,b --on c --not-on a --not-on d "
      "--priority -5 --max-running 3");
  ASSERT_TRUE(spec.ok()) << spec.status();
  const pb::Needs& needs = spec->needs();
  EXPECT_EQ(needs.cpus(), 4);
  EXPECT_EQ(needs.memory_bytes(), uint64_t{8} << 30);
  EXPECT_EQ(needs.memory_max_bytes(), uint64_t{32} << 30);
  const Needs parts = NeedsOf(*spec);
  EXPECT_THAT(parts.amounts.items, ElementsAre(Pair("gpu", 2), Pair("key", 1)));
  EXPECT_THAT(parts.on, ElementsAre(ElementsAre("a", "b"), ElementsAre("c")));
  EXPECT_THAT(parts.not_on, ElementsAre("a", "d"));
  EXPECT_EQ(spec->priority(), -5);
  EXPECT_EQ(spec->max_running(), 3);
}

TEST(SharingOptions, TakeAShareAsARatioOrADecimal) {  // R240
  const std::pair<std::string, uint32_t> cases[] = {
      {"1/2", 2},       {"1/64", 64}, {"0.5", 2},  {".25", 4},
      {"0.3", 3},       {"0.34", 2},  {"0.1", 10}, {"0.09090909090909091", 11},
      {"0.015625", 64}, {"1", 0}};
  for (const auto& [text, shares] : cases) {
    const pb::Needs needs = SpecOfLine("--need key=2,gpu=" + text).value().needs();
    EXPECT_EQ(needs.items(1).count(), 1) << text;
    EXPECT_EQ(needs.items(1).shares(), shares) << text;
  }
}

TEST(SharingOptions, ShowTheFormOfAShareForAnyOtherFraction) {
  for (const std::string text :
       {"1.5", "1.0",   "0.6",   "2/3",   "1/0",          "1/1",   "1/65", "0.01",
        "0.0", "nan",   "inf",   "-0.25", "1/-4",         "1/2.5", "1/",   "/4",
        ".",   "0.2.5", "1/4/2", "25%",   "1/4294967300", ""}) {
    EXPECT_THAT(std::string(SpecOfLine("--need gpu=" + text).status().message()),
                testing::HasSubstr("N from 2 to 64, as in gpu=1/4"))
        << text;
  }
}

TEST(SharingOptions, AskNothingOfTheClusterUnlessTheyAreGiven) {
  const auto spec = SpecOfLine("--priority 0 --array 1-9");
  for (const auto& term : client::AllTerms()) EXPECT_EQ(client::TypedTerm(term, spec.value()), "");
  EXPECT_FALSE(spec->has_needs());
}

TEST(SharingOptions, IncludeTheLimitOfAnArray) {
  EXPECT_EQ(SpecOfLine("--array 1-100:2,7%10").value().max_running(), 10);
  EXPECT_EQ(SpecOfLine("--array 1-100%10 --max-running 10").value().max_running(), 10);
}

TEST(SharingOptions, AreValidAtTheirLimits) {
  const auto spec = SpecOfLine(absl::StrCat(
      "--cpus ", kSlotsPerWorkerMax, " --memory 1K,1024T --priority ", -kPriorityMax, " --need ",
      NumberedNames(kResourcesMax), "=", kItemsMax, " --on ", NumberedNames(kTagsMax)));
  ASSERT_TRUE(spec.ok()) << spec.status();
  EXPECT_EQ(WhyInvalid(spec->needs()), nullptr);
}

TEST(SharingOptions, NameTheCauseOfARefusal) {
  const std::pair<std::string, const char*> cases[] = {
      {"--memory 8", "--memory '8': a size needs a unit (K, M, G or T), such as 8M or 8G"},
      {"--memory 8G,32", "such as 32M or 32G"},
      {"--memory 32G,8G", "the largest size must come last, as in 8G,32G"},
      {"--memory 0G", "invalid --memory '0G'"},
      {"--memory 1G,", "invalid --memory"},
      {"--memory 1G,2G,4G", "invalid --memory"},
      {"--memory 1025T", "from 1K to 1024T"},
      {"--cpus 0", "--cpus: '0' is not a number from 1 to"},
      {"--need gpu=0", "--need 'gpu=0': the count must be a number from 1 to 4096"},
      {"--need gpu=4097", "from 1 to 4096"},
      {"--need gpu=0.5 --need key=1/2", "whole items of the others, as in gpu=1/2,key=1"},
      {"--need GPU=1", "must be in lower case: write gpu"},
      {"--need memory=4", "use --memory instead"},
      {"--need gpu:2", "expected NAME or NAME=COUNT"},
      {"--need gpu=0,1", "the count must be"},
      {"--need gpu --need gpu=2", "gpu is named twice"},
      {"--need " + NumberedNames(kResourcesMax + 1), "at most 16 kinds"},
      {"--on a,,b", "invalid --on 'a,,b'"},
      {"--not-on \xff", "invalid --not-on"},
      {"--on a --not-on " + NumberedNames(kTagsMax), "at most 256 tags"},
      {"--on " + NumberedNames(50, std::string(100, 'x')), "4096 bytes in all"},
      {"--on a,b --not-on b,a", "--not-on excludes every worker of --on 'a,b'"},
      {"--priority 1000001", "is not a number from -1000000 to 1000000"},
      {"--max-running 0", "is not a number from 1 to"},
      {"--array 1-9%0", "the limit after % must be a number of at least 1"},
      {"--array 1-9%2,12", "come last"},
      {"--array 1-9%2 --max-running 3", "set different limits"},
      {"--after 12,,13", "is a shell variable unset?"},
      {"--after-any 12.3", "--after-any: '12.3' is not the number of a batch"},
      {"--after-each 12,13", "is not one batch"},
      {"--handler resize --need gpu", "--need does not work with --handler 'resize'"},
      {"--handler resize --memory 1G", "--memory does not work with"}};
  for (const auto& [line, text] : cases) {
    EXPECT_THAT(std::string(SpecOfLine(line).status().message()), testing::HasSubstr(text)) << line;
  }
}

TEST(SharingOptions, DecideWhichVariablesTheWorkerSets) {
  const pb::Needs cpus = SpecOfLine("--cpus 1").value().needs();
  const pb::Needs gpu = SpecOfLine("--need gpu").value().needs();
  EXPECT_TRUE(IsSetByWorker("OMP_NUM_THREADS=8", cpus));
  EXPECT_FALSE(IsSetByWorker("OMP_NUM_THREADS=8", gpu));
  for (const char* entry : {"CUDA_VISIBLE_DEVICES=0", "ROCR_VISIBLE_DEVICES="}) {
    EXPECT_TRUE(IsSetByWorker(entry, gpu));
    EXPECT_FALSE(IsSetByWorker(entry, cpus));
  }
  EXPECT_FALSE(VariableForTask("FANMILL_RESOURCE_GPU=0").has_value());
}

}  // namespace
}  // namespace fanmill::cli
