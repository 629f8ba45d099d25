// A label beside a task's files has the name under which they are kept. With it, the next worker on
// the host can keep the files that a dead one has left. Nothing is synced. R291
#ifndef FANMILL_WORKER_FILES_SALVAGE_H_
#define FANMILL_WORKER_FILES_SALVAGE_H_

#include <string>

#include "worker/files/kept_files.h"

namespace fanmill {

// `slot` is the folder above a task's private one. The files that it has now count as sent.
void LabelSlot(const std::string& slot, const std::string& name, const std::string& home);
void UnlabelSlot(const std::string& slot);
// Keeps the files that have changed since LabelSlot, and those of the home.
void SalvageSlot(KeptFiles& kept, const std::string& slot);
// Returns true if it has kept a file. `home` may be empty.
bool KeepContainerHome(KeptFiles& kept, const std::string& home, const std::string& name);

// `prefix` and `list` are as in Returned.
void LabelReturned(const std::string& prefix, const pb::FileList& list, const std::string& name);
void UnlabelReturned(const std::string& prefix);
// Returns true if it has kept all files.
bool KeepReturned(KeptFiles& kept, const std::string& prefix, const pb::FileList& list,
                  const std::string& name);

// Keeps all labelled files in the folder of a worker.
void SalvageRoot(KeptFiles& kept, const std::string& root);

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_SALVAGE_H_
