// Adds a note of the worker to the stderr of a task that has ended.
#ifndef FANMILL_LIB_CORE_NOTES_H_
#define FANMILL_LIB_CORE_NOTES_H_

#include <algorithm>
#include <string>

#include "lib/core/limits.h"
#include "lib/core/local.h"

namespace fanmill {

// Adds the note as the last line of the task's stderr. It replaces the end of a full stderr.
inline void AddNote(std::string note, TaskOutcome& outcome) {
  note.resize(std::min(note.size(), kErrorLineBytesMax));
  std::string& err = outcome.err;
  err.resize(std::min(err.size(), kInlineOutputBytesMax - note.size() - 2));
  if (!err.empty() && !err.ends_with('\n')) err += '\n';
  err += note + '\n';
  outcome.err_tail.clear();
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_NOTES_H_
