// Which connections count as admitted, and which ones make room for others.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "relay/gate/handshake.h"
#include "relay/gate/strangers.h"

namespace fanmill::relay {
namespace {

using ::testing::HasSubstr;

std::string Greeting(const std::string& mechanism) {
  std::string bytes = "\xff" + std::string(8, '\0') + "\x7f\3\1" + mechanism;
  bytes.resize(64);
  return bytes;
}

std::string ZmtpCommand(const std::string& body) {
  return std::string{'\4', static_cast<char>(body.size())} + body;
}

TEST(Handshake, AdmitsOnlyAtTheRelaysOwnReady) {
  Handshake handshake(true);
  EXPECT_TRUE(handshake.OnPeerBytes(Greeting("CURVE") + ZmtpCommand("\5READY")));
  const std::string welcome = "\7WELCOME" + ZmtpCommand("\5READY") + std::string(152, 'x');
  for (const char byte : Greeting("CURVE") + ZmtpCommand(welcome) + ZmtpCommand("\5READY")) {
    EXPECT_FALSE(handshake.admitted());
    handshake.OnOwnBytes({&byte, 1});
  }
  EXPECT_TRUE(handshake.admitted());
}

TEST(Handshake, LimitsTheBytesOfAPeerThatIsNotAdmitted) {
  Handshake handshake(true);
  handshake.OnOwnBytes(Greeting("CURVE") + ZmtpCommand("\5ERROR"));
  EXPECT_TRUE(handshake.OnPeerBytes(std::string(Handshake::kPeerBytesMax, 'x')));
  EXPECT_FALSE(handshake.OnPeerBytes("x"));
}

TEST(Handshake, NamesWhyAPeerWasRefused) {
  const auto why = [](bool needs_key, const std::string& bytes) {
    Handshake handshake(needs_key);
    handshake.OnPeerBytes(bytes);
    return std::string(handshake.WhyRefused());
  };
  EXPECT_THAT(why(true, ""), HasSubstr("sent nothing"));
  EXPECT_THAT(why(true, "GET / HTTP/1.1"), HasSubstr("not a Fanmill process"));
  EXPECT_THAT(why(true, Greeting("NULL")), HasSubstr("has no key"));
  EXPECT_THAT(why(true, Greeting("CURVE")), HasSubstr("stopped after the greeting"));
  EXPECT_THAT(why(true, Greeting("CURVE") + ZmtpCommand("\5HELLO")), HasSubstr("wrong key"));
  EXPECT_THAT(why(false, Greeting("CURVE")), HasSubstr("this relay has none"));
  EXPECT_THAT(why(false, Greeting("PLAIN") + ZmtpCommand("\5HELLO")), HasSubstr("wrong password"));
}

TEST(Handshake, DoesNotBlameTheKeyOfAPeerThatWasWelcomed) {
  Handshake handshake(true);
  handshake.OnPeerBytes(Greeting("CURVE") + ZmtpCommand("\5HELLO"));
  handshake.OnOwnBytes(Greeting("CURVE") + ZmtpCommand("\7WELCOME"));
  EXPECT_THAT(handshake.WhyRefused(), HasSubstr("did not finish"));
  handshake.OnOwnBytes(ZmtpCommand("\5ERROR"));
  EXPECT_THAT(handshake.WhyRefused(), HasSubstr("wrong key"));
}

TEST(Strangers, TheHostWithTheMostMakesRoom) {
  Strangers strangers(3);
  for (const uint64_t id : {1, 2, 3}) EXPECT_EQ(strangers.Add("noisy", id), std::nullopt);
  EXPECT_EQ(strangers.Add("noisy", 4), 4u);
  strangers.Remove("noisy", 4);
  EXPECT_EQ(strangers.Add("worker", 5), 3u);
  strangers.Remove("noisy", 3);
  strangers.Remove("worker", 5);
  strangers.Remove("worker", 5);
  EXPECT_EQ(strangers.Add("worker", 6), std::nullopt);
  EXPECT_EQ(strangers.Add("worker", 7), 7u);
}

}  // namespace
}  // namespace fanmill::relay
