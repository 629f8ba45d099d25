// Recognises conda environments and venvs.
#ifndef FANMILL_LIB_SOFTWARE_ENVIRONMENT_H_
#define FANMILL_LIB_SOFTWARE_ENVIRONMENT_H_

#include <string>

namespace fanmill {

bool IsVenv(const std::string& folder);
bool IsEnvironment(const std::string& folder);

// Returns why the folder cannot be the software of a batch, and the cure; or "" if it can.
std::string WhyNoEnvironment(const std::string& folder);

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_ENVIRONMENT_H_
