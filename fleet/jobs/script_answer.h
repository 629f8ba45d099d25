// ScriptAnswer: the lines that a scheduler script prints, as docs/reference/scheduler-scripts.md
// defines them. Pure.
#ifndef FANMILL_FLEET_JOBS_SCRIPT_ANSWER_H_
#define FANMILL_FLEET_JOBS_SCRIPT_ANSWER_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "fleet/jobs/job.h"

namespace fanmill::fleet {

struct ScriptAnswer {
  std::vector<Job> jobs;                   // each id once
  std::vector<std::string> submitted;      // the ids in lines without a state
  std::optional<std::string> invalid_id;   // if set, the other fields may lack a job
  std::map<std::string, JobShape> shapes;  // by id
  std::map<std::string, std::string> place;
  std::vector<std::string> nodes;
  std::set<std::string> notices;
  std::string explain;  // a command for the user, with {} for the id of a job
  bool is_untimed = false;

  // Ignores unknown lines, because the wrappers of a site print notices.
  static ScriptAnswer Parse(const SchedulerKind& kind, const std::string& text);
};

// Returns true if the text is safe as an id: in a path, and as a word of a command.
bool IsJobId(const std::string& text);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_SCRIPT_ANSWER_H_
