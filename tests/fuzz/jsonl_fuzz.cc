// JSON Lines: the values of each line are those that a JSON library reads, and strings that are
// written as a JSON array and read again are the same. The first line of an input has the keys that
// are wanted, with a space between them.
#include <nlohmann/json.hpp>

#include "absl/strings/str_split.h"
#include "batch/input/jsonl_source.h"
#include "tests/fuzz/rows.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

using Json = nlohmann::json;

constexpr size_t kBytesMax = 4096;  // the library compares nested values recursively

// Returns the text with null for each of Python's NaN, Infinity and -Infinity.
std::string WithoutNan(std::string_view text) {
  std::string json;
  bool is_in_string = false;
  for (size_t at = 0; at < text.size(); ++at) {
    json += text[at];
    if (text[at] == '\\') {
      json += text.substr(++at, 1);
    } else if (text[at] == '"') {
      is_in_string = !is_in_string;
    }
    for (const std::string_view word : {"NaN", "-Infinity", "Infinity"}) {
      if (!is_in_string && json.ends_with(word))
        json.replace(json.size() - word.size(), word.size(), "null");
    }
  }
  return json;
}

// A string stands for itself, any other value is its JSON text.
bool IsSame(const std::string& value, const Json& json) {
  return json.is_string() ? value == json.get<std::string>()
                          : Json::parse(WithoutNan(value)) == json;
}

void CheckRow(const std::vector<std::string>& values, std::string_view line,
              const std::vector<std::string>& keys) {
  const Json json = Json::parse(WithoutNan(line));
  if (!keys.empty()) {
    FANMILL_CHECK(values.size() == keys.size());
    for (size_t i = 0; i < keys.size(); ++i) FANMILL_CHECK(IsSame(values[i], json.at(keys[i])));
  } else if (json.is_array()) {
    FANMILL_CHECK(values.size() == json.size());
    for (size_t i = 0; i < json.size(); ++i) FANMILL_CHECK(IsSame(values[i], json[i]));
  } else {
    FANMILL_CHECK(values.size() == 1 && IsSame(values[0], json));
  }
}

}  // namespace

std::vector<std::string> Samples() {
  return {
      "\n\"a \\\"b\\\" \\u00e9\\ud83d\\ude00\\n\"\r\n\n[1, \"two\", {\"3\": [null]}, -4.50e1]\n{}",
      "a b c\n{\"a\": 1, \"b\": [\"]\", {}], \"c\": \"\\\\\", \"a\": \"last\"}\n",
      "\n[NaN, \"\\\\NaN\", {\"Infinity\": -Infinity}]\nInfinity\n",
      "k\xc3\xa9y\n {\"k\\u00e9y\" : true , \"x\":\"}\"}\t\n",
      "\n\357\273\27712345678901234567890123\n[ ]\n\xef\xbb\xbf[[\"\\\\\\\"\"],[]]"};
}

bool Holds(std::string_view input) {
  const size_t end = input.find('\n');
  if (end == std::string_view::npos || input.size() > kBytesMax) return false;
  const std::string keys(input.substr(0, end));
  const cli::JsonlWanted wanted{absl::StrSplit(keys, ' ', absl::SkipEmpty()), ""};
  std::string_view text = input.substr(end + 1);
  const std::optional<Rows> rows = ReadRows<cli::JsonlSource>(text, wanted);
  if (!rows) return false;
  const auto skip_mark = [](std::string_view& from) {
    if (from.starts_with("\xef\xbb\xbf")) from.remove_prefix(3);
  };
  skip_mark(text);
  std::string written;
  size_t number = 0;
  const char line_end = text.find('\n') == std::string_view::npos ? '\r' : '\n';
  const std::vector<std::string> lines = absl::StrSplit(std::string(text), line_end);
  for (std::string_view line : lines) {
    skip_mark(line);
    if (line.find_first_not_of(" \t\r") == std::string::npos) continue;
    FANMILL_CHECK(number < rows->size(), "every line is a task");
    const std::vector<std::string>& values = (*rows)[number++];
    CheckRow(values, line, wanted.keys);
    written += Json(values).dump() + "\n";
  }
  FANMILL_CHECK(number == rows->size(), "every task is a line");
  FANMILL_CHECK(ReadRows<cli::JsonlSource>(written, cli::JsonlWanted{}) == rows);
  return true;
}

}  // namespace fanmill::fuzz
