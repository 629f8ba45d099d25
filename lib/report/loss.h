// The two halves of FindCauses, and what they share. Time is lost either in slow tasks or in idle
// slots.
#ifndef FANMILL_LIB_REPORT_LOSS_H_
#define FANMILL_LIB_REPORT_LOSS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/report/time_facts.h"

namespace fanmill {

inline constexpr double kLateFrom = 1.1;  // times the expected or the best time
inline constexpr size_t kPlaceBytesMax = 64;

// A part of a finding. The texts are printable, and the sentences lack their full stops.
struct Loss {
  const char* cause;
  std::string where;
  std::string fact;
  std::string cure;
  double s = 0;
  std::optional<LinkWait> link = {};
};

struct SlowTasks {
  std::vector<Loss> losses;
  double share = 0;   // The hosts have caused this part of the run time,
  double tail_s = 0;  // and this part of the tail.
};

// REQUIRES: facts.slots > 0
SlowTasks ExplainSlowTasks(const TimeFacts& facts);
std::vector<Loss> ExplainIdleSlots(const TimeFacts& facts, const SlowTasks& slow);

// The words for the workers that have caused a loss.
struct Place {
  std::string name;       // the host of the worst one, or its own name if it has healthy neighbours
  std::string subject;    // "Host node2"
  std::string others;     // " (likewise 3 other hosts)", or empty
  std::string avoidance;  // ", or use --not-on node2"; empty if no healthy host would be left
};

// The parts that single workers have in a loss.
class Blame {
 public:
  void Add(const WorkerFacts& worker, double weight);

  bool empty() const { return weights_.empty(); }
  double sum() const { return sum_; }
  // REQUIRES for both: !empty()
  const WorkerFacts& worst() const { return *weights_.front().second; }
  Place In(const TimeFacts& facts) const;

 private:
  std::vector<std::pair<double, const WorkerFacts*>> weights_;  // The largest comes first.
  double sum_ = 0;
};

bool IsPipeline(const TimeFacts& facts);
bool IsOnOneMachine(const TimeFacts& facts);
// Returns "--memory", the option of sbatch, or the key of a pipeline's file.
std::string OptionText(const TimeFacts& facts, const std::string& name);
// Returns about two figures: "150 ms", "0.8 s", "12 s".
std::string RoughTime(double seconds);
uint64_t InMicroseconds(double seconds);

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_LOSS_H_
