#include "batch/input/text_check.h"

#include "absl/strings/str_cat.h"
#include "lib/command/shell_quote.h"

namespace fanmill::cli {
namespace {

constexpr char kOffice[] = "a spreadsheet or another Office document";
constexpr char kToCsv[] = "libreoffice --headless --convert-to csv";
constexpr char kUtf16[] = "iconv -f UTF-16 -t UTF-8";

constexpr std::string_view kZip = "PK\x03\x04";

// The first that fits counts.
constexpr struct {
  std::string_view begins;
  size_t at;
  std::string_view has;  // there
  const char* format;
  const char* convert;  // the name of the file follows
} kFormats[] = {
    {"\xff\xfe", 2, {"\0\0", 2}, "UTF-32 text", "iconv -f UTF-32 -t UTF-8"},
    {"\xff\xfe", 0, "", "UTF-16 text", kUtf16},
    {"\xfe\xff", 0, "", "UTF-16 text", kUtf16},
    {"\x1f\x8b", 0, "", "compressed with gzip", "gzip -dc"},
    {"BZh", 4, "1AY&SY", "compressed with bzip2", "bzip2 -dc"},
    {"\xfd\x37zXZ", 0, "", "compressed with xz", "xz -dc"},
    {"\x28\xb5\x2f\xfd", 0, "", "compressed with zstd", "zstd -dc"},
    // .xlsx and .ods are ZIP archives; the name of the first file in it tells them apart.
    {kZip, 30, "[Content_Types].xml", kOffice, kToCsv},
    {kZip, 30, "_rels/", kOffice, kToCsv},
    {kZip, 30, "docProps/", kOffice, kToCsv},
    {kZip, 30, "xl/", kOffice, kToCsv},
    {kZip, 30, "mimetypeapplication/vnd.oasis", kOffice, kToCsv},
    {kZip, 0, "", "a ZIP archive", "unzip -p"},
    {"\xd0\xcf\x11\xe0", 0, "", kOffice, kToCsv},  // .xls
    {"%PDF-", 0, "", "a PDF document", "pdftotext -layout"},
};

// Whether two ASCII characters in UTF-16 begin the text: one byte of each is NUL, the first (0) or
// the second (1).
bool BeginsWide(std::string_view text, size_t nul) {
  return text.size() >= 4 && text[nul] == 0 && text[nul + 2] == 0 && text[1 - nul] != 0 &&
         text[3 - nul] != 0;
}

// UTF-16 without a byte order mark, if it has a newline too.
const char* UnmarkedUtf16(std::string_view text) {
  using std::string_view_literals::operator""sv;
  const auto has = [text](std::string_view newline) { return text.find(newline) != text.npos; };
  if (BeginsWide(text, 1) && has("\n\0"sv)) return "iconv -f UTF-16LE -t UTF-8";
  if (BeginsWide(text, 0) && has("\0\n"sv)) return "iconv -f UTF-16BE -t UTF-8";
  return nullptr;
}

absl::Status IsNoText(const std::string& name, const char* format, const char* convert) {
  return absl::InvalidArgumentError(absl::StrCat(name, " is ", format,
                                                 ", not plain text. Convert it first: ", convert,
                                                 " ", FileInCommand(name)));
}

}  // namespace

std::string FileInCommand(const std::string& name) {
  if (name == "stdin") return "FILE";
  return ShellQuote(name.starts_with('-') ? "./" + name : name);
}

absl::Status CheckIsText(std::string_view beginning, const std::string& name, bool ends_in_nul) {
  const bool has_mark = beginning.starts_with("\xff\xfe") || beginning.starts_with("\xfe\xff");
  if (ends_in_nul && has_mark && !BeginsWide(beginning.substr(2), beginning[0] == '\xff' ? 1 : 0)) {
    return absl::OkStatus();
  }
  for (const auto& [begins, at, has, format, convert] : kFormats) {
    if (!beginning.starts_with(begins) || beginning.size() < at) continue;
    if (beginning.substr(at).starts_with(has)) return IsNoText(name, format, convert);
  }
  const char* const convert = ends_in_nul ? nullptr : UnmarkedUtf16(beginning);
  return convert == nullptr ? absl::OkStatus() : IsNoText(name, "UTF-16 text", convert);
}

}  // namespace fanmill::cli
