// Tickets, the file `people` and the dialer.
#include "lib/net/people.h"

#include <gmock/gmock.h>
#include <sys/stat.h>

#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "lib/net/dialer.h"
#include "lib/net/door.h"
#include "lib/net/known_tickets.h"
#include "lib/net/tcp.h"
#include "lib/net/ticket.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "tests/net/script_node.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

KeyPair LongestTicket() {
  KeyPair key = RandomKeyPair();
  key.ticket = Ticket{std::string(255, 'h') + ":65535",
                      true,
                      RandomKeyPair().public_key,
                      {std::string(kOwnerBytesMax, 'n')}};
  return key;
}

TEST(Ticket, SurvivesMailAndEditors) {
  const KeyPair key = LongestTicket();
  const std::string text = TicketText(key);
  for (const char* blank : {" ", "\r\n", "\xc2\xa0", " \t"}) {
    const absl::StatusOr<KeyPair> read =
        ParseTicket("\xef\xbb\xbf" + absl::StrReplaceAll(text, {{" ", blank}}));
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(TicketText(*read), text);
    EXPECT_EQ(read->public_key, key.public_key);
  }
}

TEST(Ticket, IsFoundInAGreetingAQuoteOrACodeFence) {
  const std::string text = TicketText(LongestTicket());
  const std::string line = text.substr(0, text.size() - 1);
  for (const std::string& message :
       {"Hi, your fanmill-ticket is:\n```\n" + text + "```\nAda", "`" + line + "`.",
        "\u201c" + line + "\u201d", absl::StrReplaceAll(text, {{" ", "\n> >"}})}) {
    const absl::StatusOr<KeyPair> read = ParseTicket(message);
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(TicketText(*read), text);
  }
}

TEST(Ticket, IsRecognisedWithAQuoteMarkAnywhere) {
  const std::string text = TicketText(LongestTicket());
  for (size_t at = 0; at < text.size(); ++at) {
    const std::string quoted = std::string(text).insert(at, ">");
    EXPECT_TRUE(ParseTicket(quoted).ok()) << at;
    EXPECT_TRUE(LooksLikeTicket(quoted)) << at;
  }
}

TEST(Ticket, IsRefusedIfItIsCutAnywhere) {
  const std::string text = TicketText(LongestTicket());
  for (size_t size = 0; size + 1 < text.size(); ++size) {
    EXPECT_TRUE(absl::IsInvalidArgument(ParseTicket(text.substr(0, size)).status())) << size;
  }
}

TEST(People, ACutLineAdmitsNoKeyAndLeavesTheOthers) {
  const std::string line = "guest person 2026-01-31 valid " + std::string(64, 'a');
  for (size_t size = 1; size < line.size(); ++size) {
    const People people =
        ParsePeople(absl::StrCat("# a comment\r\n", line.substr(0, size), "\n", line));
    EXPECT_THAT(people.damaged_lines, testing::ElementsAre(2));
    EXPECT_EQ(people.invitations.size(), 1u);
  }
}

TEST(People, KeepsAllOfManyConcurrentInvitations) {
  const TempDir folder;
  std::vector<std::jthread> threads(8);
  for (size_t i = 0; i < threads.size(); ++i) {
    threads[i] = std::jthread(
        [&folder, i] { EXPECT_TRUE(Invite(folder / ".", {absl::StrCat("guest", i)}).ok()); });
  }
  threads.clear();
  EXPECT_EQ(ReadPeople(folder / ".")->invitations.size(), 8u);
}

TEST(People, HoldsTheMostTicketsWithTheLongestNames) {
  const TempDir folder;
  std::string text;
  for (size_t i = 1; i < kTicketsMax; ++i)
    absl::StrAppend(&text, std::string(kOwnerBytesMax, 'n'), " person 2026-01-31 revoked ",
                    std::string(64, 'a'), "\n");
  ASSERT_TRUE(ReplaceFile(folder / kPeopleFile, text).ok());
  EXPECT_TRUE(Invite(folder / ".", {"last"}).ok());
  EXPECT_TRUE(absl::IsInvalidArgument(Invite(folder / ".", {"surplus"}).status()));
}

TEST(People, IgnoresAFileThatOthersCanWrite) {
  const TempDir folder;
  const std::string key = Invite(folder / ".", {"guest"})->public_key;
  KnownTickets running(folder / ".");
  EXPECT_TRUE(running.Find(key).is_valid);
  const std::string later = Invite(folder / ".", {"later"})->public_key;
  ASSERT_EQ(chmod((folder / kPeopleFile).c_str(), 0660), 0);
  EXPECT_FALSE(KnownTickets(folder / ".").Find(key).is_valid);
  EXPECT_FALSE(running.Find(later, Duration{0}).is_valid);
  EXPECT_TRUE(running.Find(key).is_valid);
}

TEST(Dialer, SendsTheCallAndThenCopiesTheBytes) {  // R228
  Address address = AnyPort();
  const FileDescriptor door = *ListenTcp(address, "");
  Dialer dialer(address.ForPeople());
  ASSERT_TRUE(WriteAll(ConnectAbstract(dialer.Reach(Channel::kLease, 0x4142)->path).get(), "last"));
  pollfd ready{door.get(), POLLIN, 0};
  ASSERT_EQ(poll(&ready, 1, kPatience / Millis(1)), 1);
  const FileDescriptor call(accept(door.get(), nullptr, nullptr));
  std::string bytes(100, '\0');
  bytes.resize(recv(call.get(), bytes.data(), bytes.size(), MSG_WAITALL));
  EXPECT_EQ(bytes, "FANMILL\1ABlast");
}

TEST(Dialer, KeepsOnlyTheNewestPortsOfAChannel) {
  Dialer dialer("127.0.0.1:1");
  const std::string lease = dialer.Reach(Channel::kLease, 1)->path;
  const std::string lane = dialer.Reach(Channel::kLane, 1)->path;
  for (size_t i = 0; i < Dialer::kPortsPerChannelMax; ++i) {
    EXPECT_EQ(dialer.Reach(Channel::kLane, 1)->path, lane);
    EXPECT_NE(dialer.Reach(Channel::kLane, 2 + i)->path, lane);
  }
  for (const Instant end = Now() + kPatience; ListenAbstract(lane).get() < 0; WaitFor(Millis(1)))
    ASSERT_LT(Now(), end);
  EXPECT_EQ(dialer.Reach(Channel::kLease, 1)->path, lease);
}

}  // namespace

}  // namespace fanmill
