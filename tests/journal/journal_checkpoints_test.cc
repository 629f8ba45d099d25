// What a journal keeps beside its rows, so that a restart need not read them. R106
#include <gtest/gtest.h>

#include <string>

#include "tests/journal/journal_talk.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

TEST(DurableJournal, HandsOutTheNewestCheckpointAndTheRowsBehindIt) {
  const TempDir dir;
  {
    Talk talk(dir / "x.db");
    EXPECT_EQ(talk.checkpoint, Lines());
    talk.WriteSome(1, 3);
    talk.Save(2, {"old"});
    talk.WriteSome(4, 3);
    talk.Save(5, {"new", std::string("er\0", 3)});
    talk.WriteSome(7, 3);
  }
  Talk again(dir / "x.db");
  EXPECT_EQ(again.checkpoint, (Lines{"new", std::string("er\0", 3)}));
  EXPECT_EQ(again.through, 5u);
  EXPECT_EQ(again.recovered, (Lines{"6/9 x", "7/9 x", "8/9 x", "9/9 x"}));
  EXPECT_EQ(again.written, 9u);
  EXPECT_EQ(again.trouble(), "");
  EXPECT_EQ(again.Read(9, 1).rows.size(), 9u) << "no row goes because of a checkpoint";
}

TEST(DurableJournal, FinishesACheckpointBeforeItDeletesChosenRows) {  // R189
  const TempDir dir;
  const Lines pieces(50, "piece");
  {
    Talk talk(dir / "x.db");
    talk.WriteSome(1, 2);
    talk.Save(2, pieces);
    talk.Forget(9, {1});
  }
  EXPECT_EQ(Talk(dir / "x.db").checkpoint, pieces);
}

TEST(DurableJournal, UsesTheCheckpointBeforeADamagedOneOrAllRows) {
  const TempDir dir;
  {
    Talk talk(dir / "x.db");
    talk.WriteSome(1, 2);
    talk.Save(1, {"the first"});
    talk.WriteSome(3, 2);
    talk.Save(2, {"the second"});
    talk.WriteSome(5, 2);
    talk.Save(3, {"the third"});
    talk.WriteSome(7, 2);
  }
  FlipBitOf(dir / "x.db", "the third");
  {
    Talk again(dir / "x.db");
    EXPECT_EQ(again.checkpoint, Lines{"the second"}) << "two are kept";
    EXPECT_EQ(again.recovered.size(), 6u);
    EXPECT_NE(again.trouble().find("ignoring the checkpoint at row 3, which is damaged"),
              std::string::npos);
  }
  FlipBitOf(dir / "x.db", "the second");
  Talk again(dir / "x.db");
  EXPECT_EQ(again.checkpoint, Lines()) << "the first went when the third was whole";
  EXPECT_EQ(again.recovered.size(), 8u);
}

TEST(DurableJournal, GivesAllRowsOnceItsCheckpointsAreNotTrusted) {  // R111
  const TempDir dir;
  {
    Talk talk(dir / "x.db");
    talk.WriteSome(1, 2);
    talk.Save(1, {"the first"});
    talk.Save(2, {"the second"});
    talk.DropCheckpoints();
  }
  Talk again(dir / "x.db");
  EXPECT_EQ(again.checkpoint, Lines());
  EXPECT_EQ(again.recovered.size(), 2u);
  again.Save(2, {"a new one"});
  again.WriteSome(3, 1);
}

TEST(DurableJournal, ACheckpointThatLacksAPieceIsNone) {
  const TempDir dir;
  {
    Talk talk(dir / "x.db");
    talk.WriteSome(1, 2);
    talk.Save(1, {"whole"});
    talk.WriteSome(3, 2);
    talk.Save(2, {"half"}, 2);
    talk.WriteSome(5, 2);
  }
  Talk again(dir / "x.db");
  EXPECT_EQ(again.checkpoint, Lines{"whole"});
  EXPECT_EQ(again.trouble(), "") << "the process ended before it was through";
}

}  // namespace
}  // namespace fanmill
