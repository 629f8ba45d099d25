#include "cli/output/packed_result.h"

#include <cstdint>
#include <cstring>
#include <type_traits>

#include "lib/core/check.h"

namespace fanmill::cli {
namespace {

using Head = client::ResultHead;
static_assert(std::is_trivially_copyable_v<Head>);

void Add(std::string& packed, std::string_view text) {
  const auto size = static_cast<uint32_t>(text.size());
  packed.append(reinterpret_cast<const char*>(&size), sizeof(size));
  packed.append(text);
}

std::string TakeText(std::string_view& packed) {
  uint32_t size = 0;
  FANMILL_CHECK(packed.size() >= sizeof(size));
  std::memcpy(&size, packed.data(), sizeof(size));
  packed.remove_prefix(sizeof(size));
  FANMILL_CHECK(packed.size() >= size);
  std::string text(packed.substr(0, size));
  packed.remove_prefix(size);
  return text;
}

}  // namespace

std::string PackResult(const client::Result& result, const std::string* payload) {
  const Head& head = result;
  std::string packed(reinterpret_cast<const char*>(&head), sizeof(head));
  for (const std::string* text : {&result.text, &result.value, &result.out, &result.err,
                                  &result.host, &result.error_line, payload}) {
    if (text != nullptr) Add(packed, *text);
  }
  return packed;
}

UnpackedResult UnpackResult(std::string_view packed) {
  Head head = {};
  FANMILL_CHECK(packed.size() >= sizeof(head));
  std::memcpy(&head, packed.data(), sizeof(head));
  packed.remove_prefix(sizeof(head));
  UnpackedResult unpacked;
  client::Result& result = unpacked.result;
  static_cast<Head&>(result) = head;
  for (std::string* text :
       {&result.text, &result.value, &result.out, &result.err, &result.host, &result.error_line}) {
    *text = TakeText(packed);
  }
  if (!packed.empty()) unpacked.payload = TakeText(packed);
  return unpacked;
}

}  // namespace fanmill::cli
