// The user's times, options and variables for Slurm.
#include "fleet/jobs/slurm_options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_split.h"

namespace fanmill::fleet {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::string RefusalOf(const std::string& words) {
  return std::string(CheckSbatchOptions(absl::StrSplit(words, ' ')).message());
}

TEST(SlurmTime, ReadsTheFormsOfSlurmAndOfFanmill) {
  const std::pair<const char*, int64_t> cases[] = {
      {"04:00:00", 14'400}, {"30:00", 1800},     {"90:5", 5405},         {"100:00:00", 360'000},
      {"1-12", 129'600},    {"1-00:30", 88'200}, {"1-00:00:01", 86'401}, {"1d", 86'400},
      {"1.5d", 129'600},    {"600", 600},        {"4h", 14'400},         {"3650-0", 315'360'000}};
  for (const auto& [text, seconds] : cases) {
    EXPECT_EQ(ParseSlurmTime(text), Seconds(seconds)) << text;
  }
}

TEST(SlurmTime, RefusesOtherTexts) {
  for (const char* text : {"", "d", "1hd", "-1", "1-", ":30", "1::2", "1:2:3:4", "1-2:3:4:5",
                           "1-2-3", "1:2-3", "+1:00", "1:00 ", "1.5:00", "UNLIMITED", "3651d",
                           "3650-1", "9999999-0", "99999999999999999999:00"}) {
    EXPECT_EQ(ParseSlurmTime(text), std::nullopt) << text;
  }
}

TEST(SbatchOptions, RefusesEachSpellingOfAnOptionThatFanmillSets) {
  const std::pair<const char*, const char*> cases[] = {{"--time=8:00:00", "--time of"},
                                                       {"--time 60", "--time of"},
                                                       {"-t60", "--time of"},
                                                       {"-p a -Ot 60", "--time of"},
                                                       {"--nodes=2", "one node"},
                                                       {"-N 1-4", "one node"},
                                                       {"--job=mine", "their name"},
                                                       {"--exclusive -Jmine", "their name"},
                                                       {"--arr=1-3", "number of jobs"},
                                                       {"--out x", "log file"},
                                                       {"-e x", "log file"},
                                                       {"--cluster=other", "login node"},
                                                       {"--clusters other", "login node"},
                                                       {"-vMother", "login node"},
                                                       {"--wait", "further jobs"},
                                                       {"--wr=x", "--setup"},
                                                       {"--test", "no job"},
                                                       {"-k -V", "no job"}};
  for (const auto& [words, why] : cases) EXPECT_THAT(RefusalOf(words), HasSubstr(why)) << words;
}

TEST(SbatchOptions, RefusesWordsThatSbatchWouldTakeForItsScript) {
  for (const char* words : {"job.sh", "-p a b", "--partition=a b", "--exclusive user", "-k off",
                            "-p a : -p b", "-p a -- -A x"}) {
    EXPECT_THAT(RefusalOf(words), HasSubstr("is not an option of sbatch")) << words;
  }
  EXPECT_THAT(RefusalOf("--comment a\nb"), HasSubstr("line break"));
}

TEST(SbatchOptions, AcceptsOtherOptions) {
  for (const char* words :
       {"--partition=p1 -A time", "-pMain -Cnvme", "--time-min=10 --wait-all-nodes=1",
        "--cluster-constraint=x --nodelist n1", "--nodes=1 -N1 -N 1 --nodes 1-1", "--quiet -koff",
        "--mem 4G --exclude n2 --extra=x", "--option-of-a-plugin value", "--comment=--time"}) {
    EXPECT_EQ(RefusalOf(words), "") << words;
  }
}

TEST(SlurmVariables, KeepsTheSettingsOfTheUserWithoutCredentials) {
  const SlurmVariables variables =
      SlurmVariablesOf({"SLURM_MPI_TYPE=pmix", "SBATCH_ACCOUNT=x", "SLURM_JWT=secret", "HOME=/h",
                        "SQUEUE_STATES=R", "SBATCH_WAIT=1", "SBATCH_TIMELIMIT=10"})
          .value();
  EXPECT_THAT(variables.settings, ElementsAre("SBATCH_ACCOUNT=x", "SLURM_MPI_TYPE=pmix"));
  EXPECT_THAT(variables.ignored, ElementsAre(HasSubstr("ignoring SBATCH_WAIT"),
                                             HasSubstr("ignoring SBATCH_TIMELIMIT")));
  EXPECT_FALSE(SlurmVariablesOf({"SBATCH_CLUSTERS=other"}).ok());
}

TEST(SlurmVariables, DropsThoseOfAnOuterJob) {
  const SlurmVariables variables =
      SlurmVariablesOf({"SLURM_JOB_ID=5", "SLURM_CPUS_PER_TASK=8", "SLURM_ARRAY_JOB_ID=4",
                        "SBATCH_MEM_BIND=local", "SBATCH_QOS=long", "SLURM_CONF_SERVER=head"})
          .value();
  EXPECT_THAT(variables.settings, ElementsAre("SBATCH_QOS=long", "SLURM_CONF_SERVER=head"));
  EXPECT_THAT(variables.ignored, IsEmpty());
}

}  // namespace
}  // namespace fanmill::fleet
