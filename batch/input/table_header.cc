#include "batch/input/table_header.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/input/first_rows.h"
#include "batch/input/similar_names.h"
#include "batch/options/option_advice.h"
#include "lib/command/placeholders.h"
#include "lib/core/limits.h"

namespace fanmill::cli {
namespace {

using Padding = TableFormat::Padding;

// Whether the separators of `text` seem to be punctuation, because those of `row` have no blanks.
bool IsSentence(const CutRow& text, const CutRow& row) {
  return text.format.padding != Padding::kNone && row.format.padding == Padding::kNone &&
         row.width > 1;
}

// Whether `later` looks more like a header than `earlier`, if both have the names.
bool Outranks(const CutRow& later, const CutRow& earlier) {
  return later.width > earlier.width || (earlier.is_comment && !later.is_comment) ||
         IsSentence(earlier, later);
}

// Whether `above` may belong to the same table as `row`.
bool IsTableRow(const CutRow& above, const CutRow& row) {
  if (above.cells.size() != row.cells.size()) return false;
  if (above.format.separator != row.format.separator) return false;
  if (above.cells[0].ends_with(':')) return false;  // a label, as in "Date:,2024-05-01"
  if (row.cells.size() == 1) return above.cells[0].find(' ') == std::string::npos;
  // The first cell does not count, because a column of row numbers often has no name.
  for (size_t i = 1; i < row.cells.size(); ++i) {
    if (above.cells[i].empty() && !row.cells[i].empty()) return false;
  }
  return !IsSentence(above, row);
}

class HeaderSearch {
 public:
  HeaderSearch(LineReader& lines, const TableFormat& format, const std::vector<std::string>& names)
      : lines_(lines), names_(names), rows_(lines, format, !names.empty()) {}

  absl::StatusOr<TableHeader> Run(const std::function<void()>& on_pause) {
    std::optional<RowCuts> row = rows_.At(rows_.begin());
    while (row.has_value() && row->IsEmpty()) row = rows_.At(row->end);
    if (!row.has_value()) return Take(std::nullopt);
    first_line_ = row->begin;
    if (names_.empty()) return TakeFirst(*row);
    std::optional<CutRow> title;  // has the names, but the next row speaks against it
    for (; row.has_value(); row = rows_.At(row->end)) {
      if (row->IsEmpty()) {
        above_.clear();
        continue;
      }
      const std::vector<CutRow> cuts = CutsWithNames(*row);
      if (cuts.empty()) {
        if (row->begin == first_line_) rows_.OnPause(on_pause);
        NoteClosest(*row);
      } else {
        const bool is_same_table =
            title.has_value() && title->format.separator == cuts[0].format.separator;
        if (is_same_table && !Outranks(cuts[0], *title)) break;
        rows_.OnPause(nullptr);
        if (absl::Status clear = CheckIsClear(*row, cuts); !clear.ok()) return clear;
        has_ruler_ = rows_.DropRuler(cuts[0]);
        if (!IsTitle(cuts[0])) return TakeIfOnly(cuts[0]);
        title = cuts[0];
      }
      std::ranges::copy_if(row->cuts, std::back_inserter(above_), std::not_fn(&CutRow::is_comment));
    }
    return title.has_value() ? TakeIfOnly(*title) : Take(closest_);
  }

 private:
  // Without names, nothing can show that another row is the header.
  absl::StatusOr<TableHeader> TakeFirst(const RowCuts& row) {
    if (row.cuts.empty()) return Take(std::nullopt);
    const CutRow& first = row.cuts[0];
    has_ruler_ = rows_.DropRuler(first);
    const bool is_padded = first.width == 1 && first.cells.size() > 1;
    const std::optional<CutRow> next =
        is_padded || first.is_comment ? rows_.Below(first) : std::nullopt;
    if (!next.has_value() || next->width <= first.width) return Take(first);
    return absl::InvalidArgumentError(absl::StrCat(
        lines_.Where(first.begin + 1),
        " may be a title or the header: it has fewer names than line ", next->begin + 1,
        " has values. Give each column a name, or ", DeleteAbove(*next)));
  }

  // Separators that give the same cells count as one.
  std::vector<CutRow> CutsWithNames(const RowCuts& row) const {
    std::vector<CutRow> cuts;
    for (const CutRow& cut : row.cuts) {
      const bool is_new = cuts.empty() || cuts[0].cells != cut.cells;
      if (is_new && HasNames(cut, LooksLikeInAnyCase)) cuts.push_back(cut);
    }
    return cuts;
  }

  // {No.} stands for the column "No.", or for the column "No" without its extension.
  bool HasNames(const CutRow& row, bool (*is_same)(std::string_view, std::string_view)) const {
    return std::ranges::all_of(names_, [&](const std::string& name) {
      return std::ranges::any_of(row.cells, [&](std::string_view cell) {
        if (cell.empty() || cell.size() > kNameBytesMax) return false;
        const std::string_view stem = WithoutPart(cell);
        return is_same(name, cell) || (stem != cell && is_same(name, stem));
      });
    });
  }

  absl::Status CheckIsClear(const RowCuts& row, const std::vector<CutRow>& cuts) const {
    const std::string start = absl::StrCat(lines_.Where(row.begin + 1), " contains the names in ",
                                           lines_.NameOf("COMMAND"));
    if (cuts.size() > 1) {
      const std::string one = SeparatorText(cuts[0].format.separator[0]);
      const std::string other = SeparatorText(cuts[1].format.separator[0]);
      return absl::InvalidArgumentError(absl::StrCat(
          start, " with both ", one, " and ", other,
          " as the separator. Choose one: ", OptionToAdd(lines_.name_of(), "--colsep", one), " or ",
          OptionToAdd(lines_.name_of(), "--colsep", other)));
    }
    const std::optional<size_t> line = TableRowAbove(row, cuts[0]);
    if (!line.has_value()) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        start, ", but it may be a row of values, because line ", *line + 1,
        " has the same columns. Use the names of the real header, or ", DeleteAbove(cuts[0])));
  }

  // Returns the line of a row that would be lost, or is the real header, if `header` is taken.
  std::optional<size_t> TableRowAbove(const RowCuts& row, const CutRow& header) const {
    for (const CutRow& cut : row.cuts) {
      if (cut.cells.size() == 1 && cut.format.separator != header.format.separator) continue;
      for (const CutRow& above : above_) {
        if (IsTableRow(above, cut)) return above.begin;
      }
    }
    return std::nullopt;
  }

  // Whether the row is the first one and has the names as COMMAND writes them.
  bool IsExpected(const CutRow& row) const {
    return row.begin == first_line_ && HasNames(row, LooksLike);
  }

  bool IsBeyondDoubt(const CutRow& row) const {
    const bool is_full = row.width > 1 && row.width == row.cells.size();
    return is_full && !row.is_comment && row.format.padding == Padding::kNone && IsExpected(row);
  }

  // A title or a comment may contain the names too.
  bool IsTitle(const CutRow& row) {
    const std::optional<CutRow> next = IsBeyondDoubt(row) ? std::nullopt : rows_.Below(row);
    if (!next.has_value()) return false;
    if (next->cells.size() != row.cells.size()) return true;
    const std::vector<CutRow> rivals = CutsWithNames(rows_.At(next->begin).value_or(RowCuts()));
    if (rivals.empty() || !Outranks(rivals[0], row)) return false;
    const bool lists_columns = row.is_comment && row.cells[0].ends_with(rivals[0].cells[0]);
    return lists_columns || (rivals[0].width > row.width && !IsExpected(row));
  }

  // A blank belongs to a name if it tells two names apart, and the values have none.
  bool HasBlankInName(const CutRow& header) {
    if (header.format.padding == Padding::kNone) return false;
    std::set<std::string_view> seen;
    const auto is_repeated = [&seen](std::string_view cell) {
      return !cell.empty() && !seen.insert(cell).second;
    };
    if (std::ranges::none_of(header.cells, is_repeated)) return false;
    const std::optional<CutRow> next = rows_.Below(header);
    return next.has_value() && next->format.padding == Padding::kNone;
  }

  absl::StatusOr<TableHeader> TakeIfOnly(CutRow header) {
    if (IsBeyondDoubt(header)) return Take(header);
    if (HasBlankInName(header)) header.format.padding = Padding::kNone;
    const bool is_expected = IsExpected(header);
    rows_.WaitAtMost(kLookAheadPatience);
    for (std::optional<RowCuts> row = rows_.At(header.end);
         row.has_value() && row->begin < header.end + kSecondHeaderLinesMax;
         row = rows_.At(row->end)) {
      for (const CutRow& rival : CutsWithNames(*row)) {
        if (is_expected && !Outranks(rival, header)) continue;
        return absl::InvalidArgumentError(absl::StrCat(
            "line ", header.begin + 1, " and ", lines_.Where(rival.begin + 1),
            " both contain the names in ", lines_.NameOf("COMMAND"),
            ", so either may be the header. Write the names "
            "exactly as the header does, and delete all lines above it, as in: tail -n +",
            (header.begin == first_line_ ? rival : header).begin + 1, " ", lines_.ShellName()));
      }
    }
    return Take(header);
  }

  // The message about a wrong name should list the real columns, and not a title.
  void NoteClosest(const RowCuts& row) {
    for (const CutRow& cut : row.cuts) {
      if (cut.cells.size() > static_cast<size_t>(kNamesPerSpecMax)) continue;
      if (TableRowAbove(row, cut).has_value()) continue;
      const bool is_text = cut.is_comment && cut.format.padding != Padding::kNone;
      size_t score = cut.width > 1 && !is_text ? 1 : 0;
      for (const std::string& name : names_) score += MeantName(name, cut.cells) ? 2 : 0;
      if (score <= closest_score_) continue;
      closest_score_ = score;
      closest_ = cut;
    }
  }

  // Without a header, the caller reads all lines and reports what is wrong with them.
  TableHeader Take(const std::optional<CutRow>& header) {
    TableHeader taken{header.has_value() ? header->format : rows_.format(), {}};
    const size_t line = header.has_value() ? header->begin : rows_.begin();
    std::vector<std::string>& findings = taken.findings;
    if (taken.format.separator != rows_.format().separator) {
      findings.push_back("the separator is " + SeparatorText(taken.format.separator[0]));
    }
    if (line > rows_.begin()) findings.push_back(absl::StrCat("the header is line ", line + 1));
    if (has_ruler_) findings.emplace_back("the dashes below the header are skipped");
    if (taken.format.padding != Padding::kNone) {
      findings.push_back(absl::StrCat("blanks ",
                                      taken.format.padding == Padding::kAround ? "around" : "after",
                                      " separators are removed"));
    }
    rows_.PutBackFrom(line);
    return taken;
  }

  std::string DeleteAbove(const CutRow& header) const {
    return absl::StrCat("delete the lines above the header: tail -n +", header.begin + 1, " ",
                        lines_.ShellName());
  }

  const LineReader& lines_;
  const std::vector<std::string>& names_;
  FirstRows rows_;
  size_t first_line_ = 0;      // of the first row that is not empty
  std::vector<CutRow> above_;  // all cuts of the rows since the last empty one, without comments
  bool has_ruler_ = false;
  std::optional<CutRow> closest_;
  size_t closest_score_ = 0;
};

}  // namespace

absl::StatusOr<TableHeader> FindHeader(LineReader& lines, const TableFormat& format,
                                       const std::vector<std::string>& names,
                                       const std::function<void()>& on_pause) {
  return HeaderSearch(lines, format, names).Run(on_pause);
}

}  // namespace fanmill::cli
