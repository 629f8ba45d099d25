// Finds the main cause of the difference between the expected and the elapsed time of a run. The
// summary's replay splits that difference into the tasks' own times and the rest.
#ifndef FANMILL_PIPELINE_VIEWS_CAUSE_H_
#define FANMILL_PIPELINE_VIEWS_CAUSE_H_

#include <string>

#include "pipeline/views/phrases.h"

namespace fanmill::pipeline::views {

struct Cause {
  const char* kind;  // a word for programs
  std::string text;  // one printable sentence
  const StageSummary* stage = nullptr;
};

// A measured cause among the findings outweighs a guess. REQUIRES: HasTimes(summary).
Cause MainCause(const Summary& summary);

// Returns true if the run's own tasks cannot have filled the slots while its chain waited.
bool WaitedBesideFreeSlots(const Summary& summary);

}  // namespace fanmill::pipeline::views

#endif  // FANMILL_PIPELINE_VIEWS_CAUSE_H_
