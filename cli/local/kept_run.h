// KeptRun: the directory in which a run can be taken up again: DIR/run/17, with the journals of
// ventilator and sink inside. It belongs to one process (and its forks) at a time. What is in it
// counts once it says what was typed (run_facts.h); before that nothing has begun.
//
// Of those that ended without full success the newest kKeptRunsMin stay, and of the last
// kKeptRunsFor up to kKeptRunsMax: many that failed at once do not push out a long one.
#ifndef FANMILL_CLI_LOCAL_KEPT_RUN_H_
#define FANMILL_CLI_LOCAL_KEPT_RUN_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/journal/row_store.h"
#include "lib/journal/state_directory.h"

namespace fanmill::cli {

inline constexpr size_t kKeptRunsMin = 20;
inline constexpr size_t kKeptRunsMax = 200;
inline constexpr std::chrono::hours kKeptRunsFor{7 * 24};
// With less than this free on its disk no run is kept: the journals would stand still at once.
inline constexpr uint64_t kKeptFreeBytesMin = uint64_t{256} << 20;

class KeptRun {
 public:
  // Makes the next one below `state`, which is made too. Errors say why it cannot be. `from`: its
  // lowest possible number.
  static absl::StatusOr<KeptRun> Make(const std::string& state, Durability durability,
                                      uint64_t from = 1);
  // Takes the one up that is there. kNotFound: there is none; kFailedPrecondition: it still runs.
  // Waits a moment for the guardians of a run that was killed.
  static absl::StatusOr<KeptRun> TakeUp(const std::string& state, uint64_t number);

  uint64_t number() const { return number_; }
  const std::string& path() const { return directory_.path(); }
  std::string File(const std::string& name) const { return path() + "/" + name; }
  // Of each round: how far it came, and what failed in it.
  static std::string ProgressName(uint32_t round);
  std::string ProgressOf(uint32_t round) const { return File(ProgressName(round)); }
  std::string FailedOf(uint32_t round) const;
  uint64_t directory_id() const { return directory_.id(); }
  uint64_t epoch() const { return directory_.epoch(); }
  uint64_t Bytes() const { return BytesOf(path()); }
  uint64_t FreeBytes() const;  // on its disk
  // Whether there is something to take up.
  bool Begun() const;
  // The disk has lost tasks of it. Whoever takes it up was told once, and what that means.
  void TellOfLoss() const;
  bool ToldOfLoss() const;
  // Its tasks and what became of them go: the round begins anew.
  void ForgetTasks(uint32_t round) const;
  // Everything goes.
  void Remove();

  // Those that are there, the oldest first.
  static std::vector<uint64_t> Numbers(const std::string& state);
  static std::string PathOf(const std::string& state, uint64_t number);
  // Returns the disk space of a file, or of all files below a directory.
  static uint64_t BytesOf(const std::string& path);
  // Removes the oldest of those that need not stay, and what never began; none that runs.
  static void Prune(const std::string& state);

 private:
  KeptRun(uint64_t number, StateDirectory directory)
      : number_(number), directory_(std::move(directory)) {}

  uint64_t number_;
  StateDirectory directory_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_KEPT_RUN_H_
