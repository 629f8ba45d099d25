// ShapeRecord: a file with the id and the shape of each job, for the next `fanmill allocate` and
// for `fanmill down`. The scheduler's list outranks it, and a wrong shape costs only time.
#ifndef FANMILL_FLEET_JOBS_SHAPE_RECORD_H_
#define FANMILL_FLEET_JOBS_SHAPE_RECORD_H_

#include <chrono>
#include <filesystem>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "fleet/jobs/script_answer.h"
#include "fleet/record/record_file.h"

namespace fanmill::fleet {

class ShapeRecord {
 public:
  explicit ShapeRecord(std::string file)
      : file_(std::move(file)),
        last_(JobShape::InComment(FirstRecordLine(file_))),
        may_lack_some_(FirstRecordLine(file_).starts_with(kSubmitting)),
        shapes_(ScriptAnswer::Parse({}, RecordText(file_)).shapes) {}

  // Records the shape for all new jobs. The process may die before it learns their ids.
  void BeginSubmission(const JobShape& shape) {
    last_ = shape;
    Keep({Possible().ids, true});
  }

  // Records these jobs, and forgets all others.
  void Keep(const PossibleJobs& jobs) {
    std::map<std::string, JobShape> known = std::exchange(shapes_, {});
    may_lack_some_ = jobs.may_lack_some;
    std::vector<std::string> lines = {last_.Comment(may_lack_some_ ? kSubmitting : "last")};
    for (const std::string& id : jobs.ids) {
      shapes_[id] = known.try_emplace(id, last_).first->second;
      lines.push_back(shapes_[id].Comment("shape " + id));
    }
    (void)WriteRecordLines(file_, lines);
  }

  // Sets the shapes of the listed jobs.
  void Apply(ScriptAnswer& queue) {
    shapes_.merge(queue.shapes);
    for (Job& job : queue.jobs) job.shape = shapes_.try_emplace(job.id, last_).first->second;
  }

  PossibleJobs Possible() const {
    PossibleJobs jobs{{}, may_lack_some_};
    for (const auto& [id, shape] : shapes_) jobs.ids.push_back(id);
    return jobs;
  }
  // A scheduler may have given the ids of an old record to other jobs.
  PossibleJobs Recent() const {
    std::error_code error;
    const auto written = std::filesystem::last_write_time(file_, error);
    const bool is_old = error || written + std::chrono::days(1) < std::chrono::file_clock::now();
    return is_old ? PossibleJobs() : Possible();
  }

 private:
  static constexpr char kSubmitting[] = "submitting";

  const std::string file_;
  JobShape last_;
  bool may_lack_some_;
  std::map<std::string, JobShape> shapes_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_SHAPE_RECORD_H_
