#include "worker/tool/answer_reader.h"

#include <sys/mman.h>

#include <algorithm>
#include <charconv>
#include <memory>

#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill {
namespace {

std::string_view TakeWord(std::string_view& line) {
  const std::string_view word = line.substr(0, line.find(' '));
  line.remove_prefix(std::min(word.size() + 1, line.size()));
  return word;
}

template <class Number>
bool TakeNumber(std::string_view& line, Number& number) {
  const std::string_view word = TakeWord(line);
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
  return error == std::errc() && end == word.data() + word.size();
}

// A tool may announce far more than it sends, so a huge answer grows as it arrives. Faults of small
// pages would cost more than the answer's hash.
void Reserve(std::string& bytes, uint64_t size) {
  constexpr uint64_t kReservedBytesMax = 256 << 20;
  constexpr size_t kHugePageBytes = 2 << 20;
  bytes.reserve(std::min(size, kReservedBytesMax));
  void* first = bytes.data();
  size_t room = bytes.capacity();
  if (std::align(kHugePageBytes, kHugePageBytes, first, room) != nullptr)
    madvise(first, room - room % kHugePageBytes, MADV_HUGEPAGE);
}

}  // namespace

void AnswerReader::Add(std::string_view bytes) {
  buffer_.erase(0, begin_);
  begin_ = 0;
  buffer_.append(bytes);
}

AnswerReader::Got AnswerReader::Next() {
  if (!is_ready_) return NextBeforeReady();
  if (!missing_.has_value()) {
    if (!MayBeginAnswer()) return Wrong(rest(), ", which is only for answers; print to stderr");
    const size_t end = rest().substr(0, kToolLineBytesMax).find('\n');
    if (end == std::string_view::npos && rest().size() < kToolLineBytesMax) return Got::kNothing;
    if (end == std::string_view::npos || !ReadHead(rest().substr(0, end))) {
      return Wrong(rest(), " (expected 'ok ID SIZE', or 'fail ID CODE SIZE' with CODE 1 to 255)");
    }
    begin_ += end + 1;
    missing_ = answer_.size;
    if (answer_.size <= bytes_max_) Reserve(answer_.bytes, answer_.size);
  }
  const std::string_view bytes = rest().substr(0, *missing_);
  if (answer_.size <= bytes_max_) answer_.bytes.append(bytes);
  begin_ += bytes.size();
  *missing_ -= bytes.size();
  if (*missing_ > 0) return Got::kNothing;
  // A tool that counts characters announces too few bytes. Its value must not pass, cut short.
  if (!MayBeginAnswer()) {
    return Wrong(rest(),
                 " after an answer; SIZE must count all bytes, and other text goes to stderr");
  }
  if (!rest().empty() && rest().find(' ') == std::string_view::npos) return Got::kNothing;  // "o"
  missing_.reset();
  return Got::kAnswer;
}

AnswerReader::Got AnswerReader::NextBeforeReady() {
  const std::string_view window = rest().substr(0, kToolLineBytesMax);
  const std::string_view line = window.substr(0, window.find('\n'));
  if (line.size() == window.size() && window.size() < kToolLineBytesMax) return Got::kNothing;
  text_ = window.substr(0, line.size() + 1);
  begin_ += text_.size();
  std::string_view words = line;
  if (TakeWord(words) != "ready") return Got::kLog;
  const bool is_version = !words.empty() && words.find_first_not_of("0123456789\r") == words.npos;
  is_ready_ = TakeWord(words) == "1";
  while (is_ready_ && !words.empty()) {
    const std::string_view word = TakeWord(words);
    wishes_.single |= word == "single" || word == "output";
    wishes_.output |= word == "output";
    wishes_.stay |= word == "stay";
    wishes_.skip |= word == "skip";
  }
  if (is_ready_) return Got::kReady;
  return is_version ? Wrong(line, " (expected 'ready 1')") : Got::kLog;
}

bool AnswerReader::MayBeginAnswer() const {
  const auto fits = [bytes = rest()](std::string_view word) {
    return word.starts_with(bytes.substr(0, word.size()));
  };
  return fits("ok ") || fits("fail ") || (wishes_.skip && fits("skip "));
}

bool AnswerReader::ReadHead(std::string_view line) {
  const std::string_view kind = TakeWord(line);
  const bool has_failed = kind == "fail";
  answer_ = {};
  answer_.id = TakeWord(line);
  answer_.is_skip = kind == "skip";
  if (answer_.is_skip) return true;
  if (has_failed && (!TakeNumber(line, answer_.code) || answer_.code < 1 ||
                     answer_.code > static_cast<int>(kExitCodeMax))) {
    return false;
  }
  if (!TakeNumber(line, answer_.size)) return false;
  if (TakeWord(line) == "note:") answer_.note.append(line).push_back('\n');
  return true;
}

AnswerReader::Got AnswerReader::Wrong(std::string_view bytes, std::string_view why) {
  text_ =
      "wrote '" + Printable(bytes.substr(0, bytes.find('\n', 1)), kTypedBytesShown) + "' to stdout";
  text_ += why;
  return Got::kWrong;
}

}  // namespace fanmill
