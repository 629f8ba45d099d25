// Reads the endpoint and the region of an AWS profile. rclone reads the keys itself, but replaces
// these two settings.
#ifndef FANMILL_LIB_REMOTE_AWS_PROFILE_H_
#define FANMILL_LIB_REMOTE_AWS_PROFILE_H_

#include <string>

#include "lib/os/variable_values.h"

namespace fanmill {

struct AwsProfile {
  std::string endpoint;  // empty: none, as for the region
  std::string region;
};

// Takes the texts of the two files. It skips each line that it cannot read.
AwsProfile ParseAwsProfile(const std::string& config, const std::string& credentials,
                           const std::string& name);
// The variables name the profile and its files. A missing file counts as empty.
AwsProfile ReadAwsProfile(const VariableValues& variables);

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_AWS_PROFILE_H_
