#include "lib/net/listener.h"

#include <gtest/gtest.h>
#include <sched.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <string>

#include "lib/net/sockets.h"
#include "tests/os/namespaces.h"
#include "tests/os/own_loopback.h"

namespace fanmill {
namespace {

// Of a socket that listens at `host` on any port, seen from `asked`.
std::optional<uid_t> OwnerOfSocket(const std::string& host, const std::string& asked) {
  const auto sockets = *Sockets::Open({.insecure_network = true});
  const absl::StatusOr<Sockets::Bound> bound = sockets->Bind(Channel::kControl, {host, 0, ""});
  if (!bound.ok()) return std::nullopt;
  return ListenerOwner({asked, bound->address.port, ""});
}

TEST(ListenerOwner, IsTheUserWhoseProcessListens) {
  const std::string own = OwnLoopback();
  EXPECT_EQ(OwnerOfSocket(own, own), geteuid());
  EXPECT_EQ(OwnerOfSocket(own, OwnLoopback(1)), std::nullopt);
  if (!(*Sockets::Open({}))->Bind(Channel::kControl, {"::1", 0, ""}).ok()) {
    GTEST_SKIP() << "this machine has no IPv6";
  }
  EXPECT_EQ(OwnerOfSocket("::1", "::1"), geteuid());
}

TEST(ListenerOwner, IsFoundIfTheSocketListensAtAllAddresses) {
  if (!MayMakeNamespaces()) GTEST_SKIP() << kNoNamespaces;
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto found = [] {
    const int own_network = CLONE_NEWNET | (geteuid() == 0 ? 0 : CLONE_NEWUSER);
    return unshare(own_network) == 0 && OwnerOfSocket("0.0.0.0", OwnLoopback()) == geteuid();
  };
  EXPECT_EXIT(std::exit(found() ? 0 : 1), testing::ExitedWithCode(0), "");
}

TEST(ListenerOwner, MayBeAnotherUser) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can become another user";
  constexpr uid_t kStranger = 12345;
  Address address{OwnLoopback(), 0, ""};
  int told[2];
  ASSERT_EQ(pipe(told), 0);
  const pid_t stranger = fork();
  if (stranger == 0) {
    if (setuid(kStranger) != 0) _exit(1);
    const auto sockets = *Sockets::Open({});
    const auto bound = *sockets->Bind(Channel::kControl, address);
    if (write(told[1], &bound.address.port, sizeof bound.address.port) > 0) pause();
    _exit(1);
  }
  close(told[1]);
  EXPECT_EQ(read(told[0], &address.port, sizeof address.port), ssize_t{sizeof address.port});
  close(told[0]);
  EXPECT_EQ(ListenerOwner(address), kStranger);
  kill(stranger, SIGKILL);
  waitpid(stranger, nullptr, 0);
}

}  // namespace
}  // namespace fanmill
