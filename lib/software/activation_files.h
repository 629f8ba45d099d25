// The files that define the activation of a conda environment.
#ifndef FANMILL_LIB_SOFTWARE_ACTIVATION_FILES_H_
#define FANMILL_LIB_SOFTWARE_ACTIVATION_FILES_H_

#include <string>
#include <vector>

#include "lib/os/variable_values.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

// Adds the variables that packages and `conda env config vars` have stored.
void AddStoredValues(const std::string& folder, VariableValues& values);

// Returns the command that runs the scripts, and then prints all variables as `env -0` does. It is
// empty if the environment has no scripts.
std::vector<std::string> ActivationCommand(const std::string& folder);

// Runs the scripts in the spec's own folder, because some write there at their first run. The
// tasks report a failure.
void SettleEnvironment(const v1::Spec& spec);

// Returns a notice if a manifest of pixi has an activation, and the spec sets none of its
// variables. `option` names the caller's way to set them.
std::string PixiNotice(const v1::Spec& spec, const std::string& option);

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_ACTIVATION_FILES_H_
