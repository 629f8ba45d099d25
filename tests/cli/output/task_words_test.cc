#include "batch/output/task_words.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lib/command/values.h"
#include "tests/cli/output/results.h"

namespace fanmill::cli {
namespace {

using ::testing::ElementsAre;

TEST(TaskWords, OfOneValueAreThatAndTheCommandOfIt) {
  TaskValues payloads;
  Recipe recipe;
  recipe.words = {"echo", "{}", "{#}", "{%}"};
  const TaskWords words = WordsOf(recipe, &payloads);
  EXPECT_EQ(words.payloads, &payloads);
  EXPECT_THAT(words.ValuesOf("a b"), ElementsAre("a b"));
  const std::string payload = "a b";
  EXPECT_EQ(words.CommandOf(Ended(6), &payload), "echo 'a b' 7 1");
  EXPECT_EQ(words.CommandOf(Ended(6), nullptr), "");
}

TEST(TaskWords, OfSeveralValuesAreAllOfThem) {
  TaskValues payloads;
  Recipe recipe;
  recipe.words = {"echo", "{size}-{name}"};
  recipe.packed = true;
  recipe.names = {"name", "size"};
  const TaskWords words = WordsOf(recipe, &payloads);
  std::string payload;
  PackValue("a b", payload);
  PackValue("7", payload);
  EXPECT_THAT(words.ValuesOf(payload), ElementsAre("a b", "7"));
  EXPECT_THAT(words.names, ElementsAre("name", "size"));
  EXPECT_EQ(words.CommandOf(Ended(0), &payload), "echo '7-a b'");
}

TEST(TaskWords, OfAHandlerWithoutACommandAreTheValuesAlone) {
  TaskValues payloads;
  const std::string payload = "50";
  EXPECT_EQ(WordsOf(Recipe(), &payloads).CommandOf(Ended(0), &payload), "");
}

TEST(TaskWords, UseTheNumbersOfARetryAsNamesAndInTheCommand) {  // R158
  pb::Spec spec;
  spec.set_handler("exec");
  for (const char* word : {"echo", "{#}", "{}"}) spec.add_argv(word);
  const std::string payload = "a";
  EXPECT_EQ(WordsOf(spec).CommandOf(Ended(1), &payload), "echo 2 a");
  RangeSet numbers;
  numbers.Add(5);
  numbers.Add(17);
  *spec.mutable_numbers() = numbers.Pack();
  EXPECT_EQ(WordsOf(spec).NumberOf(1), 17u);
  EXPECT_EQ(WordsOf(spec).CommandOf(Ended(1), &payload), "echo 17 a");
}

}  // namespace
}  // namespace fanmill::cli
