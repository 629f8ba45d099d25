// The files of AWS profiles: a setting comes from one line, and no text hides a later section.
#include "lib/core/check.h"
#include "lib/remote/aws_profile.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {"[profile lab]\nregion = eu-west-1 # note\nendpoint_url = \"http://store.test\"\n",
          "\xef\xbb\xbf[profile lab]\r\nservices = own\r\nregion=a\r\n[services own]\r\ns3 =\r\n"
          "  endpoint_url = http://store.test\r\n"};
}

bool Holds(std::string_view input) {
  const std::string text(input);
  const AwsProfile profile = ParseAwsProfile(text, "", "lab");
  for (const std::string& value : {profile.endpoint, profile.region})
    FANMILL_CHECK(text.find(value) != std::string::npos && value.find('\n') == std::string::npos);
  FANMILL_CHECK(ParseAwsProfile(text + "\n[profile lab]\nregion = last", "", "lab").region ==
                "last");
  return !profile.region.empty();
}

}  // namespace fanmill::fuzz
