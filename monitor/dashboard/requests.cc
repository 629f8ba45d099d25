#include "monitor/dashboard/requests.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "monitor/dashboard/live_page.h"

namespace fanmill::dashboard {
namespace {

constexpr std::string_view kBearer = "bearer ";

std::string Lower(std::string_view text) { return absl::AsciiStrToLower(std::string(text)); }

// Any port is right, because `ssh -L` may forward another one.
bool NamesThisMachine(std::string_view host) {
  const size_t colon = std::min(host.find(':'), host.size());
  const std::string name = Lower(host.substr(0, colon));
  const bool has_only_port = host.find_first_not_of("0123456789", colon + 1) == host.npos;
  return has_only_port && (name == "127.0.0.1" || name == "localhost");
}

Reply MakeReply(unsigned status, Reply::Content content, const char* type) {
  return {status,
          content,
          "",
          {{"Content-Type", type},
           {"Content-Security-Policy", LivePagePolicy()},
           {"X-Frame-Options", "DENY"},
           {"X-Content-Type-Options", "nosniff"},
           {"Referrer-Policy", "no-referrer"},
           {"Cross-Origin-Resource-Policy", "same-origin"},
           {"Cache-Control", "no-store"},
           {"Connection", "close"}}};
}

Reply Refuse(unsigned status, const char* why, const char* header = nullptr,
             const char* value = "") {
  Reply reply = MakeReply(status, Reply::kRefusal, "text/plain; charset=utf-8");
  reply.refusal = why;
  if (header != nullptr) reply.headers.emplace_back(header, value);
  return reply;
}

}  // namespace

Reply RequestGuard::Decide(Instant now, const Request& request) {
  if (!NamesThisMachine(request.host)) {
    return Refuse(421, "The dashboard replies only to the names 127.0.0.1 and localhost.\n");
  }
  const bool has_key = HasKey(request);
  if (IsTooMany(now, has_key)) {
    return Refuse(429, "Too many requests; try again in a second.\n", "Retry-After", "1");
  }
  if (request.method != "GET" && request.method != "HEAD") {
    return Refuse(405, "The dashboard accepts only GET and HEAD.\n", "Allow", "GET, HEAD");
  }
  if (request.bytes > kRequestBytesMax) {
    return Refuse(431, "The request exceeds 32 KiB; delete the cookies of this address.\n");
  }
  if (request.has_body) return Refuse(413, "A request must not have a body.\n");
  if (request.path == "/") return MakeReply(200, Reply::kPage, "text/html; charset=utf-8");
  if (request.path != "/state" && request.path != "/metrics") {
    return Refuse(404, "The dashboard serves /, /state and /metrics.\n");
  }
  if (!has_key) {
    return Refuse(401,
                  "The key is missing or wrong. Send the header 'Authorization: Bearer KEY'; KEY "
                  "follows # in the address that fanmill dashboard printed.\n",
                  "WWW-Authenticate", "Bearer");
  }
  if (request.path == "/state") return MakeReply(200, Reply::kState, "application/json");
  return MakeReply(200, Reply::kMetrics, "text/plain; version=0.0.4; charset=utf-8");
}

// The time of the comparison does not depend on where the keys differ.
bool RequestGuard::HasKey(const Request& request) const {
  const std::string_view given = request.authorization;
  if (given.size() != kBearer.size() + key_.size()) return false;
  unsigned difference = Lower(given.substr(0, kBearer.size())) == kBearer ? 0 : 1;
  for (size_t i = 0; i < key_.size(); ++i) {
    difference |= static_cast<unsigned char>(given[kBearer.size() + i] ^ key_[i]);
  }
  return difference == 0;
}

bool RequestGuard::IsTooMany(Instant now, bool has_key) {
  if (now - second_ >= Seconds(1)) {
    second_ = now;
    requests_ = {};
  }
  return ++requests_[has_key ? 1 : 0] > kRequestsPerSecondMax;
}

}  // namespace fanmill::dashboard
