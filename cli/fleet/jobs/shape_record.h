// ShapeRecord: a file with the id and the shape of each job, for the next `fanmill allocate` and
// for `fanmill down`. The scheduler's list outranks it, and a wrong shape costs only time.
#ifndef FANMILL_CLI_FLEET_JOBS_SHAPE_RECORD_H_
#define FANMILL_CLI_FLEET_JOBS_SHAPE_RECORD_H_

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cli/fleet/jobs/script_answer.h"
#include "cli/fleet/record/record_file.h"

namespace fanmill::fleet {

class ShapeRecord {
 public:
  explicit ShapeRecord(std::string file)
      : file_(std::move(file)),
        last_(JobShape::InComment(FirstRecordLine(file_))),
        shapes_(ScriptAnswer::Parse({}, RecordText(file_)).shapes) {}

  // Records the shape for these jobs, and for the jobs of a submission that gives no ids.
  void Add(const JobShape& shape, const std::vector<std::string>& jobs) {
    last_ = shape;
    for (const std::string& id : jobs) shapes_[id] = shape;
    std::vector<std::string> lines = {last_.Comment("last")};
    for (const auto& [id, each] : shapes_) lines.push_back(each.Comment("shape " + id));
    (void)WriteRecordLines(file_, lines);
  }

  // Sets the shapes of the listed jobs, and forgets all other jobs.
  void Apply(ScriptAnswer& queue) {
    std::map<std::string, JobShape> known = std::exchange(shapes_, {});
    known.merge(queue.shapes);
    for (Job& job : queue.jobs)
      shapes_[job.id] = job.shape = known.contains(job.id) ? known[job.id] : last_;
    Add(last_, {});
  }

  std::vector<std::string> Ids() const {
    std::vector<std::string> ids;
    ids.reserve(shapes_.size());
    for (const auto& [id, shape] : shapes_) ids.push_back(id);
    return ids;
  }

 private:
  const std::string file_;
  JobShape last_;
  std::map<std::string, JobShape> shapes_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_CLI_FLEET_JOBS_SHAPE_RECORD_H_
