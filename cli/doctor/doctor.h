// fanmill doctor: checks the way from this machine to the cluster and back.
#ifndef FANMILL_CLI_DOCTOR_DOCTOR_H_
#define FANMILL_CLI_DOCTOR_DOCTOR_H_

#include "cli/base/command.h"

namespace fanmill::cli {

void AddDoctor(CommandSpec& app, CommandLine& line);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_DOCTOR_DOCTOR_H_
