// Merges the measurements of a run's batches into the facts of the whole run. The idle slots of one
// batch mean little, because its tasks wait for other stages. So the delay is the time beyond the
// replay, and the batches only supply the waits that may explain it.
#ifndef FANMILL_PIPELINE_VIEWS_RUN_FACTS_H_
#define FANMILL_PIPELINE_VIEWS_RUN_FACTS_H_

#include <vector>

#include "lib/report/time_facts.h"
#include "pipeline/views/phrases.h"

namespace fanmill::pipeline::views {

// Before the end, or without the reports of the batches, only measured waits count as lost.
TimeFacts FactsOfRun(const Summary& summary);

inline std::vector<Finding> FindingsOf(const Summary& summary) {
  return FindCauses(FactsOfRun(summary));
}

// Returns for how long the chain ran, or may have waited for slots that the run itself held.
double BusyChainSeconds(const Summary& summary);

}  // namespace fanmill::pipeline::views

#endif  // FANMILL_PIPELINE_VIEWS_RUN_FACTS_H_
