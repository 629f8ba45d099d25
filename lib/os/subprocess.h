// Runs a program that Fanmill itself needs, such as ssh or sbatch, and collects its output.
//
// The program has a session of its own, without a terminal. Its three streams are files in memory,
// so no amount of data blocks it, and a process that it leaves behind delays nothing. As with any
// file, a script must write >&2, because >/dev/stderr deletes the earlier text.
#ifndef FANMILL_LIB_OS_SUBPROCESS_H_
#define FANMILL_LIB_OS_SUBPROCESS_H_

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/core/instant.h"
#include "lib/os/file.h"

namespace fanmill {

inline constexpr size_t kSubprocessOutputBytesMax = 16 << 20;  // of each stream
inline constexpr int kExitNotInPath = 127;

// Returns the variables of this process as NAME=VALUE.
std::vector<std::string> ProcessVariables();

struct ProgramCall {
  std::vector<std::string> argv;  // a name without a slash is found in the PATH of `variables`
  std::string input = {};
  std::string input_file = {};  // its content follows `input`
  std::string directory = {};   // empty: the current one
  std::vector<std::string> variables = ProcessVariables();
};

struct ProgramResult {
  int code = 0;  // 128+N after the signal N
  std::string output;
  std::string errors;
};

// Waits for the program's end. Fails if it cannot start, takes too long or writes too much, and
// then kills its process group. The program does not outlive the caller.
absl::StatusOr<ProgramResult> RunProgram(const ProgramCall& call, Duration time_limit,
                                         const std::function<bool()>& is_interrupted = nullptr);

// A started program, for a caller that runs several at a time. The caller must call Wait once.
class Subprocess {
 public:
  // The program receives `orphan_signal` when the calling thread ends.
  static absl::StatusOr<Subprocess> Start(const ProgramCall& call, int orphan_signal = 0);

  // Returns a descriptor that becomes readable when the program ends.
  int ended() const { return ended_.get(); }
  // REQUIRES: Wait has not been called.
  void SignalGroup(int number) const;
  // Returns the exit code.
  int Wait() const;
  // Takes the place of Wait, with the limits of RunProgram. An error starts with `name`. It also
  // stops the program when `is_interrupted` returns true.
  absl::StatusOr<int> WaitWithin(Duration time_limit, const std::string& name,
                                 const std::function<bool()>& is_interrupted = nullptr) const;

  bool HasReadInput() const;
  bool HasWrittenTooMuch() const;
  std::string Output() const;
  std::string Errors() const;

 private:
  Subprocess() = default;

  pid_t pid_ = 0;
  FileDescriptor ended_, input_, output_, errors_;
};

// Returns a file without a name. After a failure, the descriptor is negative and errno is set.
FileDescriptor FileInMemory(std::string_view text = {});

// Returns the words as exec takes them. The result is valid as long as `words`.
std::vector<char*> Pointers(const std::vector<std::string>& words);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_SUBPROCESS_H_
