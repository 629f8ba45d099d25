// The limits of a batch's details (proto/details.proto). No part of them grows with the tasks.
#ifndef FANMILL_LIB_DETAILS_LIMITS_H_
#define FANMILL_LIB_DETAILS_LIMITS_H_

#include <cstddef>
#include <cstdint>

namespace fanmill {

inline constexpr size_t kEveryAttemptMax = 10'000;  // with more attempts, only the newest stay
inline constexpr size_t kNewestSpansMax = 2048;
inline constexpr size_t kDetailedWorkersMax = 256;  // further workers share the number 0
inline constexpr size_t kFilmStepsMax = 200;
inline constexpr size_t kLongestAttemptsMax = 8;
inline constexpr size_t kLastAttemptsMax = 2;
inline constexpr size_t kUnderestimatedMax = 3;

inline constexpr size_t kFailureGroupsMax = 64;
inline constexpr size_t kGroupsWithLineMax = 48;  // further groups mix different lines
inline constexpr size_t kSimilarGroupsMax = 4;    // whose lines differ only in numbers
inline constexpr size_t kTasksPerGroupMax = 10;
inline constexpr size_t kWorkersPerGroupMax = 32;
inline constexpr int kItemsPerWorkerMax = 16;  // in each group

inline constexpr uint32_t kCostCellsPerDecade = 12;
inline constexpr uint64_t kRatioUnit = 1'000'000;  // the ratio of a task that ran as declared

inline constexpr int kOwnDirectoryHostsMax = 16;  // in a BatchSummary. R289

}  // namespace fanmill

#endif  // FANMILL_LIB_DETAILS_LIMITS_H_
