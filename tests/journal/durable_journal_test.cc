// A journal on a real disk: what survives, what is found damaged, and what a full disk does.
#include "lib/journal/durable_journal.h"

#include <gtest/gtest.h>
#include <sys/mount.h>

#include <filesystem>
#include <fstream>

#include "lib/journal/crc32c.h"
#include "tests/journal/journal_talk.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

TEST(Crc32c, IsThatOfTheStandard) {  // RFC 3720, B.4
  EXPECT_EQ(Crc32c("123456789"), 0xe3069283u);
  EXPECT_EQ(Crc32c(std::string(32, '\0')), 0x8a9136aau);
  EXPECT_EQ(Crc32c(std::string(32, '\xff')), 0x62a8ab43u);
  EXPECT_EQ(Crc32c("456789", Crc32c("123")), Crc32c("123456789"));
}

TEST(Crc32c, IsTheSameForALongInputAsForItsShortParts) {
  std::string bytes;
  uint32_t sum = 0;
  for (int i = 0; bytes.size() < 80'000; ++i) {
    const std::string part(1021, static_cast<char>(i * 37));
    bytes += part;
    sum = Crc32c(part, sum);
    ASSERT_EQ(Crc32c(bytes), sum) << bytes.size();
  }
}

TEST(DurableJournal, GivesBackAfterARestartWhatWasDurable) {
  const TempDir dir;
  {
    Talk talk(dir / "x.db");
    EXPECT_EQ(talk.recovered, Lines());
    talk.Write(1, 7, "one");
    talk.Write(2, 0, "");
    talk.Write(3, 8, std::string("th\0ree", 6));
    talk.AwaitDurable(3);
  }
  Talk again(dir / "x.db");
  EXPECT_EQ(again.recovered, (Lines{"1/7 one", "2/0 ", std::string("3/8 th\0ree", 10)}));
  again.Write(4, 7, "four");
  again.AwaitDurable(4);
}

TEST(DurableJournal, HasALogThatNeverGrowsAndThatACrashLeavesSound) {
  const TempDir dir;
  Talk talk(dir / "x.db");
  const uint64_t size = std::filesystem::file_size(dir / "x.db-wal");
  talk.WriteSome(1, 100);
  EXPECT_EQ(std::filesystem::file_size(dir / "x.db-wal"), size);
  for (const char* end : {"", "-wal"}) {
    std::filesystem::copy_file(dir / std::string("x.db") + end, dir / std::string("y.db") + end);
  }
  EXPECT_EQ(Talk(dir / "y.db").recovered.size(), 100u);
}

TEST(DurableJournal, ItsLogShrinksAfterALongRead) {
  const TempDir dir;
  Talk talk(dir / "x.db", "ledger", Durability::kOs);
  uint64_t row = 0;
  const auto log_bytes_after = [&](int commits) {
    for (int i = 0; i < commits; ++i) talk.WriteSome(++row, 1);
    return std::filesystem::file_size(dir / "x.db-wal");
  };
  absl::StatusOr<Database> reader = Database::OpenToRead(dir / "x.db", /*alone=*/false);
  ASSERT_TRUE(reader->Run("BEGIN; SELECT count(*) FROM checkpoints").ok());
  EXPECT_GT(log_bytes_after(2000), 7u << 20);
  ASSERT_TRUE(reader->Run("COMMIT").ok());
  EXPECT_LT(log_bytes_after(5), 5u << 20);
}

TEST(DurableJournal, WritesASmallRowAtOnceWhereItNeedsNoDisk) {
  const TempDir dir;
  constexpr uint64_t kRows = 200;
  {
    Talk talk(dir / "x.db", "ledger", Durability::kOs);
    uint64_t at_once = 0;
    for (uint64_t row = 1; row <= kRows; ++row) {
      talk.Write(row, 1, "small");
      at_once += talk.Answered() ? 1 : 0;
      talk.AwaitDurable(row);
    }
    EXPECT_GT(at_once, 0u) << "but for those that came while its thread looked at the disk";
    talk.Write(kRows + 1, 1, std::string(5000, 'x'));  // is the thread's, and so is what follows
    talk.Write(kRows + 2, 1, "small");
    talk.AwaitDurable(kRows + 2);
  }
  EXPECT_EQ(Talk(dir / "x.db").recovered.size(), kRows + 2);
}

TEST(DurableJournal, ReadsAtOnceWhatWasWrittenLast) {
  const TempDir dir;
  constexpr uint64_t kRows = 200;
  Talk talk(dir / "x.db", "ledger", Durability::kOs);
  uint64_t at_once = 0;
  for (uint64_t row = 1; row <= kRows; ++row) {
    talk.Write(row, 1, std::to_string(row));
    talk.AwaitDurable(row);
    talk.Ask(1, row);
    at_once += talk.Answered() ? 1 : 0;
    const JournalRows read = talk.AwaitRows();
    ASSERT_EQ(read.rows.size(), 1u);
    EXPECT_EQ(read.rows[0].bytes.bytes, std::to_string(row));
    EXPECT_EQ(read.next, row + 1);
  }
  EXPECT_GT(at_once, 0u) << "but for those asked for while its thread looked at the disk";
  EXPECT_EQ(talk.Read(1, 1).rows.size(), kRows) << "what is old, by its thread";
}

TEST(DurableJournal, RecoversInPages) {
  const TempDir dir;
  const std::string large(3 << 20, 'x');
  {
    Talk talk(dir / "x.db");
    for (uint64_t row = 1; row <= 5; ++row) talk.Write(row, 1, large);
    talk.AwaitDurable(5);
  }
  EXPECT_EQ(Talk(dir / "x.db").recovered.size(), 5u);
}

TEST(DurableJournal, ReadsABatchInPagesAndLargeRowsAlone) {
  const TempDir dir;
  Talk talk(dir / "x.db");
  for (uint64_t row = 1; row <= 6; ++row) {
    talk.Write(row, row % 2 == 0 ? 2 : 1, std::string(1000, 'x'));
  }
  JournalRows page = talk.Read(2, 1, 2500);  // after what was written before
  ASSERT_EQ(page.rows.size(), 2u);
  EXPECT_EQ(page.rows[1].sequence, 4u);
  page = talk.Read(2, page.next, 10);
  ASSERT_EQ(page.rows.size(), 1u);
  EXPECT_EQ(page.rows[0].sequence, 6u);
  EXPECT_EQ(talk.Read(2, page.next).rows.size(), 0u);
  EXPECT_EQ(talk.Read(3, 1).next, 7u);
}

TEST(DurableJournal, TellsBatchesApartAlsoWhereItIsAlone) {
  const TempDir dir;
  {
    Talk talk(dir / "x.db", "ledger", Durability::kOs, true);
    talk.Write(1, 7, "one");
    talk.Write(2, 8, "two");
    talk.Write(3, 7, "three");
    talk.AwaitDurable(3);
    EXPECT_EQ(talk.Read(7, 1).rows.size(), 2u);
    EXPECT_EQ(talk.Read(8, 1).rows.size(), 1u);
    talk.Forget(7);
    talk.WriteSome(4, 2);
    EXPECT_EQ(talk.Read(7, 1).rows.size(), 0u);
  }
  EXPECT_EQ(Talk(dir / "x.db", "ledger", Durability::kOs, true).recovered,
            (Lines{"2/8 two", "4/9 x", "5/9 x"}));
}

TEST(DurableJournal, ForgetsAndCountsOnWhereItWas) {
  const TempDir dir;
  {
    Talk talk(dir / "x.db");
    for (uint64_t row = 1; row <= 4; ++row) talk.Write(row, row <= 2 ? 1 : 2, "text");
    talk.Forget(2);
    talk.Forget(1, {1});
    talk.AwaitDurable(4);
    EXPECT_EQ(talk.Read(2, 1).rows.size(), 0u);
  }
  Talk again(dir / "x.db");
  EXPECT_EQ(again.recovered, (Lines{"2/1 text"}));
  EXPECT_EQ(again.written, 4u) << "the last row is gone, and its number is not";
  again.Write(5, 1, "five");
  again.AwaitDurable(5);
}

// Finds the text in the file and changes a bit of it.

TEST(DurableJournal, GivesARowWithAFlippedBitWithoutItsBytesAndSaysSo) {
  for (const char* flipped : {"the first", "the middle", "the last"}) {
    const TempDir dir;
    {
      Talk talk(dir / "x.db");
      uint64_t row = 0;
      for (const char* text : {"the first", "the middle", "the last"}) talk.Write(++row, 1, text);
      talk.AwaitDurable(3);
    }
    FlipBitOf(dir / "x.db", flipped);
    Talk again(dir / "x.db");
    ASSERT_EQ(again.recovered.size(), 3u);
    for (const std::string& row : again.recovered) {
      EXPECT_EQ(row.find(flipped), std::string::npos) << row;
    }
    EXPECT_NE(again.trouble().find("ignoring damaged rows (1)"), std::string::npos);
    again.Write(4, 1, "four");
    again.AwaitDurable(4);
  }
}

// SQLite believes its index, whatever that says: of the second row that it is the third, or one
// that there is not.
TEST(DurableJournal, MakesAnIndexAnewThatErrs) {
  const std::string entry = "\x04\x01\x01\x01\x09\x02\x02";  // batch 9, row 2, and its key
  for (const char bit : {1, 64}) {
    const TempDir dir;
    {
      Talk talk(dir / "x.db");
      talk.WriteSome(1, 4);
    }
    FlipBitOf(dir / "x.db", entry, entry.size() - 1, bit);
    Talk again(dir / "x.db");
    const JournalRows read = again.Read(9, 1);
    ASSERT_EQ(read.rows.size(), 4u) << int{bit};
    for (uint64_t i = 0; i < 4; ++i) EXPECT_EQ(read.rows[i].sequence, i + 1);
    EXPECT_EQ(again.trouble(), "") << "no row is damaged";
  }
}

// At the limit in the file itself, above it in a segment beside it.
TEST(DurableJournal, KeepsLargeRowsInSegments) {
  const TempDir dir;
  const std::string small(kRowInlineBytesMax, 's');
  const std::string large(kRowInlineBytesMax + 1, 'l');
  {
    Talk talk(dir / "x.db");
    talk.Write(1, 1, small);
    talk.AwaitDurable(1);
    EXPECT_FALSE(std::filesystem::exists(dir / "x.db-large"));
    talk.Write(2, 1, large);
    talk.Write(3, 2, large);
    talk.Write(4, 1, "");
    talk.AwaitDurable(4);
    EXPECT_EQ(std::filesystem::file_size(dir / "x.db-large/000001"), 2 * large.size());
  }
  Talk again(dir / "x.db");
  EXPECT_EQ(again.recovered, (Lines{"1/1 " + small, "2/1 " + large, "3/2 " + large, "4/1 "}));
  const JournalRows page = again.Read(1, 1);
  ASSERT_EQ(page.rows.size(), 3u);
  EXPECT_EQ(page.rows[1].bytes.bytes, large);
  again.Forget(2);
  again.Forget(1, {2});
  again.Write(5, 1, "five");
  again.AwaitDurable(5);
  again.WriteSome(6, 1);
  EXPECT_FALSE(std::filesystem::exists(dir / "x.db-large/000001"));
  EXPECT_EQ(again.Read(1, 1).rows.size(), 3u);
}

TEST(DurableJournal, GivesALargeRowThatIsDamagedOrGoneWithoutItsBytes) {
  for (const bool gone : {false, true}) {
    const TempDir dir;
    {
      Talk talk(dir / "x.db");
      talk.Write(1, 1, "text");
      talk.Write(2, 1, "large" + std::string(kRowInlineBytesMax, 'l'));
      talk.Write(3, 1, "after");
      talk.AwaitDurable(3);
    }
    if (gone) {
      std::filesystem::remove(dir / "x.db-large/000001");
    } else {
      FlipBitOf(dir / "x.db-large/000001", "large");
    }
    Talk again(dir / "x.db");
    EXPECT_EQ(again.recovered, (Lines{"1/1 text", "2/1 ", "3/1 after"}));
    EXPECT_NE(again.trouble().find("ignoring damaged rows (1)"), std::string::npos);
  }
}

TEST(DurableJournal, TakesUpAFileOfAnOlderSchema) {
  const std::string large(kRowInlineBytesMax + 1, 'l');
  for (const int schema : {1, 2, 3, 4, 6, 7, 9, 10}) {
    const TempDir dir;
    {
      Talk talk(dir / "x.db");
      talk.WriteSome(1, 2);
    }
    {
      auto file = *Database::Open(dir / "x.db", true);
      ASSERT_TRUE(file.Run("UPDATE journal SET last = 2, bytes = " +
                           std::to_string(2 * (kJournalRowBytes + 1)))
                      .ok());
      if (schema < 3) {
        ASSERT_TRUE(file.Run("DROP TABLE checkpoints; DROP TABLE forgetting;"
                             "ALTER TABLE journal DROP COLUMN bytes")
                        .ok());
      }
      ASSERT_TRUE(file.Run("PRAGMA user_version = " + std::to_string(schema)).ok());
      if (schema == 1) {
        ASSERT_TRUE(file.Run("DROP TABLE large").ok());
      }
    }
    EXPECT_EQ(RowStore::Open(dir / "x.db", "ledger", Durability::kFull)->bytes(),
              2 * (kJournalRowBytes + 1));
    {
      Talk talk(dir / "x.db");
      EXPECT_EQ(talk.recovered, (Lines{"1/9 x", "2/9 x"}));
      talk.Write(3, 1, large);
      talk.Save(2, {"saved"});
      talk.WriteSome(4, 2);
    }
    Talk again(dir / "x.db");
    EXPECT_EQ(again.checkpoint, Lines{"saved"});
    EXPECT_EQ(again.recovered, (Lines{"3/1 " + large, "4/9 x", "5/9 x"}));
  }
}

TEST(DurableJournal, RefusesWhatItCannotBelieve) {
  const TempDir dir;
  { Talk talk(dir / "x.db"); }
  EXPECT_NE(Talk(dir / "x.db", "book").refused().message().find("is a ledger, not a book"),
            std::string::npos);
  auto newer = *Database::Open(dir / "x.db", true);
  ASSERT_TRUE(newer.Run("PRAGMA user_version = 99").ok());
  newer = *Database::Open(dir / "y.db", true);  // closes the other
  EXPECT_NE(
      Talk(dir / "x.db").refused().message().find("was written by a newer version of Fanmill"),
      std::string::npos);
  std::ofstream(dir / "noise.db") << std::string(8192, 'n');
  EXPECT_EQ(Talk(dir / "noise.db").refused().code(), absl::StatusCode::kDataLoss);
  EXPECT_NE(Talk(dir / "missing/x.db").refused().message().find("cannot open"), std::string::npos);
}

// ---- Forgetting ---------------------------------------------------------------------------------

// What a process that was killed leaves behind.
void CopyState(const std::string& from, const std::string& to) {
  for (const char* end : {"", "-wal"}) {
    if (std::filesystem::exists(from + end)) std::filesystem::copy_file(from + end, to + end);
  }
}

TEST(DurableJournal, ForgetsALargeBatchByAndByAndAtOnce) {
  const TempDir dir;
  constexpr uint64_t kRows = 10'000;
  constexpr uint64_t kBytes = kRows * (100 + kJournalRowBytes);
  Talk talk(dir / "x.db");
  for (uint64_t row = 1; row <= kRows; ++row) talk.Write(row, 1, std::string(100, 'x'));
  talk.AwaitDurable(kRows);
  talk.Forget(1, {}, kBytes);
  talk.Write(kRows + 1, 1, "after");
  talk.AwaitDurable(kRows + 1);
  const JournalRows left = talk.Read(1, 1);
  ASSERT_EQ(left.rows.size(), 1u) << "also while most of them are still there";
  EXPECT_EQ(left.rows[0].bytes.bytes, "after");
  talk.WriteSome(kRows + 2, 1);
  CopyState(dir / "x.db", dir / "killed.db");
  Talk killed(dir / "killed.db");
  EXPECT_EQ(killed.recovered,
            (Lines{std::to_string(kRows + 1) + "/1 after", std::to_string(kRows + 2) + "/9 x"}));
  EXPECT_EQ(killed.written, kRows + 2);
  killed.WriteSome(kRows + 3, 10);
  killed.Close();
  auto file = *Database::Open(dir / "killed.db", true);
  auto count = file.Prepare("SELECT count(*), (SELECT count(*) FROM forgetting) FROM rows");
  ASSERT_TRUE(*count.Step());
  EXPECT_EQ(count.Number(0), 12u);
  EXPECT_EQ(count.Number(1), 0u);
  EXPECT_EQ(RowStore::Open(dir / "killed.db", "ledger", Durability::kOs)->bytes(),
            12 * kJournalRowBytes + 5 + 11);
}

TEST(DurableJournal, KnowsItsBytesAlsoOfRowsThatWereNotCountedYet) {
  const TempDir dir;
  uint64_t bytes = 0;
  uint64_t row = 0;
  // Through several counts, and each time some rows further.
  for (const uint64_t more : {0, 1, 1500, 700, 2048}) {
    auto store = *RowStore::Open(dir / "x.db", "ledger", Durability::kOs);
    EXPECT_EQ(store.last(), row);
    EXPECT_EQ(store.bytes(), bytes);
    const auto commit = [&](absl::FunctionRef<absl::Status()> act) {
      ASSERT_TRUE(store.Begin().ok() && act().ok() && store.Commit().ok());
    };
    for (const uint64_t end = row + more; row < end;) {
      commit([&] { return store.Write(++row, 1, false, "text"); });
    }
    commit([&] { return store.Write(++row, 1, false, std::string(kRowInlineBytesMax + 1, 'l')); });
    if (more == 700) commit([&] { return store.Forget(1, {row, row - 1}, 0); });
    bytes = store.bytes();
  }
  EXPECT_EQ(bytes, (row - 2) * kJournalRowBytes + 4 * (row - 6) + 4 * (kRowInlineBytesMax + 1));
}

// In a file system of 1 MiB of its own, which only root can make; in the file and in a segment.
TEST(DurableJournal, WaitsForAFullDiskAndGoesOn) {
  for (const uint64_t row_bytes : {kRowInlineBytesMax / 2, 2 * kRowInlineBytesMax}) {
    const TempDir dir;
    const std::string small = dir / "small";
    std::filesystem::create_directory(small);
    if (mount("none", small.c_str(), "tmpfs", 0, "size=1m") != 0)
      GTEST_SKIP() << "only root can mount a file system";
    {
      Talk talk(small + "/x.db");
      talk.Write(1, 1, "fits");
      talk.AwaitDurable(1);
      std::ofstream(small + "/ballast") << std::string(900'000, 'b');
      const uint64_t rows = 300'000 / row_bytes;
      for (uint64_t row = 2; row < 2 + rows; ++row) {
        talk.Write(row, 2, std::string(row_bytes, 'x'));
      }
      while ((talk.trouble().empty() || talk.room.back() > 0) && talk.Hear()) {
      }
      EXPECT_NE(talk.trouble().find("; free some space on that disk"), std::string::npos)
          << talk.trouble();
      EXPECT_EQ(talk.room.back(), 0u);
      std::filesystem::remove(small + "/ballast");
      talk.AwaitDurable(1 + rows);
      talk.Write(2 + rows, 1, "after");
      talk.AwaitDurable(2 + rows);
      EXPECT_EQ(talk.Read(1, 1).rows.size(), 2u);
      EXPECT_EQ(talk.Read(2, 1).rows.size(), rows);
    }
    umount(small.c_str());
  }
}

}  // namespace
}  // namespace fanmill
