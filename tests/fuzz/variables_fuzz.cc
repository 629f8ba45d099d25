// Files of --remote-env: entries that are written again read the same, and no error shows a value.
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "lib/core/check.h"
#include "lib/os/variables_file.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {"A=hush\nB=hush # note\n",
          "\xef\xbb\xbf# keys\r\nexport A = \"hush\\\"\"\r\nB='$(hush)'"};
}

bool Holds(std::string_view input) {
  const absl::StatusOr<std::vector<std::string>> entries = ParseVariables(input, "env");
  if (!entries.ok()) {
    FANMILL_CHECK(!absl::StrContains(entries.status().message(), "hush"));
    return false;
  }
  std::string text;
  for (const std::string& entry : *entries) {
    const size_t value = entry.find('=') + 1;
    FANMILL_CHECK(value > 1);
    text += "export " + entry.substr(0, value) + '"' +
            absl::StrReplaceAll(entry.substr(value),
                                {{"\\", "\\\\"}, {"\"", "\\\""}, {"$", "\\$"}, {"`", "\\`"}}) +
            "\"\n";
  }
  FANMILL_CHECK(ParseVariables(text, "env") == entries);
  return true;
}

}  // namespace fanmill::fuzz
