// The lines of a scheduler script. Whatever they contain, each id is a plain word, and the report
// of the jobs keeps one line for each.
#include <string>
#include <string_view>
#include <vector>

#include "fleet/jobs/job_report.h"
#include "fleet/jobs/script_answer.h"
#include "lib/core/check.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {"job 7_1\njob 7.2\n",
          "Welcome\njob a-1 running n1\njob 2 waiting - no room\nproblem 2 held it is "
          "held\trelease it\n",
          "job 3 failed n2 OOMKilled\r\nshape 3 fanmill:cpus=2:mem=1G:gpus=1\n",
          "untimed\nnotice a text\nplace CELL=a=b\nnode n1\n"};
}

bool Holds(std::string_view input) {
  const auto answer = fleet::ScriptAnswer::Parse({}, std::string(input));
  fleet::JobReport report;
  for (const fleet::Job& job : answer.jobs) {
    FANMILL_CHECK(job.id.find_first_of("/ \t\n\r$`'\"*?[;&|\\") == std::string::npos);
    FANMILL_CHECK(!job.id.empty() && job.id[0] != '-' && job.id[0] != '.');
    report.jobs.push_back({job.id, "waiting", job.node, job.reason});
    FANMILL_CHECK(report.jobs.back().Line().find_first_of("\n\r\x1b") == std::string::npos);
    if (job.problem.has_value()) report.Add(*job.problem, true);
  }
  const fleet::JobReport read = fleet::JobReport::Parse(report.Text());
  FANMILL_CHECK(read.jobs.size() == report.jobs.size() &&
                read.problems.size() == report.problems.size());
  for (const auto& [id, shape] : answer.shapes) {
    FANMILL_CHECK(shape.cpus > 0 && fleet::JobShape::InComment(shape.Comment(id)) == shape);
  }
  return !answer.invalid_id.has_value();
}

}  // namespace fanmill::fuzz
