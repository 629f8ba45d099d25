// Reads the times of sacct's --starttime and --endtime, in the local time zone.
#pragma once

#include <ctime>
#include <optional>
#include <string>

namespace fanmill::slurm {

// Returns nullopt for an invalid text. A missing date is today, and a missing year is the latest
// one in which the month has begun.
std::optional<time_t> ParsePastTime(const std::string& typed, time_t now);

}  // namespace fanmill::slurm
