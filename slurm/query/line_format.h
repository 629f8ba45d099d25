// LineFormat: the value of --format of squeue and sinfo, whose fields are %[.][WIDTH]LETTER.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"

namespace fanmill::slurm {

inline constexpr size_t kColumnWidthMax = 65536;

// Cuts the text to at most `bytes`, but not inside a character.
void CutCell(size_t bytes, std::string& text);
void AppendCell(const std::string& text, size_t width, bool is_right, std::string& line);

class LineFormat {
 public:
  // `letters` has the valid fields. Those in `uncut` may exceed their widths.
  static absl::StatusOr<LineFormat> Parse(const std::string& text, const std::string& letters,
                                          const std::string& uncut);
  // Parses the value of --Format, whose fields are NAME[:[.][WIDTH][SUFFIX]]. `names` has the name
  // for each letter.
  static absl::StatusOr<LineFormat> ParseLong(const std::string& text,
                                              const std::vector<std::string>& names,
                                              const std::string& letters, const std::string& uncut);

  bool HasAny(const std::string& letters) const;
  // `cell` receives the position of a field in the `letters` of Parse.
  std::string Line(absl::FunctionRef<std::string(size_t)> cell) const;

 private:
  struct Field {
    std::string prefix;
    char letter = 0;
    size_t position = 0;
    size_t width = 0;  // 0: that of the cell
    bool is_right = false;
    bool is_cut = false;
  };

  // Adds a field with the [.][WIDTH] at `at`, and moves `at` past it.
  Field& AddField(const std::string& text, size_t& at);

  std::vector<Field> fields_;
  std::string suffix_;
};

}  // namespace fanmill::slurm
