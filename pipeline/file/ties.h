// Cleans and checks the paths of a stage or a task.
#ifndef FANMILL_PIPELINE_FILE_TIES_H_
#define FANMILL_PIPELINE_FILE_TIES_H_

#include <string>

#include "absl/status/status.h"
#include "pipeline/file/definition.h"

namespace fanmill::pipeline {

// Removes "." and empty parts, but keeps a final slash. Only with `may_leave` may the path lead
// outside the folder.
absl::Status CleanPattern(const std::string& folder, bool may_leave, std::string& pattern);
// Cleans all paths, and removes the escapes of the log. After an error, `key` names its key.
absl::Status CleanTies(const std::string& folder, bool has_scratch, Ties& ties, std::string& key);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_FILE_TIES_H_
