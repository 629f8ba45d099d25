// Findings: the result of each check of the doctor, as text and as JSON.
#ifndef FANMILL_CLI_DOCTOR_FINDINGS_H_
#define FANMILL_CLI_DOCTOR_FINDINGS_H_

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "lib/core/instant.h"

namespace fanmill::cli {

struct Problem {
  std::string cause;  // a fixed word for programs; docs/DOCTOR.md lists all
  std::string text;
  std::string fix;
};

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
  // Adds a line of figures.
  void Note(const std::string& check, std::string text);

  bool Has(const std::string& check) const;
  // Returns 1 if there is a problem, otherwise 5 if a check was skipped, otherwise 0.
  int ExitCode() const;
  std::string ToText() const;
  nlohmann::ordered_json ToJson() const;

 private:
  enum class Result { kFine, kProblem, kSkipped };
  struct Line {
    std::string check;
    Result result;
    Problem says;  // only the text, unless it is a problem
  };

  static const char* NameOf(Result result);
  size_t Count(Result result) const;

  std::vector<Line> lines_;
};

// Returns "0.35 ms", "120 ms" or "3.2 s".
std::string RoughTime(Duration time);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_DOCTOR_FINDINGS_H_
