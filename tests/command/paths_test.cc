// The pure rules for files: paths, patterns, references and the window.
#include "lib/files/paths.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "lib/command/values.h"
#include "lib/files/block.h"
#include "lib/files/content.h"

namespace fanmill {
namespace {

using Paths = std::vector<std::string>;
using Match = PathPattern::Match;

Paths Expand(const std::string& word, const Paths& values, ValuesAre are = ValuesAre::kPaths) {
  google::protobuf::RepeatedPtrField<std::string> words;
  *words.Add() = word;
  Recipe recipe;
  recipe.packed = values.size() > 1;
  std::string payload = recipe.packed ? "" : values[0];
  for (const std::string& value : recipe.packed ? values : Paths()) PackValue(value, payload);
  return ExpandPaths(words, recipe, payload, 7, are);
}

Match MatchOf(const std::string& pattern, const std::string& path) {
  return PathPattern::Parse(pattern)->Matches(path);
}

std::string ListOf(const Paths& paths) {
  pb::FileList list;
  for (const std::string& path : paths) list.add_files()->set_path(path);
  return list.SerializeAsString();
}

TEST(Paths, LoseOnlyTheirEmptyPartsAndDots) {
  EXPECT_EQ(*CleanPath("./a//b/./c.txt/"), "a/b/c.txt");
  EXPECT_EQ(*CleanPath("."), "");
  EXPECT_EQ(*CleanPath("..a/b../ \n"), "..a/b../ \n");
  EXPECT_TRUE(CleanPath(std::string(4000, 'a')).ok());
}

TEST(Paths, CannotLeaveTheirFolder) {
  for (const std::string& path :
       Paths{"", "/etc", "..", "a/../b", "a/..", std::string("a\0b", 3), std::string(4001, 'a')}) {
    EXPECT_TRUE(absl::IsInvalidArgument(CleanPath(path).status())) << path;
    EXPECT_FALSE(PathPattern::Parse(path).ok()) << path;
  }
  EXPECT_FALSE(PathPattern::Parse("\\.\\./x").ok());
  EXPECT_FALSE(PathPattern::Parse("\\/x").ok());
}

TEST(Paths, GetTheValuesOfTheirTask) {
  EXPECT_EQ(Expand("out/{/.}-{#}.txt", {"in/a.csv"}), Paths{"out/a-7.txt"});
  EXPECT_EQ(Expand("{2}/{1}", {"a", "b"}), Paths{"b/a"});
  EXPECT_EQ(Expand("{.}.out", {"a.in", "b c.in"}), (Paths{"a.out", "b c.out"}));
}

TEST(Patterns, TakeAValueAsLiteralText) {
  const std::string value = "a*[1]?\\b";
  const PathPattern pattern =
      *PathPattern::Parse(Expand("{}.out", {value}, ValuesAre::kLiteralInPatterns)[0]);
  EXPECT_FALSE(pattern.has_wildcard());
  EXPECT_EQ(pattern.Literal(), value + ".out");
  EXPECT_EQ(pattern.Matches(value + ".out"), Match::kItself);
  EXPECT_EQ(pattern.Matches("aa1xb.out"), Match::kNo);
}

TEST(Patterns, MatchAsInAShell) {
  EXPECT_EQ(MatchOf("out/*.p[nq]?", "out/a.png"), Match::kItself);
  EXPECT_EQ(MatchOf("*.png", "out/a.png"), Match::kNo);
  EXPECT_EQ(MatchOf("*.png", ".a.png"), Match::kNo);
  EXPECT_EQ(MatchOf("**/*.png", "a.png"), Match::kItself);
  EXPECT_EQ(MatchOf("a/**/c", "a/b/b/c"), Match::kItself);
  EXPECT_EQ(MatchOf("o*", "out/x/.y"), Match::kFolderAbove);
  EXPECT_EQ(MatchOf(".", "x"), Match::kFolderAbove);
  EXPECT_EQ(MatchOf("out", "outer/x"), Match::kNo);
}

TEST(Patterns, NameTheFolderThatATaskMayExpect) {
  EXPECT_EQ(PathPattern::Parse("a/b/*/c")->Folder(), "a/b");
  EXPECT_EQ(PathPattern::Parse("a/b.txt")->Folder(), "a");
  EXPECT_EQ(PathPattern::Parse("a/b/")->Folder(), "a/b");
  EXPECT_EQ(PathPattern::Parse("./")->Folder(), "");
}

TEST(Patterns, ExcludeAtAnyDepthUnlessTheyHaveASlash) {
  EXPECT_EQ(PathPattern::OfExclude("*.pyc").Matches("src/x/.a.pyc"), Match::kItself);
  EXPECT_EQ(PathPattern::OfExclude("build/").Matches("src/build"), Match::kItself);
  EXPECT_EQ(PathPattern::OfExclude("/build").Matches("src/build"), Match::kNo);
  EXPECT_EQ(PathPattern::OfExclude("/build").Matches("build"), Match::kItself);
  EXPECT_EQ(PathPattern::OfExclude("x/*.o").Matches("src/x/a.o"), Match::kNo);
}

TEST(Patterns, ExcludeOnlyFoldersIfTheyEndInASlash) {
  EXPECT_TRUE(PathPattern::OfExclude("build/").Excludes("bin/build", true));
  EXPECT_FALSE(PathPattern::OfExclude("build/").Excludes("bin/build", false));
}

TEST(Patterns, ReturnAnExcludedPathOnlyIfTheyNameIt) {  // R184
  const ReturnPatterns patterns{{}, {}, {PathPattern::OfExclude("tmp/")}};
  const auto selects = [&patterns](const char* pattern, const char* path) {
    return patterns.Selects(*PathPattern::Parse(pattern), path, false);
  };
  EXPECT_FALSE(selects(".", "a/tmp/b"));
  EXPECT_TRUE(selects(".", "a/tmp"));
  EXPECT_TRUE(selects("a/tmp/*", "a/tmp/b"));
  EXPECT_FALSE(selects("a/*", "a/__pycache__/m.pyc"));
  EXPECT_TRUE(selects("**/__pycache__", "a/__pycache__/m.pyc"));
  EXPECT_TRUE(selects("**/*.pyc", "a/__pycache__/m.pyc"));
}

TEST(Content, ListsOnlyLinksThatStayInsideTheFolder) {  // R185
  const auto is_valid = [](const char* target, bool is_link = true) {
    pb::FileList list;
    pb::FileEntry& link = *list.add_files();
    link.set_path("a/link");
    link.set_is_link(is_link);
    link.mutable_content()->set_name(target);
    return ParseFileList(list.SerializeAsString()).has_value();
  };
  for (const char* target : {"b", ".", "..", "./../b/c/"}) EXPECT_TRUE(is_valid(target)) << target;
  for (const char* target : {"", "/b", "../..", "b/../c"}) EXPECT_FALSE(is_valid(target)) << target;
  EXPECT_FALSE(is_valid("b", false));  // A reader of revision 3 sees this.
}

TEST(Content, HasANameWhoseLengthFollowsFromItsSize) {  // R176
  const auto is_valid = [](uint64_t size, size_t name) {
    pb::Content content;
    content.set_size(size);
    content.set_name(std::string(name, 'x'));
    return IsValid(content);
  };
  EXPECT_TRUE(is_valid(0, 0));
  EXPECT_TRUE(is_valid(256, 256));
  EXPECT_FALSE(is_valid(256, 32));
  EXPECT_TRUE(is_valid(257, 32));
  EXPECT_TRUE(is_valid(kPieceBytesMax + 1, 64));
  EXPECT_TRUE(is_valid(8 * kPieceBytesMax + 1, 32));
  EXPECT_TRUE(is_valid(kFileBytesMax, 32));
  EXPECT_FALSE(is_valid(kFileBytesMax + 1, 32));
}

TEST(Content, ListsOnlySortedPathsInsideTheFolder) {  // R176
  EXPECT_TRUE(ParseFileList(ListOf({"a", "a.b", "b/c"})).has_value());
  for (const Paths& wrong :
       {Paths{"b", "a"}, {"a", "a"}, {""}, {"../a"}, {"/a"}, {"a//b"}, {"./a"}}) {
    EXPECT_FALSE(ParseFileList(ListOf(wrong)).has_value()) << wrong[0];
  }
}

TEST(Content, ListsFilesUpToTheLimit) {
  Paths paths;
  for (size_t i = 0; i < kFilesPerListMax; ++i) paths.push_back(std::to_string(1'000'000 + i));
  EXPECT_TRUE(ParseFileList(ListOf(paths)).has_value());
  paths.emplace_back("z");
  EXPECT_FALSE(ParseFileList(ListOf(paths)).has_value());
}

TEST(Blocks, AreNamedByTheirRange) {  // R175
  EXPECT_EQ(ParseBlock(BlockText({5, 12}) + ":abc")->size, 12U);
  for (const char* wrong : {"", "5", "5+", "-5+1", "9223372036854775807+1"}) {
    EXPECT_FALSE(ParseBlock(wrong).has_value()) << wrong;
  }
}

TEST(PathPattern, AdvancesByOneNameAsItsRulesAllow) {
  const PathPattern each("in/**/*.x", kEachRules);
  EXPECT_EQ(each.PartAt(0), PathPattern::Part::kName);
  EXPECT_EQ(each.Advance(1, "__pycache__"), 1U);
  EXPECT_FALSE(each.Advance(1, ".hidden"));
  EXPECT_EQ(each.Advance(2, "a.x"), 3U);
  EXPECT_FALSE(each.Advance(2, ".a.x"));
  EXPECT_EQ(each.Advance(3, ".hidden"), 3U);
  EXPECT_FALSE(PathPattern("in/**/*.x", kStageRules).Advance(1, "__pycache__"));
  EXPECT_EQ(PathPattern::Parse("in/**/*.x")->Advance(1, ".hidden"), 1U);
}

TEST(PathPattern, NeedsANameForAFinalDoubleStarOnlyAmongInputs) {
  EXPECT_EQ(PathPattern("in/**", kEachRules).Matches("in"), Match::kNo);
  EXPECT_EQ(MatchOf("in/**", "in"), Match::kItself);
}

}  // namespace
}  // namespace fanmill
