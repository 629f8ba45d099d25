// Tasks as JSON: what is common to the lines of --output jsonl and of a results directory's index.
// Bytes that are not UTF-8 show as U+FFFD.
#ifndef FANMILL_BATCH_OUTPUT_TASK_JSON_H_
#define FANMILL_BATCH_OUTPUT_TASK_JSON_H_

#include <string>
#include <string_view>

#include "batch/output/task_words.h"
#include "lib/client/result_reader.h"

namespace fanmill::cli {

// An object without its end: {"task":1,"values":["a"],"status":"ok",...,"attempt":1 and, if the
// handler returned one, "value". The values, where they are known: an array, or where they have
// names an object.
std::string JsonHead(const client::Result& result, const std::string* payload,
                     const TaskWords& words);

// A JSON string of a text that comes in pieces.
class JsonString {
 public:
  std::string Begin() const { return "\""; }
  // What is known of it with this piece; a character that the piece cuts waits for the next one.
  std::string Next(std::string_view piece);
  std::string End();
  // Whether all bytes were UTF-8, so that the string says what they were.
  bool is_exact() const { return is_exact_; }

 private:
  std::string Take(std::string_view text);

  std::string cut_;
  bool is_exact_ = true;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_TASK_JSON_H_
