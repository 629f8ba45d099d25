// Confinement: what a worker allows the tasks of an untrusted ticket. R302
#ifndef FANMILL_WORKER_FILES_CONFINEMENT_H_
#define FANMILL_WORKER_FILES_CONFINEMENT_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "worker/process/open_places.h"

namespace fanmill {

struct Confinement {
  // Returns the ruleset for the programs of this owner, who may also change the `own` folders. It
  // creates the owner's home.
  std::shared_ptr<Ruleset> RulesetOf(const std::string& owner,
                                     const std::vector<std::string>& own) const;

  std::function<OpenPlaces()> places;
  std::string homes;  // This and an owner's name make the path of that owner's home.
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_CONFINEMENT_H_
