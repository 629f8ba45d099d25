// The state of a pipeline's run, as text. All functions accept any Summary, also a damaged one.
#ifndef FANMILL_PIPELINE_VIEWS_STATUS_H_
#define FANMILL_PIPELINE_VIEWS_STATUS_H_

#include <string>
#include <vector>

#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

using Summary = v1::pipeline::Summary;

// Both end with a newline. The JSON is one line, and has U+FFFD in place of invalid UTF-8.
std::string StatusText(const Summary& summary);
std::string StatusJson(const Summary& summary);

// Returns at most `rows` rows of at most `columns` bytes, without a final newline.
std::string ProgressRows(const Summary& summary, int columns, int rows);

// Returns the notices at the end of a run, without newlines. The last one has the state.
std::vector<std::string> ClosingLines(const Summary& summary);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_VIEWS_STATUS_H_
