// Findings: why a batch or a pipeline was late. Each rests on a measurement, and no second counts
// for two of them. Their times are estimates.
#ifndef FANMILL_LIB_REPORT_FINDINGS_H_
#define FANMILL_LIB_REPORT_FINDINGS_H_

#include <optional>
#include <string>
#include <vector>

#include "lib/report/links.h"

namespace fanmill {

struct TimeFacts;

struct Finding {
  std::string cause;  // as in JSON: "cpu", "link", ...
  std::string where;  // printable: a host, "sink", "submitter", ...
  double lost_s = 0;
  std::string text;  // printable sentences without a newline: the cause, the cost and the cure
  std::optional<LinkWait> link = {};  // if transfers of files are the cause
};

// Returns at most three findings, the largest first, and none if the time was within a tenth of
// the expected and the best one.
std::vector<Finding> FindCauses(const TimeFacts& facts);

// Returns the wait for files that has decided the time, if any. R182
std::optional<LinkWait> DecidingLink(const std::vector<Finding>& findings, double elapsed_s);

// Returns an empty line, a heading and a paragraph for each finding, or "" without findings.
std::string FindingsText(const std::vector<Finding>& findings, size_t columns = 80);

// Returns the list `findings` as a value of the given JSON type.
template <class Json>
Json FindingsJson(const std::vector<Finding>& findings) {
  Json list = Json::array();
  for (const Finding& each : findings) {
    list.push_back({{"cause", each.cause},
                    {"where", each.where},
                    {"lost_s", each.lost_s},
                    {"text", each.text}});
  }
  return list;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_FINDINGS_H_
