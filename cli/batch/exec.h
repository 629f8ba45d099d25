// fanmill exec returns the exit code of its task, so its own failures share one rare code.
#ifndef FANMILL_CLI_BATCH_EXEC_H_
#define FANMILL_CLI_BATCH_EXEC_H_

namespace fanmill::cli {

inline constexpr char kExecName[] = "exec";
// Fanmill failed, or the usage was wrong. env, nice and timeout use the same code.
inline constexpr int kExitExecFailed = 125;

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_EXEC_H_
