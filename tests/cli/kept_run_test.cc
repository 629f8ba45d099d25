// What a run leaves for those who go on with it: facts, progress, failed tasks, and its place.
#include "cli/local/kept_run.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>

#include "cli/local/failed_tasks.h"
#include "cli/local/kept_values.h"
#include "cli/local/run_facts.h"
#include "cli/local/run_progress.h"
#include "lib/journal/crc32c.h"
#include "lib/journal/row_store.h"
#include "proto/records.pb.h"
#include "tests/os/temp_dir.h"

namespace fanmill::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST(RunFacts, ComeBackWhateverBytesWereTyped) {
  const TempDir directory;
  RunFacts facts;
  facts.words = {"run", "echo", "\xff\xfe", "\xc3\xa9", "new\nline", ""};
  facts.directory = "/tmp/\x80";
  facts.began_s = 1'700'000'000;
  facts.durability = Durability::kFull;
  facts.token = {0xfedcba9876543210, 1};
  facts.round = 2;
  facts.packed = true;
  facts.names = {"a"};
  facts.list = "/tmp/list";
  facts.file = FileFacts{3, 4};
  facts.printed_to.resize(2);
  facts.printed_to[1] = {.kind = StdoutTarget::Kind::kFile, .path = "/tmp/\xff", .bytes = 7};
  ASSERT_TRUE(facts.Write(directory / "").ok());
  const absl::StatusOr<RunFacts> read = RunFacts::Read(directory / "");
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->words, facts.words);
  EXPECT_EQ(read->directory, facts.directory);
  EXPECT_EQ(read->began_s, facts.began_s);
  EXPECT_EQ(read->durability, Durability::kFull);
  EXPECT_EQ(read->token.high, facts.token.high);
  EXPECT_EQ(read->token.low, facts.token.low);
  EXPECT_EQ(read->round, 2u);
  EXPECT_TRUE(read->packed);
  EXPECT_EQ(read->names, facts.names);
  EXPECT_EQ(read->list, "/tmp/list");
  EXPECT_EQ(read->file->mtime_ns, 4);
  ASSERT_EQ(read->printed_to.size(), 2u);
  EXPECT_EQ(read->printed_to[1].kind, StdoutTarget::Kind::kFile);
  EXPECT_EQ(read->printed_to[1].path, "/tmp/\xff");
  EXPECT_EQ(read->printed_to[1].bytes, 7u);
}

TEST(RunFacts, AreRefusedWhenTheyAreDamagedOrOfANewerFanmill) {
  const TempDir directory;
  const std::string path = directory / kRunFactsFile;
  for (const char* text : {"", "{", "{}", "[1]", "{\"fanmill_run\":1,\"words\":3}",
                           R"({"fanmill_run":7e90})", R"({"fanmill_run":2.5,"version":"9.0"})"}) {
    std::ofstream(path) << text;
    EXPECT_EQ(RunFacts::Read(directory / "").status().code(), absl::StatusCode::kDataLoss) << text;
  }
  std::ofstream(path) << "{\"fanmill_run\":2,\"version\":\"9.0\"}";
  EXPECT_THAT(RunFacts::Read(directory / "").status().message(), HasSubstr("newer Fanmill (9.0)"));
}

TEST(ProgressFile, GivesBackTheLastThatIsWhole) {
  const TempDir directory;
  const std::string path = directory / "progress";
  for (const uint64_t turn : {1, 2, 3}) {
    auto file = ProgressFile::Open(path, turn == 3);
    ASSERT_TRUE(file.ok());
    EXPECT_EQ(file->last().turn, turn - 1);
    ASSERT_TRUE(file->Write({.batch = 1, .place = {5, 6}, .turn = turn, .sealed = true}).ok());
  }
  EXPECT_EQ(ProgressFile::Open(path, false)->last().place, (client::ReadPlace{5, 6}));
  EXPECT_TRUE(ProgressFile::Open(path, false)->last().sealed);
  // The third lies in the second place, behind a page.
  std::fstream torn(path, std::ios::in | std::ios::out);
  torn.seekp(4096 + 32).put('x');
  torn.close();
  EXPECT_EQ(ProgressFile::Open(path, false)->last().turn, 2u);
  std::ofstream(path) << "nothing of the kind";
  EXPECT_EQ(ProgressFile::Open(path, false)->last().batch, 0u);
}

TEST(ProgressFile, ReadsThatOfTheFirstVersion) {
  const TempDir directory;
  const std::string path = directory / "progress";
  // How often it was written, batch, place, turn, ok, failed, tasks, sealed; then their sum.
  const uint64_t fields[] = {2, 1, 5, 6, 0, 7, 1, 9, 1};
  const uint64_t sum = Crc32c({reinterpret_cast<const char*>(fields), sizeof fields});
  std::ofstream file(path, std::ios::binary);
  file.write(reinterpret_cast<const char*>(fields), sizeof fields);
  file.write(reinterpret_cast<const char*>(&sum), sizeof sum);
  file.close();
  EXPECT_EQ(ProgressFile::Open(path, false)->last(), (RunProgress{.batch = 1,
                                                                  .place = {5, 6},
                                                                  .ok = 7,
                                                                  .failed = 1,
                                                                  .tasks = 9,
                                                                  .sealed = true,
                                                                  .done = 8,
                                                                  .done_failed = 1}));
}

TEST(FailedTasks, AreEachThereOnceWithAllTheirBytes) {
  const TempDir directory;
  const std::string path = directory / "failed";
  {
    auto file = FailedTasksFile::Open(path);
    ASSERT_TRUE(file.ok());
    ASSERT_TRUE(file->Add(7, std::string("a\0b\n\t\\", 6)).ok());
    ASSERT_TRUE(file->Add(3, "").ok());
    ASSERT_TRUE(file->Add(7, std::string("a\0b\n\t\\", 6)).ok());
    ASSERT_TRUE(file->Flush(true).ok());
  }
  std::ofstream(path, std::ios::app) << "9\ttor";  // whoever wrote that was killed
  const auto tasks = FailedTasksFile::Read(path);
  ASSERT_TRUE(tasks.ok());
  ASSERT_THAT(*tasks, ::testing::SizeIs(2));
  EXPECT_EQ((*tasks)[0].number, 3u);
  EXPECT_EQ((*tasks)[1].payload, std::string("a\0b\n\t\\", 6));
}

TEST(KeptValues, AreThoseOfTheBatchUpToTheFirstGap) {
  const TempDir directory;
  const std::string path = directory / "manifest.db";
  std::vector<v1::ManifestRecord> records(6);
  for (v1::ManifestRecord& record : records) record.set_batch(4);
  records[0].mutable_opened()->set_token_high(1);
  records[0].mutable_opened()->set_token_low(2);
  records[1].mutable_appended()->set_count(2);
  records[1].mutable_appended()->add_payload_size(1);
  records[1].mutable_appended()->add_payload_size(2);
  records[1].mutable_appended()->set_payloads("abb");
  records[2].mutable_appended()->set_first(2);
  records[2].mutable_appended()->set_count(3);
  records[2].mutable_appended()->mutable_range()->set_start(10);
  records[2].mutable_appended()->mutable_range()->set_step(5);
  records[3].mutable_appended()->set_count(9);
  records[3].set_batch(5);  // another's
  records[4].mutable_appended()->set_first(6);
  records[4].mutable_appended()->set_count(1);
  records[5].mutable_frontier()->set_below(3);
  {
    auto store = RowStore::Open(path, "manifest", Durability::kOs);
    ASSERT_TRUE(store.ok());
    ASSERT_TRUE(store->Begin().ok());
    for (size_t i = 0; i < records.size(); ++i) {
      const std::string bytes = records[i].SerializeAsString();
      ASSERT_TRUE(store->Write(i + 1, records[i].batch(), false, bytes).ok());
    }
    ASSERT_TRUE(store->Commit().ok());
  }
  std::vector<std::string> told;
  KeptValues values;
  values.on_task = [&told](uint64_t task, std::string_view payload) {
    told.push_back(std::to_string(task) + std::string(payload));
    return absl::OkStatus();
  };
  values.on_range = [&told](uint64_t task, const ArrayRange& range) {
    told.push_back(std::to_string(task) + " from " + std::to_string(range.first) + " x" +
                   std::to_string(range.count));
  };
  const auto batch = ReadKeptValues(path, Durability::kOs, {1, 2}, values);
  ASSERT_TRUE(batch.ok());
  EXPECT_EQ(batch->number, 4u);
  EXPECT_EQ(batch->tasks, 5u);
  EXPECT_FALSE(batch->sealed);
  EXPECT_THAT(told, ElementsAre("0a", "1bb", "2 from 20 x3"));
  EXPECT_EQ(ReadKeptValues(path, Durability::kOs, {1, 3}, values)->number, 0u);
  EXPECT_EQ(ReadKeptValues(path, Durability::kOs, 5, values)->tasks, 9u) << "by its number";
  EXPECT_EQ(ReadKeptValues(directory / "none", Durability::kOs, {1, 2}, {})->number, 0u);
}

TEST(KeptRun, IsOnePlaceForOneProcessAndGoesWhole) {
  const TempDir directory;
  auto first = KeptRun::Make(directory / "", Durability::kFull);
  ASSERT_TRUE(first.ok()) << first.status();
  auto second = KeptRun::Make(directory / "", Durability::kOs);
  ASSERT_TRUE(second.ok());
  EXPECT_EQ(first->number(), 1u);
  EXPECT_EQ(second->number(), 2u);
  EXPECT_EQ(KeptRun::TakeUp(directory / "", 1).status().code(),
            absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(KeptRun::TakeUp(directory / "", 3).status().code(), absl::StatusCode::kNotFound);
  EXPECT_FALSE(first->Begun());
  ASSERT_TRUE(RunFacts().Write(first->path()).ok());
  EXPECT_TRUE(first->Begun());
  std::filesystem::create_directory(first->File("ledger.db-large"));
  first->Remove();
  EXPECT_THAT(KeptRun::Numbers(directory / ""), ElementsAre(2));
}

mode_t ModeOf(const std::string& path) {
  struct stat status = {};
  return stat(path.c_str(), &status) == 0 ? status.st_mode & 07777 : 0;
}

// Earlier versions made the directories above a run with the umask: with 002, the group could put
// a run there, whose command `fanmill continue` would run.
TEST(KeptRun, OfAnEarlierVersionContinuesAndItsDirectoryIsClosedToOthers) {
  const TempDir directory;
  const std::string state = directory / "fanmill";
  ASSERT_TRUE(KeptRun::Make(state, Durability::kOs).ok());
  for (const std::string& path : {state, state + "/run"}) ASSERT_EQ(chmod(path.c_str(), 0775), 0);
  const auto kept = KeptRun::TakeUp(state, 1);
  EXPECT_TRUE(kept.ok()) << kept.status();
  EXPECT_EQ(ModeOf(state + "/run"), 0755u);
  ASSERT_EQ(chmod((state + "/run").c_str(), 0775), 0);
  EXPECT_TRUE(KeptRun::Make(state, Durability::kOs).ok());
  EXPECT_EQ(ModeOf(state + "/run"), 0755u);
  EXPECT_EQ(ModeOf(state), 0775u) << "the user may have made it, for others too";
}

TEST(KeptRun, OfAnotherUserDoesNotContinue) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can give directories away";
  const TempDir directory;
  ASSERT_TRUE(KeptRun::Make(directory / "", Durability::kOs).ok());
  ASSERT_EQ(chown((directory / "run/1").c_str(), 12345, 0), 0);
  EXPECT_THAT(std::string(KeptRun::TakeUp(directory / "", 1).status().message()),
              HasSubstr("it belongs to user 12345"));
}

TEST(KeptRun, StaysAsLongAsItIsHeldOrAmongTheNewest) {
  const TempDir directory;
  auto held = KeptRun::Make(directory / "", Durability::kOs);
  ASSERT_TRUE(RunFacts().Write(held->path()).ok());
  for (size_t i = 0; i < kKeptRunsMax + 1; ++i) {
    auto left = KeptRun::Make(directory / "", Durability::kOs);
    ASSERT_TRUE(left.ok());
    ASSERT_TRUE(RunFacts().Write(left->path()).ok());
  }
  { auto never_begun = KeptRun::Make(directory / "", Durability::kOs); }
  KeptRun::Prune(directory / "");
  std::vector<uint64_t> numbers = KeptRun::Numbers(directory / "");
  EXPECT_EQ(numbers.size(), kKeptRunsMax);
  EXPECT_EQ(numbers.front(), 1u);
  EXPECT_EQ(numbers[1], 4u);
  EXPECT_EQ(numbers.back(), kKeptRunsMax + 2);
  for (const uint64_t number : numbers) {
    std::filesystem::last_write_time(
        KeptRun::PathOf(directory / "", number),
        std::filesystem::file_time_type::clock::now() - kKeptRunsFor - std::chrono::hours(1));
  }
  KeptRun::Prune(directory / "");
  numbers = KeptRun::Numbers(directory / "");
  EXPECT_EQ(numbers.size(), kKeptRunsMin);
  EXPECT_EQ(numbers.front(), 1u);
  EXPECT_EQ(numbers[1], kKeptRunsMax + 2 - kKeptRunsMin + 2);
}

TEST(KeptRun, IsNotPrunedBetweenTheCreationOfItsLockFileAndTheLock) {
  const TempDir directory;
  const std::string path = KeptRun::PathOf(directory / "", 1);
  std::filesystem::create_directories(path);
  std::ofstream(path + "/lock").close();
  KeptRun::Prune(directory / "");
  EXPECT_TRUE(std::filesystem::exists(path));

  ASSERT_TRUE(StateDirectory::Open(path).ok());  // It takes the lock, and releases it again.
  KeptRun::Prune(directory / "");
  EXPECT_FALSE(std::filesystem::exists(path));
}

}  // namespace
}  // namespace fanmill::cli
