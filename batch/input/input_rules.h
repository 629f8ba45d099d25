// InputRules: how text becomes values. A run that is resumed reads its input by the rules that it
// began with, so that each task keeps its number and its values.
#ifndef FANMILL_BATCH_INPUT_INPUT_RULES_H_
#define FANMILL_BATCH_INPUT_INPUT_RULES_H_

namespace fanmill::cli {

enum class InputRules {
  kFirst = 1,
  // A byte order mark and rows of empty cells are no values, a cell keeps the line ends inside its
  // quotes, lines may end in a carriage return alone, and the first line of CSV may be sep=; alone.
  // -r skips blank lines. What cannot be meant is refused: text in braces that is nearly a name, a
  // separator that is not in the table, files that are no UTF-8 text, and &> for a shell that is
  // not bash.
  kSecond = 2,
  // The names in COMMAND find the header of a table and its separator, in any letter case. CSV
  // loses the blanks after its separators if the header has them too. JSON may contain NaN and
  // Infinity, and an input that is one array of objects is refused.
  kThird = 3,
  // --pipe keeps the reads of FASTQ whole, and finds sep=; behind a byte order mark. A task of
  // continue --failed keeps its number.
  kFourth = 4,
  // --pipe recognises CSV, FASTA and FASTQ. The ** of --each follows links, and a broken link is
  // refused. So are lists of :::+ with different lengths.
  kFifth = 5,
};

inline constexpr InputRules kNewestRules = InputRules::kFifth;

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_INPUT_RULES_H_
