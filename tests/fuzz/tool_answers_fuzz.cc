// The stdout of a tool: how a pipe cuts it into pieces does not change its answers.
#include "lib/core/check.h"
#include "tests/fuzz/target.h"
#include "worker/tool/answer_reader.h"

namespace fanmill::fuzz {
namespace {

// Returns false if the tool breaks the contract, or stops within an answer.
bool ReadAnswers(std::string_view input, size_t piece_bytes, std::string& answers) {
  using Got = AnswerReader::Got;
  AnswerReader reader;
  for (size_t at = 0; at < input.size(); at += piece_bytes) {
    reader.Add(input.substr(at, piece_bytes));
    for (Got got; (got = reader.Next()) != Got::kNothing;) {
      if (got == Got::kWrong) return false;
      if (got != Got::kAnswer) continue;
      const ToolAnswer& answer = reader.answer();
      FANMILL_CHECK(answer.code >= 0 && answer.code <= 255 && answer.bytes.size() == answer.size);
      answers += answer.id + " " + std::to_string(answer.code) + " " + answer.note + answer.bytes;
    }
    FANMILL_CHECK(reader.rest().size() < kToolLineBytesMax);
  }
  FANMILL_CHECK(reader.wishes().single || !reader.wishes().output);  // R206
  return !reader.IsInAnswer();
}

}  // namespace

std::vector<std::string> Samples() {
  return {"ready 1\nok 1/1/1 3\na\nbfail 1/2/1 3 2\nno", "loading\nready 1 more\nok x 0 more\n",
          "ready 1 skip\nok a 0\nskip b\n", "ready 1 single stay output\nok 1/1/1 1 note: a b\na"};
}

bool Holds(std::string_view input) {
  std::string whole, bytewise;
  const bool is_right = ReadAnswers(input, input.size(), whole);
  FANMILL_CHECK(ReadAnswers(input, 1, bytewise) == is_right);
  // Wrong bytes right behind an answer discard it only if they arrive with it.
  FANMILL_CHECK(is_right ? bytewise == whole : bytewise.starts_with(whole));
  return is_right;
}

}  // namespace fanmill::fuzz
