// Which HTTP request gets what.
#include "monitor/dashboard/requests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace fanmill::dashboard {
namespace {

constexpr Request kRightRequest{"GET", "/state", "127.0.0.1:8787", "Bearer 0123abcd"};

Reply ReplyTo(std::string_view Request::*field, std::string_view value) {
  Request request = kRightRequest;
  request.*field = value;
  return RequestGuard("0123abcd").Decide(Instant(Seconds(5)), request);
}

TEST(Requests, GetThreePaths) {
  EXPECT_EQ(ReplyTo(&Request::path, "/").content, Reply::kPage);
  EXPECT_EQ(ReplyTo(&Request::path, "/state").content, Reply::kState);
  EXPECT_EQ(ReplyTo(&Request::path, "/metrics").content, Reply::kMetrics);
  for (const char* path : {"", "/state/", "/0123abcd/state", "//", "/State"}) {
    EXPECT_EQ(ReplyTo(&Request::path, path).status, 404u) << path;
  }
}

TEST(Requests, NeedTheKeyForDataButNotForThePage) {
  for (const char* wrong : {"", "Bearer ", "Bearer 0123abc", "Bearer 0123abcde", "Bearer 1123abcd",
                            "Bearer 0123abcD", "0123abcd", "Digest 0123abcd"}) {
    const Reply reply = ReplyTo(&Request::authorization, wrong);
    EXPECT_EQ(reply.status, 401u) << wrong;
    EXPECT_EQ(reply.content, Reply::kRefusal) << wrong;
  }
  EXPECT_EQ(ReplyTo(&Request::authorization, "bearer 0123abcd").status, 200u);
  RequestGuard guard("0123abcd");
  EXPECT_EQ(guard.Decide({}, {"GET", "/metrics", "localhost", ""}).status, 401u);
  EXPECT_EQ(guard.Decide({}, {"GET", "/", "localhost", ""}).status, 200u);
}

TEST(Requests, MustNameThisMachineWithAnyPort) {
  for (const char* host : {"127.0.0.1", "localhost", "LocalHost:9000"}) {
    EXPECT_EQ(ReplyTo(&Request::host, host).status, 200u) << host;
  }
  for (const char* host : {"", "example.org:8787", "localhost.example.org", "127.0.0.10",
                           "localhost:80@example.org", ":8787"}) {
    EXPECT_EQ(ReplyTo(&Request::host, host).status, 421u) << host;
  }
}

TEST(Requests, MustBeAGetOrAHeadWithoutABody) {
  EXPECT_EQ(ReplyTo(&Request::method, "HEAD").status, 200u);
  for (const char* method : {"POST", "OPTIONS", "get"}) {
    EXPECT_EQ(ReplyTo(&Request::method, method).status, 405u) << method;
  }
  Request request = kRightRequest;
  request.has_body = true;
  EXPECT_EQ(RequestGuard("0123abcd").Decide({}, request).status, 413u);
}

TEST(Requests, WithoutTheKeyCannotUseUpTheLimitOfThoseWithIt) {
  RequestGuard guard("0123abcd");
  const Request keyless{"GET", "/", "localhost", ""};
  const Instant now(Seconds(5));
  for (const Request& request : {keyless, kRightRequest}) {
    for (int i = 0; i < kRequestsPerSecondMax; ++i) {
      ASSERT_EQ(guard.Decide(now, request).status, 200u);
    }
    EXPECT_EQ(guard.Decide(now + Millis(999), request).status, 429u);
  }
  EXPECT_EQ(guard.Decide(now + Seconds(1), keyless).status, 200u);
}

TEST(Requests, GetTheProtectiveHeadersAlsoWithARefusal) {
  using ::testing::Contains;
  using ::testing::HasSubstr;
  using ::testing::Pair;
  using ::testing::StrEq;
  for (const char* path : {"/", "/state", "/missing"}) {
    const Reply reply = ReplyTo(&Request::path, path);
    EXPECT_THAT(reply.headers, Contains(Pair(StrEq("X-Frame-Options"), "DENY")));
    EXPECT_THAT(reply.headers, Contains(Pair(StrEq("X-Content-Type-Options"), "nosniff")));
    EXPECT_THAT(reply.headers, Contains(Pair(StrEq("Referrer-Policy"), "no-referrer")));
    EXPECT_THAT(reply.headers,
                Contains(Pair(StrEq("Content-Security-Policy"), HasSubstr("default-src 'none'"))));
  }
}

}  // namespace
}  // namespace fanmill::dashboard
