// Key files: a file is accepted only if it is exactly one key pair, and it is read as that pair.
#include <sys/stat.h>

#include "lib/core/check.h"
#include "lib/net/keys.h"
#include "tests/fuzz/target.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fuzz {
namespace {

// From the manual page of zmq_curve.
constexpr char kPair[] =
    "Yne@$w-vo<fVvi]a<NY6T1ed:M$fCG*[IaLV{hID D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs";

}  // namespace

std::vector<std::string> Samples() { return {std::string(kPair) + "\n", kPair}; }

bool Holds(std::string_view input) {
  static const TempDir folder;
  static const std::string path = folder / "key";
  std::filesystem::remove(path);  // a disk is slow where a file is replaced in place
  WriteFile(path, std::string(input));
  FANMILL_CHECK(chmod(path.c_str(), 0600) == 0);
  const absl::StatusOr<KeyPair> key = LoadKeyFile(path);
  if (!key.ok() || key->ticket.has_value()) return false;  // ticket_fuzz.cc covers tickets.
  const std::string line = key->public_key + " " + key->secret_key;
  const size_t at = input.find(line);
  FANMILL_CHECK(at != std::string_view::npos);
  const std::string_view mark = input.substr(0, at), end = input.substr(at + line.size());
  FANMILL_CHECK(mark.empty() || mark == "\xef\xbb\xbf", "only a byte order mark is before it");
  FANMILL_CHECK(end.empty() || end == "\n" || end == "\r" || end == "\r\n",
                "only a line end follows");
  return true;
}

}  // namespace fanmill::fuzz
