// JsonlSource: each line is JSON, and gives the values of one task: a string as it is, any other
// value as its JSON text.
#ifndef FANMILL_BATCH_INPUT_JSONL_SOURCE_H_
#define FANMILL_BATCH_INPUT_JSONL_SOURCE_H_

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "batch/input/json_text.h"
#include "batch/input/line_reader.h"
#include "batch/input/value_source.h"

namespace fanmill::cli {

// What is wanted of a line.
struct JsonlWanted {
  // Of an object: the values of these. None: the elements of an array, else the line as one value.
  std::vector<std::string> keys;
  std::string last_key;  // the value of this comes behind them; empty: none does
  bool is_text = false;  // the one value is the JSON text of the line, whatever its kind
  // Gets a notice if the whole input is one array, and so one task. Null: that is surely meant.
  std::function<void(const std::string&)> on_lone_array = nullptr;
};

struct FirstJson {
  std::vector<std::string> keys;  // none if it is no object
  std::string advice;             // the end of a message if it begins an array; otherwise empty
};

// Waits for the first line, which stays to be read. Returns Got::kEnd if there is none.
absl::StatusOr<Got> ReadAhead(LineReader& lines, FirstJson& first);

class JsonlSource : public ValueSource {
 public:
  JsonlSource(LineReader lines, JsonlWanted wanted);

  // Empty lines are left out. A line that is not JSON, or is not what is wanted, is an error that
  // names it.
  absl::StatusOr<Got> Next(Duration timeout, std::vector<std::string_view>& values) override;
  std::string Where() const override { return lines_.Where(); }

 private:
  absl::Status CheckLoneArray(std::string_view line);
  absl::Status TakeLine(std::string_view line, std::vector<std::string_view>& values);
  absl::StatusOr<std::string_view> Find(const JsonText& text, const std::string& key);
  std::string_view Keep(std::string_view json);
  absl::Status Wrong(const std::string& what) const;

  LineReader lines_;
  JsonlWanted wanted_;
  std::deque<std::string> decoded_;  // strings that had escapes
  std::string key_;
  bool is_first_ = true;
  bool is_lone_array_ = false;  // so far
  std::string first_line_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_JSONL_SOURCE_H_
