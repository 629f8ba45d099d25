// HttpServer: serves the dashboard on 127.0.0.1, on a thread of libmicrohttpd. It replies with the
// texts that were published last, so a request never waits for the cluster and costs it nothing.
// monitor/dashboard/requests.h decides what each request gets.
#ifndef FANMILL_MONITOR_DASHBOARD_HTTP_SERVER_H_
#define FANMILL_MONITOR_DASHBOARD_HTTP_SERVER_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "lib/core/instant.h"

namespace fanmill::cli {

inline constexpr unsigned kHttpConnectionsMax = 64;
inline constexpr Duration kHttpConnectionTimeMax = Seconds(10);
inline constexpr Duration kHttpRequestTimeMax = Seconds(1);  // until the headers have arrived

class HttpServer {
 public:
  // Port 0 chooses a free one. Connections wait until the first call of Publish.
  static absl::StatusOr<std::unique_ptr<HttpServer>> Listen(uint16_t port, std::string key);
  virtual ~HttpServer() = default;

  virtual uint16_t port() const = 0;
  // Also ends the connections that have exceeded their time, so call it regularly.
  virtual void Publish(std::string state, std::string metrics) = 0;
};

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DASHBOARD_HTTP_SERVER_H_
