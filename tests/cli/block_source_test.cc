// How --pipe and --pipe-part cut their input, and what they refuse.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <random>

#include "absl/strings/str_cat.h"
#include "lib/files/block.h"
#include "lib/transfer/part_file.h"
#include "lib/transfer/partial_file.h"
#include "tests/cli/made_commands.h"
#include "tests/files/plain_cutter.h"

namespace fanmill::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Returns the stdin of each task, which must be the same with both options.
Words StdinsOf(const std::string& input, Words words) {
  words.insert(words.begin(), "--pipe");
  words.emplace_back("cat");
  const Made piped = MakeOf(input, words);
  words[0] = "--pipe-part";
  const Made parted = MakeOf(input, words);
  EXPECT_EQ(piped.error + parted.error, "");
  Words parts;
  for (const std::string& payload : parted.payloads) {
    const BlockRange range = ParseBlock(payload).value();
    parts.push_back(input.substr(0, parted.spec.files().header_bytes()) +
                    input.substr(range.offset, range.size));
  }
  EXPECT_TRUE(parts == piped.blocks);
  return piped.blocks;
}

std::string RandomText(std::mt19937& random, std::string_view bytes, size_t size) {
  std::string text;
  while (text.size() < size) text += bytes[random() % bytes.size()];
  return text;
}

TEST(RecordCutter, FindsTheBlocksOfTheRulesInAnyPortions) {
  for (uint32_t seed = 0; seed < 20'000; ++seed) {
    std::mt19937 random(seed);
    CutRules rules;
    if (seed % 3 == 0) {
      rules.separators = ",";
    } else {
      rules.end = RandomText(random, "a\n", random() % 4);
      rules.start = RandomText(random, "a,", random() % 3);
    }
    rules.block_bytes = 1 + random() % 12;
    rules.records = rules.CutsAnywhere() || random() % 2 == 0 ? 0 : random() % 4;
    rules.bytes_max = rules.block_bytes + random() % 50;
    const std::string text = RandomText(random, "aa\n\n,\"", random() % 50);
    ASSERT_EQ(CutInPortions(text, rules, 1 + random() % 20), CutPlainly(text, rules)) << seed;
  }
}

TEST(RecordCutter, KeepsTheReadsOfFastqWhole) {
  for (uint32_t seed = 0; seed < 1000; ++seed) {
    std::mt19937 random(seed);
    const std::string line_end = seed % 2 == 0 ? "\n" : "\r\n";
    const auto wrapped = [&](const std::string& letters) {
      const size_t width = 1 + random() % 12;
      const std::string blanks = RandomText(random, " \t", random() % 3);
      std::string lines = letters.empty() ? line_end : "";
      for (size_t at = 0; at < letters.size(); at += width)
        lines += absl::StrCat(letters.substr(at, width), blanks, line_end);
      return lines;
    };
    std::string text;
    std::vector<size_t> sizes;
    while (sizes.size() < 5) {
      const size_t bases = random() % 9, before = text.size();
      text.append("@r").append(line_end).append(wrapped(RandomText(random, "ACgN", bases)));
      text.append("+").append(line_end).append(wrapped(RandomText(random, "@+A", bases)));
      sizes.push_back(text.size() - before);
    }
    CutRules rules;
    rules.end = seed % 3 == 0 ? "" : "\n";
    rules.start = "@";
    rules.keeps_reads = true;
    rules.block_bytes = 1;
    ASSERT_EQ(CutInPortions(text, rules, 1 + random() % 20), sizes) << seed;
  }
}

TEST(BlockSource, CutsAtEachAtSignOutsideOfARead) {
  EXPECT_THAT(StdinsOf("@a\nAC\n+\n@I\n@b\n", {"--recstart", "@", "-n1"}),
              ElementsAre("@a\nAC\n+\n@I\n", "@b\n"));
  EXPECT_THAT(StdinsOf("@@ 1\n-old\n+new\n@@ 2\n", {"--recstart", "@", "-n1"}),
              ElementsAre("@@ 1\n-old\n+new\n", "@@ 2\n"));
}

TEST(BlockSource, KeepsSequencesAndPairsOfReadsWholeWithoutAnOption) {
  const std::string read = "@r\nAC\n+\n@I\n";
  const std::string wrapped = "@w\r\nA\r\nC\r\n+w\r\n@\r\n@\r\n";
  const std::string padded = "@p \nA \nC\t \r\n+ \n@  \n@ \n";
  const std::string long_read =
      "@l\n" + std::string(200'000, 'A') + "\n+\n" + std::string(200'000, '@') + "\n";
  for (const std::string& first : {read, wrapped, long_read, padded, "\xef\xbb\xbf" + read,
                                   "\n" + read, "\xef\xbb\xbf \r\n\r\n" + padded + "\n"}) {
    EXPECT_TRUE(StdinsOf(absl::StrCat(first, read, wrapped, read, read), {"--block=1"}) ==
                Words({first + read, wrapped + read, read}));
  }
  for (const std::string top : {"", "\xef\xbb\xbf", "\r\n", " \n"}) {
    EXPECT_THAT(StdinsOf(top + ">a\nA\nC\n>b\nG\n", {"--block=10"}),
                ElementsAre(top + ">a\nA\nC\n", ">b\nG\n"));
  }
  EXPECT_THAT(StdinsOf("#c\n>a\nA\n>b", {"--header-prefix=#", "--block=1"}),
              ElementsAre("#c\n>a\nA\n", "#c\n>b"));
}

TEST(BlockSource, CountsTheLinesOfSequencesAndFinishesTheLastOne) {
  const std::string read = "@r\nAC\n+\n@I\n";
  EXPECT_THAT(StdinsOf(read + read, {"-n4"}), ElementsAre(read, read));
  EXPECT_THAT(StdinsOf(read + read + read, {"-n5"}), ElementsAre(read + read, read));
  EXPECT_THAT(StdinsOf(">a\nA\nC\n>b\nG\n", {"-n2"}), ElementsAre(">a\nA\nC\n", ">b\nG\n"));
}

TEST(BlockSource, CutsOtherTextAtEachLineEnd) {
  EXPECT_THAT(StdinsOf("@HD\tVN\n@SQ\tSN\nr\t1\n", {"-n1"}),
              ElementsAre("@HD\tVN\n", "@SQ\tSN\n", "r\t1\n"));
  EXPECT_THAT(StdinsOf("@ada\nbob\n", {"-n1"}), ElementsAre("@ada\n", "bob\n"));
  EXPECT_THAT(StdinsOf("@ada\nme too\n+1\n", {"-n1"}), ElementsAre("@ada\n", "me too\n", "+1\n"));
  EXPECT_THAT(StdinsOf(">a\nA\n", {"--recend=\\n", "-n1"}), ElementsAre(">a\n", "A\n"));
  EXPECT_THAT(StdinsOf(">a\nA\nC\n", {"--header", "-n1"}), ElementsAre(">a\nA\n", ">a\nC\n"));
}

TEST(RecordCutter, FindsTheSameFormatInAnyPortions) {
  for (const std::string text : {"\xef\xbb\xbf\n@r\nAC\nG\n+\nIII\n", "\r\n>a\n", "@a\nb c\n+\n"}) {
    const std::string start = RulesForFormat({}, text, true).value().start;
    for (size_t size = 0; size <= text.size(); ++size) {
      const auto early = RulesForFormat({}, text.substr(0, size), false);
      EXPECT_EQ(early ? early->start : start, start) << size;
    }
  }
}

TEST(BlockSource, RepeatsTheLeadingLines) {
  for (const std::string mark : {"", "\xef\xbb\xbf"}) {
    std::string top = mark + "##a,\"\r\n#b\n";
    EXPECT_THAT(StdinsOf(top + "1\n#2\n", {"--header-prefix", "#", "-n1"}),
                ElementsAre(top + "1\n", top + "#2\n"));
    EXPECT_THAT(StdinsOf(top + ">a\nA\n>b", {"--header-prefix=#", "--recstart=>", "-n1"}),
                ElementsAre(top + ">a\nA\n", top + ">b"));
    EXPECT_THAT(StdinsOf(top + "h\n1\n2", {"--header-prefix=#", "--csv", "--header", "-n1"}),
                ElementsAre(top + "h\n1\n", top + "h\n2"));
    EXPECT_THAT(StdinsOf(top, {"--header-prefix=#"}), IsEmpty());
    top = mark + "sep=;\r\nh\n";
    EXPECT_THAT(StdinsOf(top + "1\n2", {"--csv", "--header", "-n1"}),
                ElementsAre(top + "1\n", top + "2"));
  }
  EXPECT_THAT(StdinsOf("1\n2", {"--header-prefix=#", "-n1"}), ElementsAre("1\n", "2"));
  EXPECT_THAT(MakeOf("#h\ra\r", {"--pipe", "--header-prefix=#", "cat"}).error,
              HasSubstr("--recend '\\r'"));
}

TEST(BlockSource, CutsAStoredRunByItsOldRules) {
  EXPECT_THAT(MakeOf(">a\nA\n", {"--pipe", "-n1", "cat"}, InputRules::kFourth).blocks,
              ElementsAre(">a\n", "A\n"));
  EXPECT_THAT(
      MakeOf("@a\nA\n+\n@\n", {"--pipe", "--recstart=@", "-n1", "cat"}, InputRules::kThird).blocks,
      ElementsAre("@a\nA\n+\n", "@\n"));
  EXPECT_THAT(MakeOf("\xef\xbb\xbfsep=;\nh\n", {"--pipe-part", "--csv", "--header", "cat"},
                     InputRules::kThird)
                  .payloads,
              ElementsAre("9+2"));
}

TEST(PartFile, ComparesItsTimeAsPreciselyAsBothHostsSeeIt) {  // R197
  const FileDescriptor file(memfd_create("part", MFD_CLOEXEC));
  v1::Files files;
  const auto is_same_at = [&](int64_t time_ns) {
    SetModified(file.get(), time_ns);
    struct stat status = {};
    return fstat(file.get(), &status) == 0 && HasPartStamp(status, files);
  };
  EXPECT_TRUE(is_same_at(1));
  files.set_part_modified_ns(7'123'456'789);
  for (const int64_t same : {7'123'456'789, 7'123'456'700, 7'000'000'000}) {
    EXPECT_TRUE(is_same_at(same)) << same;
  }
  for (const int64_t other : {7'124'456'789, 8'000'000'000}) {
    EXPECT_FALSE(is_same_at(other)) << other;
  }
}

TEST(BlockSource, CutsWholeRecordsAndKeepsEveryByte) {
  EXPECT_THAT(StdinsOf("a\r\nb\r\nlong line\r\n\nc", {"--block", "6"}),
              ElementsAre("a\r\nb\r\n", "long line\r\n", "\nc"));
  EXPECT_THAT(StdinsOf("a\nb\nc", {"-n2"}), ElementsAre("a\nb\n", "c"));
  EXPECT_THAT(StdinsOf("a\nb\n", {"-n100000"}), ElementsAre("a\nb\n"));
  EXPECT_THAT(StdinsOf(">a\nA>\n>b\n", {"--recstart", ">", "-n1"}),
              ElementsAre(">a\nA>\n", ">b\n"));
  EXPECT_THAT(StdinsOf("a\nb\n\nc\n", {"--recend", "\\n\\n", "-n1"}),
              ElementsAre("a\nb\n\n", "c\n"));
  EXPECT_THAT(StdinsOf({"a\n\0b", 4}, {"-0", "-n1"}), ElementsAre(std::string("a\n\0", 3), "b"));
  EXPECT_THAT(StdinsOf("\x1f\x8b\nxy", {"--recend", "", "--block-size=2"}),
              ElementsAre("\x1f\x8b", "\nx", "y"));
  EXPECT_THAT(StdinsOf("", {}), IsEmpty());
}

TEST(BlockSource, RepeatsTheHeaderAndKeepsQuotedCellsWhole) {
  const std::string header = "\xef\xbb\xbf\"a\nb\";c\r\n";
  EXPECT_THAT(StdinsOf(header + "5\" disk;1\r\n2;\"x\"\"\r\n\"", {"--csv", "--header", "-n1"}),
              ElementsAre(header + "5\" disk;1\r\n", header + "2;\"x\"\"\r\n\""));
  EXPECT_THAT(StdinsOf("a;\"b\nc\n", {"--csv", "--colsep", ",", "-n1"}),
              ElementsAre("a;\"b\n", "c\n"));
  EXPECT_THAT(StdinsOf("sep=;\r\nh\n1\n2\n", {"--csv", "--header", "-n1"}),
              ElementsAre("sep=;\r\nh\n1\n", "sep=;\r\nh\n2\n"));
  EXPECT_THAT(StdinsOf("only a header", {"--header"}), IsEmpty());
}

TEST(BlockSource, CutsInputThatIsLargerThanItsBuffer) {
  std::mt19937 random(1);
  std::string rows;
  while (rows.size() < 3'000'000) {
    rows += std::string(random() % (size_t{1} << random() % 19), 'x') + "\n";
  }
  const std::string header = std::string(70'000, 'h') + "\n";
  for (const size_t block_bytes : {3000, 5000, 100'000, 1 << 20}) {
    CutRules rules;
    rules.block_bytes = block_bytes;
    const BlockSizes sizes = CutPlainly(rows, rules);
    Words expected;
    size_t at = 0;
    for (const size_t size : sizes.value()) {
      expected.push_back(header + rows.substr(std::exchange(at, at + size), size));
    }
    EXPECT_TRUE(StdinsOf(header + rows, {"--header", "--block", std::to_string(block_bytes)}) ==
                expected);
  }
}

TEST(BlockSource, NamesEachBlockAndGivesCommandNoValue) {
  const Made piped = MakeOf("1234\n123456789", {"--spreadstdin", "-n1", "gzip", "-{#}"});
  EXPECT_THAT(piped.commands, ElementsAre("gzip -1", "gzip -2"));
  EXPECT_EQ(piped.payloads.at(1), "5+9:e3069283");
  EXPECT_TRUE(piped.spec.files().has_blocks());
  const Made parted = MakeOf("h\na\n", {"--pipepart", "--header", "-I@@", "jq", "{}"});
  EXPECT_THAT(parted.commands, ElementsAre("jq '{}'"));
  EXPECT_THAT(parted.payloads, ElementsAre("2+2"));
  EXPECT_EQ(parted.spec.files().part_file_bytes(), 4u);
  EXPECT_TRUE(parted.spec.files().part_file().starts_with('/'));
  EXPECT_FALSE(MakeOf("a\n", {"echo"}).spec.has_files());
}

TEST(BlockSource, RefusesOptionsThatDoNotGoTogether) {
  const std::vector<std::pair<Words, std::string>> all = {
      {{"--pipe", "cat", ":::", "a"}, "cannot be combined with :::"},
      {{"--pipe", "--array", "1-2", "cat"}, "cannot be combined with --array"},
      {{"--pipe", "--jsonl", "cat"}, "cannot be combined with --jsonl"},
      {{"--pipe", "--tool", "cat"}, "cannot be combined with --tool"},
      {{"--pipe", "--handler", "noop"}, "cannot be combined with --tool or --handler"},
      {{"--pipe", "--expect", "size", "cat"}, "cannot be combined with --expect"},
      {{"--pipe"}, "--pipe needs COMMAND"},
      {{"--pipe", "cat", "{}"}, "COMMAND has a placeholder"},
      {{"--pipe", "--shell", "cat > {1.}"}, "COMMAND has a placeholder"},
      {{"--block", "1M", "cat"}, "--block needs --pipe"},
      {{"--recend", "", "cat"}, "--recend needs --pipe"},
      {{"--header-prefix=#", "cat"}, "--header-prefix needs --pipe"},
      {{"--pipe", "--header-prefix", "", "cat"}, "--header-prefix is empty"},
      {{"--pipe", "--block", "0", "cat"}, "'0' is out of range"},
      {{"--pipe", "--block", "1025M", "cat"}, "from 1 to 1G"},
      {{"--pipe", "--block", "1G", "-n1", "cat"}, "--block and -n both"},
      {{"--pipe", "--csv", "--recend", ";", "cat"}, "--csv sets the end of a record"},
      {{"--pipe", "--recend", "", "--header", "cat"}, "has no records for -n or --header"},
      {{"--pipe", "--recend", std::string(257, 'x'), "cat"}, "at most 256 bytes"},
      {{"--pipe-part", "cat"}, "name it with -a FILE"}};
  for (const auto& [words, error] : all) EXPECT_THAT(Make(words).error, HasSubstr(error));
}

TEST(BlockSource, RefusesInputThatItCannotCut) {
  const TempDir folder;
  const std::string fifo = folder / "fifo";
  ASSERT_EQ(mkfifo(fifo.c_str(), 0600), 0);
  for (const std::string& path : Words{fifo, "/dev/null", "/proc/cpuinfo"}) {
    EXPECT_THAT(Make({"--pipe-part", "-a", path, "cat"}).error, HasSubstr("use --pipe instead"));
  }
  for (const char* option : {"--pipe", "--pipe-part"}) {
    EXPECT_THAT(MakeOf("\x1f\x8b..", {option, "cat"}).error, HasSubstr("compressed with gzip"));
    EXPECT_THAT(MakeOf({"a\0b\0\n\0", 6}, {option, "cat"}).error, HasSubstr("UTF-16"));
    EXPECT_THAT(MakeOf("h\ra\r", {option, "--header", "cat"}).error, HasSubstr("--recend '\\r'"));
    EXPECT_THAT(MakeOf("a\nb,\"c\nd\n", {option, "--csv", "cat"}).error,
                HasSubstr("FILE: the record at byte 3 has a quote that is never closed"));
  }
}

}  // namespace
}  // namespace fanmill::cli
