// Sample: the replies of the cluster to one round of questions. The dashboard takes one a second.
//
// All times in monitor/dashboard are seconds; a point in time counts from 1970.
#ifndef FANMILL_MONITOR_DASHBOARD_SAMPLE_H_
#define FANMILL_MONITOR_DASHBOARD_SAMPLE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "lib/report/timing_report.h"
#include "proto/details.pb.h"

namespace fanmill::dashboard {

struct Sample {
  double at = 0;
  uint64_t cluster = 0;                          // its id; 0: not known
  std::optional<pb::CommandReply> status;        // from the controller
  std::map<uint32_t, pb::BatchReport> reports;   // from the controller
  std::optional<pb::ActivityReply> activity;     // from the ventilator
  std::map<uint32_t, pb::BatchDetails> details;  // from the sink
  std::map<pb::Role, std::string> errors;        // why a part did not reply, for the user
};

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_SAMPLE_H_
