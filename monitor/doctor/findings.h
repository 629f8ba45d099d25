// Findings: the result of each check of the doctor, as text and as JSON.
#ifndef FANMILL_MONITOR_DOCTOR_FINDINGS_H_
#define FANMILL_MONITOR_DOCTOR_FINDINGS_H_

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "lib/client/problem.h"
#include "lib/core/instant.h"

namespace fanmill::cli {

// Texts may contain any bytes. They are escaped when they are printed.
class Findings {
 public:
  // The text shows so many problems with the same cause. The JSON has all.
  static constexpr size_t kSameCauseShownMax = 5;

  // Ignores a problem that it already has.
  void Add(const std::string& check, Problem problem);
  // Both do nothing if the check has a line already.
  void Pass(const std::string& check, std::string text);
  void Skip(const std::string& check, std::string why);
  // Adds a skipped check that the user may not run. It does not change the exit code.
  void Omit(const std::string& check, std::string why);
  // Adds a line of figures.
  void Note(const std::string& check, std::string text);
  // Adds a line that is no problem, but that the user should read.
  void Remark(const std::string& check, std::string text);
  // Adds a check that has no result yet. It counts as skipped.
  void Postpone(const std::string& check, std::string why);
  // Removes the problems of this check and this worker, because another check explains them.
  // Returns true if there was one.
  bool Withdraw(const std::string& check, const std::string& worker = "");

  bool Has(const std::string& check) const;
  bool HasProblem() const { return Count(Result::kProblem) > 0; }
  // Returns 1 if there is a problem, otherwise 5 if a check was skipped, otherwise 0.
  int ExitCode() const;
  std::string ToText() const;
  nlohmann::ordered_json ToJson() const;

 private:
  enum class Result { kFine, kRemark, kProblem, kSkipped, kOmitted };
  struct Line {
    std::string check;
    Result result;
    Problem says;  // only the text, unless it is a problem
  };

  static const char* NameOf(Result result);
  size_t Count(Result result) const;

  std::vector<Line> lines_;
  bool is_postponed_ = false;
};

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DOCTOR_FINDINGS_H_
