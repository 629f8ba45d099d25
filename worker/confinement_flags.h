// The options of fanmill-worker that say what the tasks of tickets may open. R302
#ifndef FANMILL_WORKER_CONFINEMENT_FLAGS_H_
#define FANMILL_WORKER_CONFINEMENT_FLAGS_H_

#include <string>
#include <vector>

#include "lib/flags/command_spec.h"
#include "worker/files/confinement.h"
#include "worker/session_context.h"

namespace fanmill {

class ConfinementFlags {
 public:
  void AddTo(CommandSpec& app);
  // Tries Landlock, and puts the outcome into the session's options. The paths may be empty.
  Confinement Apply(const std::string& cache, const std::string& key_file,
                    const std::string& remote_env, SessionOptions& session) const;

 private:
  std::vector<std::string> opened_;
  std::vector<std::string> closed_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_CONFINEMENT_FLAGS_H_
