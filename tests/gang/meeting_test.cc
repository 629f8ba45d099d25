// The parts are threads here, each on a loopback address of its own. R284
#include "worker/gang/meeting.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "worker/gang/part_command.h"

namespace fanmill {
namespace {

using ::testing::AllOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::UnorderedElementsAre;
using enum PartMessage::Kind;

constexpr Duration kLongPatience = Seconds(200);
constexpr Duration kShortPatience = Millis(300);
constexpr uint16_t kMeetingPort = kFirstGangPort + 1;

v1::GangPlace PlaceFor(uint32_t parts) {
  v1::GangPlace place;
  const std::string network = absl::StrCat("127.", 1 + RandomId() % 60, ".", RandomId() % 256, ".");
  for (uint32_t part = 0; part < parts; ++part) {
    place.add_hosts(absl::StrCat("h", part));
    place.add_addresses(absl::StrCat(network, part + 1));
  }
  place.set_port(kFirstGangPort);
  place.set_key(std::string(kGangKeyBytes, 'k'));
  return place;
}

// Each part has its own view of the gang. Returns their errors.
std::vector<std::string> Meet(const std::vector<v1::GangPlace>& views, Duration patience) {
  std::vector<std::future<std::string>> parts;
  for (uint32_t part = 0; part < views.size(); ++part) {
    parts.push_back(std::async(std::launch::async, [&views, part, patience] {
      return std::string(Meeting::Open(views[part], part, patience)->Attend().message());
    }));
  }
  std::vector<std::string> errors(parts.size());
  for (size_t part = 0; part < parts.size(); ++part) errors[part] = parts[part].get();
  return errors;
}

TEST(Meeting, LetsAllPartsGoOnAndFreesItsPorts) {
  const std::vector views(4, PlaceFor(4));
  for (int round = 0; round < 5; ++round) EXPECT_THAT(Meet(views, kLongPatience), Each(""));
}

TEST(Meeting, WorksWithTheMostParts) {
  if (RaiseFileLimit() < uint64_t{4} * kPartsMax * kPartsMax)
    GTEST_SKIP() << "ulimit -Hn is too low";
  EXPECT_THAT(Meet(std::vector(kPartsMax, PlaceFor(kPartsMax)), kLongPatience), Each(""));
}

TEST(Meeting, NamesBothHostsOfARefusedConnection) {
  const v1::GangPlace place = PlaceFor(2);
  EXPECT_THAT(Meet({place}, kShortPatience),
              ElementsAre(HasSubstr("h0 (part 0) cannot reach h1 (part 1) at " +
                                    place.addresses(1) + ":29601: connection refused")));
}

TEST(Meeting, NamesABusyPort) {
  const v1::GangPlace place = PlaceFor(2);
  const auto other = ListenWithin(place.addresses(0), {kMeetingPort, kMeetingPort});
  EXPECT_THAT(Meet({place}, kLongPatience),
              ElementsAre(AllOf(HasSubstr("h0 (part 0) cannot listen on"), HasSubstr("in use"))));
}

TEST(Meeting, DoesNotTakeAnotherProgramForAPart) {
  const v1::GangPlace place = PlaceFor(2);
  const auto other = ListenWithin(place.addresses(1), {kMeetingPort, kMeetingPort});
  EXPECT_THAT(Meet({place}, kShortPatience),
              ElementsAre(HasSubstr("h1 (part 1) cannot reach h0 (part 0)")));
}

TEST(Meeting, AdmitsNoPartOfAnotherGang) {
  std::vector views(2, PlaceFor(2));
  views[1].set_key(std::string(kGangKeyBytes, 'x'));
  EXPECT_THAT(Meet(views, kShortPatience), Each(HasSubstr("cannot reach")));
}

TEST(Meeting, HoldsAllPartsIfOneMissesAnother) {
  std::vector views(3, PlaceFor(3));
  views[1].set_addresses(2, views[1].addresses(1));  // as if both hosts had that address
  EXPECT_THAT(Meet(views, kShortPatience), Each(testing::Ne("")));
}

TEST(PartMessage, HasLimits) {
  const auto is_valid = [](const PartMessage& message) {
    return ParsePartMessage(PackPartMessage(message), 3).has_value();
  };
  EXPECT_TRUE(is_valid({kLaunch, 1, std::string(kLaunchLineBytesMax, 'x')}));
  EXPECT_FALSE(is_valid({kLaunch, 1, std::string(kLaunchLineBytesMax + 1, 'x')}));
  EXPECT_FALSE(is_valid({kLaunch, 1, std::string(1, '\0')}));
  EXPECT_FALSE(is_valid({kHello, 3}));
  EXPECT_FALSE(is_valid({kExit, 256}));
  for (const char* bytes : {"", " ", "H", "H ", "H01 ", "H-1 ", "Q1 ", "L99999999999999999999 x"})
    EXPECT_FALSE(ParsePartMessage(bytes, 3).has_value()) << bytes;
}

TEST(PartCommand, HidesTheTasksLibrariesFromTheWorkerAndTheKeyFromTheTask) {
  const Command task{"/bin/echo", {"echo", ""}, {"A=1", "LD_LIBRARY_PATH=/task"}, "/"};
  const Command wrapped = WrapPart({PlaceFor(2), 1, 8, task}, {"B=2", "LD_PRELOAD=own.so"});
  EXPECT_THAT(wrapped.argv,
              ElementsAre("fanmill-worker", kPartMode, "1", "8", "/bin/echo", "echo", ""));
  EXPECT_EQ(FindVariable(wrapped.env, "LD_LIBRARY_PATH"), std::nullopt);
  EXPECT_EQ(FindVariable(wrapped.env, "LD_PRELOAD"), "own.so");
  const GangPart part =
      UnwrapPart({wrapped.argv.begin() + 2, wrapped.argv.end()}, wrapped.env).value_or(GangPart());
  EXPECT_EQ(part.command.argv, task.argv);
  EXPECT_THAT(part.command.env, UnorderedElementsAre("A=1", "LD_LIBRARY_PATH=/task"));
  EXPECT_FALSE(UnwrapPart({"2", "0", "/bin/echo", "echo"}, wrapped.env).has_value());
}

}  // namespace
}  // namespace fanmill
