#include "lib/net/address.h"

#include <gtest/gtest.h>

#include <string>

namespace fanmill {
namespace {

std::string Parsed(std::string_view text) {
  const absl::StatusOr<std::string> endpoint = ResolveEndpoint(text, 21000);
  return endpoint.ok() ? *endpoint : "error: " + std::string(endpoint.status().message());
}

TEST(Address, TakesWhatPeopleWrite) {
  EXPECT_EQ(Parsed("127.0.0.1"), "tcp://127.0.0.1:21000");
  EXPECT_EQ(Parsed("127.0.0.1:5"), "tcp://127.0.0.1:5");
  EXPECT_EQ(Parsed("tcp://10.1.2.3:5"), "tcp://10.1.2.3:5");
  EXPECT_EQ(Parsed("::1"), "tcp://[::1]:21000");
  EXPECT_EQ(Parsed("fd00::a:80"), "tcp://[fd00::a:80]:21000");
  EXPECT_EQ(Parsed("[::1]"), "tcp://[::1]:21000");
  EXPECT_EQ(Parsed("[::1]:65535"), "tcp://[::1]:65535");
  EXPECT_EQ(Parsed("ipc:///run/fanmill/control"), "ipc:///run/fanmill/control");
}

TEST(Address, ResolvesNamesToNumbersWithIpv4First) {
  EXPECT_EQ(Parsed("localhost:1"), "tcp://127.0.0.1:1");
}

TEST(Address, SaysWhyItIsNone) {
  EXPECT_EQ(Parsed(""),
            "error: invalid address \"\": missing host (expected HOST:PORT, [IPV6]:PORT or "
            "ipc:///PATH)");
  const auto why = [](std::string_view text) {
    const std::string all = Parsed(text);
    const size_t from = all.find("\": ");
    const size_t to = all.find(" (expected ");
    return from == std::string::npos ? all : all.substr(from + 3, to - from - 3);
  };
  EXPECT_EQ(why(":21000"), "missing host");
  EXPECT_EQ(why("::1:21000"), "an IPv6 address with a port needs brackets");
  EXPECT_EQ(why("[::1"), "missing ]");
  for (const char* text :
       {"h:", "h:x", "h:1x", "h:-1", "h:65536", "h: 1", "h:99999999999", "[::1]x"}) {
    EXPECT_EQ(why(text), "the port must be a number from 0 to 65535") << text;
  }
  EXPECT_EQ(why("http://h"), "unknown transport");
  EXPECT_EQ(why("ipc://relative"), "the path must begin with /");
  EXPECT_EQ(why("ipc:///" + std::string(107, 'x')), "the path is longer than 107 bytes");
  EXPECT_EQ(why("ipc:///tmp/caf\xe9"), "the path is not UTF-8 text");
  EXPECT_EQ(why(std::string("h\0:1", 4)), "it contains a zero byte");
}

TEST(Address, NamesTheHostThatNobodyKnows) {
  // An empty label is invalid, so no name server is asked.
  const absl::StatusOr<std::string> endpoint = ResolveEndpoint("no..host:1", 2);
  EXPECT_EQ(endpoint.status().code(), absl::StatusCode::kUnavailable);
  EXPECT_TRUE(std::string(endpoint.status().message())
                  .starts_with("could not resolve the host \"no..host\": "));
}

TEST(Address, NeverResolvesWhatAnotherProcessTold) {
  EXPECT_FALSE(ParseEndpoint("tcp://localhost:1").ok());
  EXPECT_FALSE(ParseEndpoint("tcp://127.0.0.1").ok());
  EXPECT_FALSE(ParseEndpoint("127.0.0.1:1").ok());
  EXPECT_FALSE(ParseEndpoint("tcp://*:1").ok());
  EXPECT_FALSE(ParseEndpoint("udp://127.0.0.1:1").ok());
  EXPECT_FALSE(ParseEndpoint("").ok());
  EXPECT_FALSE(ParseEndpoint("inproc://a").ok());
  for (const char* endpoint : {"tcp://127.0.0.1:1", "tcp://[fe80::1]:2", "ipc:///a"}) {
    const absl::StatusOr<Address> address = ParseEndpoint(endpoint);
    ASSERT_TRUE(address.ok()) << endpoint;
    EXPECT_EQ(address->Endpoint(), endpoint);
  }
}

TEST(Address, KnowsWhatOthersCannotReach) {
  const auto local = [](const char* endpoint) { return IsLocal(*ParseEndpoint(endpoint)); };
  EXPECT_TRUE(local("tcp://127.0.0.1:1"));
  EXPECT_TRUE(local("tcp://127.9.9.9:1"));
  EXPECT_TRUE(local("tcp://[::1]:1"));
  EXPECT_TRUE(local("ipc:///a"));
  EXPECT_FALSE(local("tcp://0.0.0.0:1"));
  EXPECT_FALSE(local("tcp://[::]:1"));
  EXPECT_FALSE(local("tcp://10.0.0.1:1"));
  EXPECT_FALSE(local("tcp://128.0.0.1:1"));
}

TEST(Address, IsTheOwnOneOnTheWayToAnother) {
  const auto towards = [](const char* endpoint) {
    return OwnHostTowards(*ParseEndpoint(endpoint)).value_or("unknown");
  };
  EXPECT_EQ(towards("tcp://127.0.0.1:1"), "127.0.0.1");
  EXPECT_EQ(towards("tcp://127.9.9.9:1"), "127.0.0.1");
}

}  // namespace
}  // namespace fanmill
