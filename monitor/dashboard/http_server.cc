#include "monitor/dashboard/http_server.h"

#include <dlfcn.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>
#include <csignal>
#include <map>
#include <mutex>
#include <string_view>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "monitor/dashboard/live_page.h"
#include "monitor/dashboard/requests.h"

namespace fanmill::cli {
namespace {

constexpr char kHttpLibrary[] = "libmicrohttpd.so.12";

// The functions of libmicrohttpd. Linking it would load GnuTLS at each start of `fanmill`.
struct HttpLibrary {
  void* handle = dlopen(kHttpLibrary, RTLD_LAZY);
  bool is_complete = handle != nullptr;

  template <class Function>
  Function* Find(const char* name) {
    void* const function = is_complete ? dlsym(handle, name) : nullptr;
    is_complete = function != nullptr;
    return reinterpret_cast<Function*>(function);
  }

#define FANMILL_HTTP_FUNCTION(name) \
  decltype(MHD_##name)* const name = Find<decltype(MHD_##name)>("MHD_" #name)
  FANMILL_HTTP_FUNCTION(start_daemon);
  FANMILL_HTTP_FUNCTION(stop_daemon);
  FANMILL_HTTP_FUNCTION(get_connection_info);
  FANMILL_HTTP_FUNCTION(lookup_connection_value);
  FANMILL_HTTP_FUNCTION(create_response_from_buffer);
  FANMILL_HTTP_FUNCTION(add_response_header);
  FANMILL_HTTP_FUNCTION(queue_response);
  FANMILL_HTTP_FUNCTION(destroy_response);
#undef FANMILL_HTTP_FUNCTION
};

// The library takes half of it to read the request. The other half holds a copy of the cookies, a
// record for each of them, and the headers of the reply.
constexpr size_t kConnectionBytesMax = 8 * dashboard::kRequestBytesMax;

// Sets `port` to the one that the socket has.
absl::StatusOr<FileDescriptor> ListenOnLoopback(uint16_t& port) {
  FileDescriptor listener(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  auto* const any_address = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int yes = 1;
  const int fd = listener.get();
  if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) != 0 ||
      bind(fd, any_address, size) != 0 || listen(fd, SOMAXCONN) != 0 ||
      getsockname(fd, any_address, &size) != 0) {
    return absl::UnavailableError(
        absl::StrCat("could not listen on 127.0.0.1:", port, ": ", ErrorText(errno),
                     "; choose another port with --port, or a free one with --port 0"));
  }
  port = ntohs(address.sin_port);
  return listener;
}

class Service final : public HttpServer {
 public:
  Service(FileDescriptor listener, uint16_t port, std::string key)
      : listener_(std::move(listener)), port_(port), guard_(std::move(key)) {}
  ~Service() override {
    if (daemon_ != nullptr) library_.stop_daemon(daemon_);
  }

  bool has_library() const { return library_.is_complete; }
  uint16_t port() const override { return port_; }

  void Publish(std::string state, std::string metrics) override {
    const std::lock_guard lock(mutex_);
    state_ = std::move(state);
    metrics_ = std::move(metrics);
    // The library's own timeout would spare a client that sends one byte now and then.
    for (const auto& [fd, deadline] : deadlines_) {
      if (Now() > deadline) shutdown(fd, SHUT_RDWR);
    }
    if (daemon_ == nullptr) Start();
  }

 private:
  void Start() {
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);  // stop signals must wake the main thread
    daemon_ = library_.start_daemon(
        MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC, 0, nullptr, nullptr, &OnRequest, this,  //
        MHD_OPTION_LISTEN_SOCKET, dup(listener_.get()),                                     //
        MHD_OPTION_CONNECTION_LIMIT, kHttpConnectionsMax,                                   //
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, kConnectionBytesMax,                            //
        MHD_OPTION_NOTIFY_CONNECTION, &OnConnection, this, MHD_OPTION_END);
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    // PrepareLastWords names the limit.
    if (daemon_ == nullptr && errno == EAGAIN)
      throw std::system_error(EAGAIN, std::generic_category());
    FANMILL_CHECK(daemon_ != nullptr, "libmicrohttpd could not start its thread");
  }

  // The library reports the end of a connection before it closes the socket.
  static void OnConnection(void* self, MHD_Connection* connection, void** /*context*/,
                           MHD_ConnectionNotificationCode code) {
    Service& service = *static_cast<Service*>(self);
    const int fd = service.SocketOf(connection);
    const std::lock_guard lock(service.mutex_);
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
      service.deadlines_[fd] = Now() + kHttpRequestTimeMax;
    } else {
      service.deadlines_.erase(fd);
    }
  }

  // Replies at once, so that the library reads no body.
  static MHD_Result OnRequest(void* self, MHD_Connection* connection, const char* path,
                              const char* method, const char* /*version*/, const char* /*body*/,
                              size_t* /*body_size*/, void** /*context*/) {
    Service& service = *static_cast<Service*>(self);
    service.ExtendDeadline(connection);
    const HttpLibrary& library = service.library_;
    const auto header = [&](const char* name) -> std::string_view {
      const char* const value = library.lookup_connection_value(connection, MHD_HEADER_KIND, name);
      return value == nullptr ? "" : value;
    };
    const std::string_view length = header("Content-Length");
    const bool has_body =
        (!length.empty() && length != "0") || !header("Transfer-Encoding").empty();
    const size_t bytes =
        library.get_connection_info(connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)
            ->header_size;
    const dashboard::Reply reply = service.guard_.Decide(
        Now(), {method, path, header("Host"), header("Authorization"), has_body, bytes});

    std::string body = service.BodyOf(reply);  // the library omits it for HEAD
    MHD_Response* const response =
        library.create_response_from_buffer(body.size(), body.data(), MHD_RESPMEM_MUST_COPY);
    if (response == nullptr) return MHD_NO;
    for (const auto& [name, value] : reply.headers) {
      library.add_response_header(response, name, value.c_str());
    }
    const MHD_Result result = library.queue_response(connection, reply.status, response);
    library.destroy_response(response);
    return result;
  }

  int SocketOf(MHD_Connection* connection) const {
    return library_.get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
  }

  // Each reply closes its connection, so this happens only once.
  void ExtendDeadline(MHD_Connection* connection) {
    const std::lock_guard lock(mutex_);
    deadlines_[SocketOf(connection)] += kHttpConnectionTimeMax - kHttpRequestTimeMax;
  }

  std::string BodyOf(const dashboard::Reply& reply) {
    if (reply.content == dashboard::Reply::kRefusal) return reply.refusal;
    if (reply.content == dashboard::Reply::kPage) return dashboard::LivePage();
    const std::lock_guard lock(mutex_);
    return reply.content == dashboard::Reply::kState ? state_ : metrics_;
  }

  const HttpLibrary library_;
  const FileDescriptor listener_;
  const uint16_t port_;
  MHD_Daemon* daemon_ = nullptr;
  dashboard::RequestGuard guard_;  // of the library's thread

  std::mutex mutex_;  // for all that follows
  std::string state_;
  std::string metrics_;
  std::map<int, Instant> deadlines_;  // of the connections, by socket
};

}  // namespace

absl::StatusOr<std::unique_ptr<HttpServer>> HttpServer::Listen(uint16_t port, std::string key) {
  absl::StatusOr<FileDescriptor> listener = ListenOnLoopback(port);
  if (!listener.ok()) return listener.status();
  auto service = std::make_unique<Service>(*std::move(listener), port, std::move(key));
  if (!service->has_library()) {
    return absl::UnavailableError(
        absl::StrCat("cannot load ", kHttpLibrary, "; install it (on Debian: libmicrohttpd12)"));
  }
  return service;
}

}  // namespace fanmill::cli
