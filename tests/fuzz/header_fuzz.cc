// The search for a header: it loses and changes no line from the header on, and a table that it
// reads without a finding has the cells that it has without the search. The first line of an input
// has the names, with a space between them.
#include <algorithm>

#include "absl/strings/str_split.h"
#include "batch/input/table_header.h"
#include "batch/input/table_source.h"
#include "tests/fuzz/rows.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

// Returns each remaining line with its place and its end, and then the error.
std::vector<std::string> RestOf(cli::LineReader& lines) {
  std::vector<std::string> rest;
  std::string_view line;
  absl::StatusOr<cli::Got> got;
  while ((got = lines.Next(Duration{0}, line)).ok() && *got == cli::Got::kOne) {
    const bool may_be_ruler = line.find_first_not_of("-:|+ ") == line.npos;
    rest.push_back(lines.Where().append(may_be_ruler ? "" : line).append(lines.line_end()));
  }
  rest.emplace_back(got.status().message());
  return rest;
}

}  // namespace

std::vector<std::string> Samples() {
  return {"a b\na,b,\n1,\"2\n3\",\n",
          "name\n\xef\xbb\xbf\"Two\r\nlines\";;\r\n;;\r\nid;NAME;x\r\n1;2,5;3\r\n",
          "\xd0\xb3 b.c\n# b.c, \xd0\xb3\r\xd0\x93, \"B.c\"\r1, \"2, 3\"\r",
          "a\nBy:|me\n\n| a | b |\n|---|--:|\n| 1 | 2 |\n",
          "b\nsep=;\nTitle\na;b\n1;2",
          "\na, b\n1, 2\n"};
}

bool Holds(std::string_view input) {
  const size_t end = input.find('\n');
  if (end == std::string_view::npos) return false;
  const std::vector<std::string> names =
      absl::StrSplit(std::string(input.substr(0, end)), ' ', absl::SkipEmpty());
  const std::string_view text = input.substr(end + 1);
  const FileDescriptor files[] = {FileWith(text), FileWith(text)};
  cli::LineReader searched(files[0].get(), "input");
  cli::LineReader plain(files[1].get(), "input");
  const cli::TableFormat csv{",", true};
  const absl::StatusOr<cli::TableHeader> header = cli::FindHeader(searched, csv, names);
  if (!header.ok()) return false;
  const std::vector<std::string> rest = RestOf(searched);
  const std::vector<std::string> all = RestOf(plain);
  FANMILL_CHECK(rest.size() <= all.size() && std::equal(rest.rbegin(), rest.rend(), all.rbegin()),
                "the lines from the header on are the same");
  if (header->findings.empty()) {
    FANMILL_CHECK(all.size() - rest.size() <= 1, "only sep= is skipped without a finding");
    FANMILL_CHECK(
        ReadRows<cli::TableSource>(text, header->format) == ReadRows<cli::TableSource>(text, csv),
        "the cells are the same");
  }
  return true;
}

}  // namespace fanmill::fuzz
