#include "lib/remote/aws_profile.h"

#include <gtest/gtest.h>

#include "lib/remote/media_type.h"

namespace fanmill {
namespace {

constexpr char kConfig[] = R"([default]
region = us-west-2
s3 =
  region = inner
[profile  lab]  # a comment
Endpoint_URL = http://store.test:9000 ; another one
[profile mixed]
endpoint_url = http://all.test
services = own
[services own]
sts =
  endpoint_url = http://sts.test
s3 =
  endpoint_url = http://s3.test
[profile off]
endpoint_url = http://store.test
ignore_configured_endpoint_urls = true
[plain]
region = no profile
)";

std::string Settings(const std::string& name, const std::string& credentials = "") {
  const AwsProfile profile = ParseAwsProfile(kConfig, credentials, name);
  return profile.endpoint + "," + profile.region;
}

TEST(AwsProfile, HasOnlyTheLinesOfItsOwnSection) {
  EXPECT_EQ(Settings("default"), ",us-west-2");
  EXPECT_EQ(Settings("lab"), "http://store.test:9000,");
  EXPECT_EQ(Settings("plain"), ",");
}

TEST(AwsProfile, PrefersTheEndpointOfTheServiceAndTheFileOfTheKeys) {
  EXPECT_EQ(Settings("mixed"), "http://s3.test,");
  EXPECT_EQ(Settings("off"), ",");
  EXPECT_EQ(Settings("default", "[default]\r\nregion=eu-west-1\r\n"), ",eu-west-1");
}

TEST(MediaType, FollowsTheLastEndingOfTheName) {
  EXPECT_EQ(MediaTypeOf("out/a.HTML"), "text/html; charset=utf-8");
  EXPECT_EQ(MediaTypeOf("out/a.csv.gz"), "application/gzip");
  for (const char* path : {"out/html", "a.html/b", "a."}) EXPECT_EQ(MediaTypeOf(path), "") << path;
}

}  // namespace
}  // namespace fanmill
