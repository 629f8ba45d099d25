// What a worker adds to the stderr of a task, and other parts look for there.
#ifndef FANMILL_LIB_CORE_NOTES_H_
#define FANMILL_LIB_CORE_NOTES_H_

#include <algorithm>
#include <string>

#include "lib/core/limits.h"
#include "lib/core/local.h"

namespace fanmill {

// How the note begins that is the last line of a task whose background processes were killed.
inline constexpr char kLeftProcessesNote[] = "fanmill: this task left processes in the background";
// A stored result has no field for these three causes, so their words must not change.
inline constexpr char kKilledNote[] = "fanmill: killed: ";
inline constexpr char kNoDirectoryNote[] = "the working directory ";
inline constexpr char kNoProgramNote[] = ": command not found";

// Adds the note as the last line of the task's stderr. It replaces the end of a full stderr.
inline void AddNote(std::string note, TaskOutcome& outcome) {
  note.resize(std::min(note.size(), kErrorLineBytesMax));
  std::string& err = outcome.err;
  err.resize(std::min(err.size(), kInlineOutputBytesMax - note.size() - 2));
  if (!err.empty() && !err.ends_with('\n')) err += '\n';
  err += note + '\n';
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_NOTES_H_
