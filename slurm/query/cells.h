// Words the facts of a job as Slurm does, and prints the answer.
#pragma once

#include <string>
#include <vector>

#include "slurm/query/jobs.h"

namespace fanmill::slurm {

inline constexpr char kPartition[] = "fanmill";

struct Row {
  const Job* job;
  const Element* element;

  std::string Id() const;  // ID or ID_INDEX
  std::string RawId() const;
  std::string Name() const;
  std::string User() const;
  std::string Cpus() const;
  std::string Memory() const;
  std::string State() const;
  std::string ShortState() const;
  std::string Reason() const;
  std::string ExitCode() const;
  std::string Host(const char* none) const;
  std::string Limit(bool is_short) const;
  std::string Submitted() const;
  std::string Start(const char* unknown) const;
  std::string End() const;
  Duration EndTime() const;  // since 1970; 0: unknown
};

// The rows point into the jobs.
std::vector<Row> RowsOf(const std::vector<Job>& jobs);

// Returns [DAYS-]HH:MM:SS. The short form starts with the hours or minutes without a leading zero.
std::string SpanText(Duration span, bool is_short);

// A reader such as head may leave early, which is no error.
absl::Status PrintAnswer(const std::string& text);

}  // namespace fanmill::slurm
