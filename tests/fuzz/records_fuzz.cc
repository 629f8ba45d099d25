// The input of --pipe: RecordCutter finds the same blocks as a plain reading of the rules. An input
// starts with four digits: the kind of records, the size of a block, -n, and the size of a read.
#include <iterator>

#include "lib/core/check.h"
#include "tests/files/plain_cutter.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {"0301one\ntwo\r\n\na longer line than any block can hold\nlast",
          "1402\xef\xbb\xbf\"a\nb\",c\n5\" disk,\"x\"\"\n\"\"y\"\r\n1;\"\n\"\n",
          "1021a,b\n\"c\n\",d\n,\n",
          "2303>one\nAC>GT\n>two\nTT\n>\n",
          "3201a\n\n\nb\n\n\n\nc\n\n",
          "4202>a>>b>cdefghijklm>",
          "5101any bytes",
          "6309a\r\nb\nc\r\r\n"};
}

bool Holds(std::string_view input) {
  if (input.size() < 4) return false;
  const auto digit = [input](size_t at) -> size_t { return input[at] & 15; };
  constexpr const char* kMarks[][2] = {{"\n", ""}, {"\n", ""}, {"\n", ">"}, {"\n\n", ""},
                                       {"", ">"},  {"", ""},   {"\r\n", ""}};
  const size_t kind = digit(0) % std::size(kMarks);
  CutRules rules;
  rules.end = kMarks[kind][0];
  rules.start = kMarks[kind][1];
  if (kind == 1) rules.separators = ",;";
  rules.block_bytes = 1 + 3 * digit(1);
  rules.records = rules.CutsAnywhere() ? 0 : digit(2);
  rules.bytes_max = 60;
  const BlockSizes sizes = CutInPortions(input.substr(4), rules, 1 + digit(3) * digit(3));
  FANMILL_CHECK(sizes == CutPlainly(input.substr(4), rules), "the blocks follow the rules");
  return sizes.has_value();
}

}  // namespace fanmill::fuzz
