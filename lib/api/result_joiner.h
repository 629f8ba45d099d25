// ResultJoiner: builds public results from the rows of the sink, where a large output arrives in
// parts before the end of its task. Pure.
#ifndef FANMILL_LIB_API_RESULT_JOINER_H_
#define FANMILL_LIB_API_RESULT_JOINER_H_

#include <optional>

#include "fanmill/client.h"
#include "lib/client/result_reader.h"

namespace fanmill::client {

class ResultJoiner {
 public:
  // Returns the whole result if the row ends its task.
  std::optional<api::Result> Take(Result&& row);

 private:
  api::Result parts_;
  bool is_damaged_ = false;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_API_RESULT_JOINER_H_
