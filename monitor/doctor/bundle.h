// The file for a bug report. It contains only listed fields, so that no key, command, environment,
// task value, output or name of a batch gets into it.
#ifndef FANMILL_MONITOR_DOCTOR_BUNDLE_H_
#define FANMILL_MONITOR_DOCTOR_BUNDLE_H_

#include <string>

#include "monitor/doctor/evidence.h"
#include "monitor/doctor/findings.h"

namespace fanmill::cli {

// Returns JSON.
std::string BundleText(const Findings& findings, const doctor::Evidence& evidence);

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DOCTOR_BUNDLE_H_
