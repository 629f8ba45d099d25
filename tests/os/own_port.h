// OwnPort: a TCP port of 127.0.0.1 that belongs to the test and never answers. A connection to
// 0.0.0.0 leads to 127.0.0.1, so that a test has a network address that is no other program's.
#ifndef FANMILL_TESTS_OS_OWN_PORT_H_
#define FANMILL_TESTS_OS_OWN_PORT_H_

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <string>

#include "lib/os/file.h"

namespace fanmill {

class OwnPort {
 public:
  OwnPort() : socket_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof address;
    EXPECT_EQ(bind(socket_.get(), generic, size), 0);
    EXPECT_EQ(listen(socket_.get(), SOMAXCONN), 0);
    EXPECT_EQ(getsockname(socket_.get(), generic, &size), 0);
    port_ = ntohs(address.sin_port);
  }
  // "0.0.0.0:PORT", which does not count as an address of this machine alone.
  std::string NetworkAddress() const { return "0.0.0.0:" + std::to_string(port_); }

 private:
  FileDescriptor socket_;
  int port_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_TESTS_OS_OWN_PORT_H_
