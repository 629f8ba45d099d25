// Tables: a table that is read, written as CSV with every cell in quotes, and read again has the
// same cells. The first line of an input is the format: a quote and a separator for --csv, else a
// text for --colsep. One or two blanks before the quote select the padding.
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "batch/input/table_source.h"
#include "tests/fuzz/rows.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

std::string InQuotes(const Rows& rows, const std::string& separator) {
  std::string text;
  for (const std::vector<std::string>& row : rows) {
    text += absl::StrJoin(row, separator, [](std::string* out, const std::string& cell) {
      *out += '"' + absl::StrReplaceAll(cell, {{"\"", "\"\""}}) + '"';
    });
    text += '\n';
  }
  return text;
}

// Without quotes, the columns and the separators between them are the line.
void CheckSplit(const Rows& rows, const std::string& separator, std::string_view text) {
  for (const std::vector<std::string>& row : rows) {
    const std::string line = absl::StrJoin(row, separator);
    const size_t at = text.find(line);
    FANMILL_CHECK(at != std::string_view::npos, "the lines come in their order");
    text.remove_prefix(at + line.size());
    for (const std::string& cell : row) {
      FANMILL_CHECK(cell.find(separator) == std::string::npos, "a separator ends a column");
    }
  }
}

}  // namespace

std::vector<std::string> Samples() {
  return {"\",\na,b c,\n\"d,\"\"e\"\"\",\"\",f\"g\n",
          "\";\n\xef\xbb\xbfname;size\r\n\"two\nlines\";1\r\n\n\"\";\n",
          " \",\na, \"b, c\" ,\td\n",
          "  \"|\n| a  | \"b\" |\n",
          "\t\na\tb\tc\n\"1\t2\"\t\n",
          "::\na::b:::c\n::::\r\n::x:::\n",
          "\",\n\"one\"\n\"\"\ntwo",
          "\",\nsep=;\r\n\"a\r\nb\";1,5\r\n;\r\n",
          "\",\na,b\r\"c\rd\",\r,\r"};
}

bool Holds(std::string_view input) {
  const size_t end = input.find('\n');
  if (end == std::string_view::npos) return false;
  cli::TableFormat format{std::string(input.substr(0, end))};
  using enum cli::TableFormat::Padding;
  for (const auto padding : {kBefore, kAround}) {
    if (!format.separator.starts_with(' ') || format.separator.size() < 3) break;
    format.separator.erase(0, 1);
    format.padding = padding;
  }
  format.quotes = format.separator.starts_with('"') && format.separator.size() == 2;
  if (format.quotes) format.separator.erase(0, 1);
  if (format.separator.empty() || format.separator == "\"") return false;
  format.is_sure = format.separator != ",";
  const std::string_view text = input.substr(end + 1);
  const std::optional<Rows> rows = ReadRows<cli::TableSource>(text, format);
  if (!rows) return false;
  if (!format.quotes) CheckSplit(*rows, format.separator, text);
  const std::string written = InQuotes(*rows, ",");
  const std::optional<Rows> again =
      ReadRows<cli::TableSource>(written, cli::TableFormat{",", true});
  FANMILL_CHECK(again.has_value(), "quotes make any cell valid");
  FANMILL_CHECK(*again == *rows, "the cells are the same");
  return true;
}

}  // namespace fanmill::fuzz
