// The successes in a remote folder: an accepted record has only clean paths and plausible numbers,
// and reads the same when it is written again. An input has rows, which get valid checksums, and
// then a raw end. kRowEnd stands behind each row.
#include "lib/core/check.h"
#include "pipeline/graph/row_log.h"
#include "pipeline/graph/shared_format.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

using pipeline::kSharedHead;
using pipeline::RowLog;
using Success = pipeline::rows::SharedSuccess;

constexpr char kRowEnd = '~';

}  // namespace

std::vector<std::string> Samples() {
  Success success;
  success.set_key(std::string(32, 'k'));
  success.set_identity(1);
  success.set_run_us(5000);
  for (const char* path : {"out/a", "out/t/"}) {
    Success::Product& product = *success.add_products();
    product.set_path(path);
    product.set_digest(std::string(32, 'd'));
    product.set_mode(0644);
  }
  std::string whole(kSharedHead);
  RowLog::Frame(success.SerializeAsString(), whole);
  const std::string row = success.SerializeAsString() + kRowEnd;
  return {row, row + row, whole};
}

bool Holds(std::string_view input) {
  std::string bytes;
  for (size_t end = 0; (end = input.find(kRowEnd)) != input.npos; input.remove_prefix(end + 1)) {
    if (bytes.empty()) bytes = kSharedHead;
    RowLog::Frame(input.substr(0, end), bytes);
  }
  const auto found = pipeline::ParseShared(bytes.append(input));
  if (!found.ok()) {
    FANMILL_CHECK(absl::IsDataLoss(found.status()) || absl::IsFailedPrecondition(found.status()));
    return false;
  }
  std::string again(kSharedHead);
  for (const std::string_view row : *found) {
    Success success;
    FANMILL_CHECK(success.ParseFromString(std::string(row)) && success.key().size() == 32);
    FANMILL_CHECK(success.run_us() >= 0 && success.end_unix_us() >= 0);
    for (const Success::Product& product : success.products()) {
      const std::string path = "/" + product.path() + "/";
      FANMILL_CHECK(!path.starts_with("//") && path.find("/../") == std::string::npos);
      FANMILL_CHECK(product.digest().size() == 32 && product.mode() <= 0777);
    }
    RowLog::Frame(row, again);
  }
  FANMILL_CHECK(again == bytes);
  return true;
}

}  // namespace fanmill::fuzz
