// The marks of the strict shell: they only add text, keep each line at its number, and depend on
// nothing but the commands. An input is a script.
#include <algorithm>

#include "absl/strings/str_split.h"
#include "lib/command/script_marks.h"
#include "lib/core/check.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

constexpr size_t kGrowthMax = 40;  // bytes of marks for each byte of a script

// Returns true if the deletion of some bytes turns `marked` into `line`.
bool Contains(std::string_view marked, std::string_view line) {
  for (const char c : marked) {
    if (line.starts_with(c)) line.remove_prefix(1);
  }
  return line.empty();
}

}  // namespace

std::vector<std::string> Samples() {
  return {"a <<-'E' | b & kill $!\n\tit's\n\tE\nwait",
          "for x in a \"$(b | c || true)\" `d`; do grep x f | e; done | sort",
          "f() { eval 'a | b' \"$1\"; }\nif time f; then P=/x:$P Q=\"${Q}:y\"; fi >o",
          "case $(a) in b|c) diff <(d) e | f;; (*) x=(1 2);; esac # a | b &",
          "while [[ a || b ]]; do : $((1 | (2))) ${x:-\"y\"} $'\\''; done <f\n(a |& b) || :",
          "a | tee >(b) >c; rc=$?\n{ A=b env grep c | d; } > >(e); ((n[$rc]++)); [ $rc = 0 ]",
          "grep a |\n b &&"};
}

bool Holds(std::string_view input) {
  const std::string script(input);
  const MarkedScript marked = MarkScript(script, true);
  FANMILL_CHECK(marked.text.size() <= (1 + kGrowthMax) * script.size());
  const std::vector<std::string> lines = absl::StrSplit(script, '\n');
  const std::vector<std::string> marked_lines = absl::StrSplit(marked.text, '\n');
  FANMILL_CHECK(std::ranges::equal(marked_lines, lines, Contains), "each line only gains marks");

  const std::string comment = "# a | b & $( ' \"\n";
  FANMILL_CHECK(MarkScript(comment + script, true).text == comment + marked.text,
                "a comment has no effect");
  if (script.find('\'') == script.npos) {
    const std::string quoted = "echo '" + script + "'";
    FANMILL_CHECK(MarkScript(quoted, true).text == quoted, "quoted text gets no marks");
  }
  if (marked.text == script) return false;

  // MarkScript leaves a script alone if it cannot parse it.
  const std::string first = "eval a\n";
  FANMILL_CHECK(!MarkScript(first + marked.text, true).text.starts_with(first),
                "the marks keep the quotes, brackets and keywords matched");
  FANMILL_CHECK(MarkScript(marked.text, true).is_unfinished == marked.is_unfinished);
  return true;
}

}  // namespace fanmill::fuzz
