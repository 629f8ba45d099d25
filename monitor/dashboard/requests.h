// RequestGuard: decides what each HTTP request gets. Loopback is not private: every user of the
// machine reaches it, and so does any web page whose name resolves to 127.0.0.1. So the data needs
// the key in a header, and the Host header must name this machine.
#ifndef FANMILL_MONITOR_DASHBOARD_REQUESTS_H_
#define FANMILL_MONITOR_DASHBOARD_REQUESTS_H_

#include <array>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/core/instant.h"

namespace fanmill::dashboard {

// Requests with and without the key count apart, so that the latter cannot use up the former.
inline constexpr int kRequestsPerSecondMax = 100;
// The request line and the headers, with the cookies of other local servers.
inline constexpr size_t kRequestBytesMax = 32 << 10;

// A header that is missing is empty.
struct Request {
  std::string_view method;
  std::string_view path;  // without the query
  std::string_view host;
  std::string_view authorization;
  bool has_body = false;
  size_t bytes = 0;
};

struct Reply {
  enum Content { kRefusal, kPage, kState, kMetrics };
  unsigned status = 0;
  Content content = kRefusal;
  const char* refusal = "";  // a sentence for the user
  std::vector<std::pair<const char*, std::string>> headers;
};

class RequestGuard {
 public:
  // REQUIRES: `key` is not empty.
  explicit RequestGuard(std::string key) : key_(std::move(key)) {}

  Reply Decide(Instant now, const Request& request);

 private:
  bool HasKey(const Request& request) const;
  bool IsTooMany(Instant now, bool has_key);

  std::string key_;
  Instant second_{};
  std::array<int, 2> requests_{};  // in that second: without the key, and with it
};

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_REQUESTS_H_
