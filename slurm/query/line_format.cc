#include "slurm/query/line_format.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/core/printable.h"

namespace fanmill::slurm {
namespace {

absl::Status UnknownField(const std::string& field, const std::string& letters) {
  std::string text = absl::StrCat("--format: the field '", Printable(field, kTypedBytesShown),
                                  "' is not supported; use one of");
  for (const char letter : letters) text += {' ', '%', letter};
  return absl::InvalidArgumentError(text);
}

}  // namespace

void CutCell(size_t bytes, std::string& text) {
  if (text.size() <= bytes) return;
  text.resize(bytes - CutCharacterBytes({text.data(), bytes}));
}

void AppendCell(const std::string& text, size_t width, bool is_right, std::string& line) {
  if (!is_right) line += text;
  line.append(width - std::min(width, text.size()), ' ');
  if (is_right) line += text;
}

absl::StatusOr<LineFormat> LineFormat::Parse(const std::string& text, const std::string& letters,
                                             const std::string& uncut) {
  LineFormat format;
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '%') {
      format.suffix_ += text[at];
      continue;
    }
    const size_t begin = at++;
    Field& field = format.AddField(text, at);
    field.letter = text[at];
    field.position = letters.find(field.letter);
    if (field.position == std::string::npos)
      return UnknownField(text.substr(begin, at + 1 - begin), letters);
    field.is_cut = field.width > 0 && uncut.find(field.letter) == std::string::npos;
  }
  return format;
}

absl::StatusOr<LineFormat> LineFormat::ParseLong(const std::string& text,
                                                 const std::vector<std::string>& names,
                                                 const std::string& letters,
                                                 const std::string& uncut) {
  LineFormat format;
  for (const absl::string_view item : absl::StrSplit(text, ',', absl::SkipEmpty())) {
    const std::string name(item.substr(0, item.find(':')));
    const auto found = std::ranges::find_if(
        names, [&name](const std::string& each) { return absl::EqualsIgnoreCase(each, name); });
    if (found == names.end()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--Format: the field '", Printable(name, kTypedBytesShown),
                       "' is not supported; use one of ", absl::StrJoin(names, ", ")));
    }
    const std::string shape(name == item ? "20" : item.substr(name.size() + 1));
    size_t at = 0;
    Field& field = format.AddField(shape, at);
    field.position = static_cast<size_t>(found - names.begin());
    field.letter = letters[field.position];
    field.is_cut = field.width > 0 && uncut.find(field.letter) == std::string::npos;
    format.suffix_ = shape.substr(at);
  }
  return format;
}

LineFormat::Field& LineFormat::AddField(const std::string& text, size_t& at) {
  Field& field = fields_.emplace_back();
  field.prefix = std::exchange(suffix_, {});
  field.is_right = text[at] == '.';
  if (field.is_right) ++at;
  for (; absl::ascii_isdigit(static_cast<unsigned char>(text[at])); ++at)
    field.width = std::min(field.width * 10 + static_cast<size_t>(text[at] - '0'), kColumnWidthMax);
  return field;
}

bool LineFormat::HasAny(const std::string& letters) const {
  return std::ranges::any_of(fields_, [&letters](const Field& field) {
    return letters.find(field.letter) != std::string::npos;
  });
}

std::string LineFormat::Line(absl::FunctionRef<std::string(size_t)> cell) const {
  std::string line;
  for (const Field& field : fields_) {
    std::string text = cell(field.position);
    if (field.is_cut) CutCell(field.width, text);
    line += field.prefix;
    AppendCell(text, field.width, field.is_right, line);
  }
  absl::StrAppend(&line, suffix_, "\n");
  return line;
}

}  // namespace fanmill::slurm
