#include "worker/files/confinement.h"

#include <sys/stat.h>

namespace fanmill {

std::shared_ptr<Ruleset> Confinement::RulesetOf(const std::string& owner,
                                                const std::vector<std::string>& own) const {
  auto ruleset = std::make_shared<Ruleset>();
  places().AddTo(*ruleset);
  const std::string home = homes + owner;
  mkdir(home.c_str(), S_IRWXU);
  ruleset->Allow(home, Access::kAll);
  for (const std::string& folder : own) ruleset->Allow(folder, Access::kAll);
  return ruleset;
}

}  // namespace fanmill
