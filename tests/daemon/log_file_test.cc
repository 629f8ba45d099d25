// The log file of a daemon, and its rotation.
#include "lib/daemon/log_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <functional>
#include <string>

#include "lib/os/file.h"
#include "lib/os/stop_signals.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;

// Runs `body` in a process of its own, since it replaces stdout and stderr. Returns what it
// returns, or -1.
int InChild(const std::function<int()>& body) {
  const pid_t child = fork();
  if (child == 0) _exit(body());
  int status = 0;
  waitpid(child, &status, 0);
  return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

void Write(const std::string& text) { WriteAll(STDERR_FILENO, text); }

TEST(LogFile, IsAppendedToAndOpenedAgainUnderItsName) {
  const TempDir dir;
  WriteFile(dir / "old", "earlier\n");
  std::filesystem::rename(dir / "old", dir / "log");
  EXPECT_EQ(InChild([&] {
              std::string path = dir / "log";
              if (!OpenLog(path).ok()) return 1;
              WriteAll(STDOUT_FILENO, "out\n");
              Write("err\n");
              std::filesystem::rename(path, dir / "log.1");
              Write("late\n");
              if (!ReopenLog(path).ok()) return 2;
              Write("new\n");
              return 0;
            }),
            0);
  EXPECT_EQ(ReadFile(dir / "log.1"), "earlier\nout\nerr\nlate\n");
  EXPECT_EQ(ReadFile(dir / "log"), "new\n");
  struct stat made {};
  ASSERT_EQ(stat((dir / "log").c_str(), &made), 0);
  EXPECT_EQ(made.st_mode & 0777, 0600U);
}

TEST(LogFile, IsNotAPipeWithoutAReader) {
  const TempDir dir;
  std::string path = dir / "pipe";
  ASSERT_EQ(mkfifo(path.c_str(), 0600), 0);
  EXPECT_THAT(std::string(OpenLog(path).message()), HasSubstr("no such device or address"));
}

// Returns the error after `change` to the folder of the log.
std::string ErrorAfter(const TempDir& dir, const std::function<void()>& change) {
  std::filesystem::create_directory(dir / "logs");
  EXPECT_EQ(InChild([&] {
              std::string path = dir / "logs/log";
              if (!OpenLog(path).ok()) return 1;
              change();
              WriteFile(dir / "error", std::string(ReopenLog(path).message()));
              Write("goes on\n");
              return 0;
            }),
            0);
  return ReadFile(dir / "error");
}

TEST(LogFile, IsNeverALinkWhenItIsOpenedAgain) {
  const TempDir dir;
  const std::string error = ErrorAfter(dir, [&] {
    std::filesystem::rename(dir / "logs/log", dir / "logs/log.1");
    std::filesystem::create_symlink(dir / "victim", dir / "logs/log");
  });
  EXPECT_THAT(error, HasSubstr("/logs/log again: it is a link; the log continues in the old file"));
  EXPECT_FALSE(std::filesystem::exists(dir / "victim"));
  EXPECT_EQ(ReadFile(dir / "logs/log.1"), "goes on\n");
}

TEST(LogFile, ContinuesInTheOldFileIfItsFolderIsGone) {
  const TempDir dir;
  const std::string error =
      ErrorAfter(dir, [&] { std::filesystem::rename(dir / "logs", dir / "moved"); });
  EXPECT_THAT(error, HasSubstr("no such file or directory; the log continues in the old file"));
  EXPECT_EQ(ReadFile(dir / "moved/log"), "goes on\n");
}

TEST(LogFile, ThatALinkNamesIsRotatedItself) {
  const TempDir dir;
  std::filesystem::create_symlink(dir / "real", dir / "log");
  EXPECT_EQ(InChild([&] {
              std::string path = dir / "log";
              if (!OpenLog(path).ok()) return 1;
              std::filesystem::rename(dir / "real", dir / "real.1");
              if (!ReopenLog(path).ok()) return 2;
              Write("new\n");
              return 0;
            }),
            0);
  EXPECT_EQ(ReadFile(dir / "real"), "new\n");
}

TEST(LogFile, HoldsBackAHangupThatWasIgnored) {  // as nohup does
  const TempDir dir;
  EXPECT_EQ(InChild([&] {
              std::signal(SIGHUP, SIG_IGN);
              std::string path = dir / "log";
              if (!OpenLog(path).ok()) return 1;
              raise(SIGHUP);
              return SignalWaits(SIGHUP) ? 0 : 2;
            }),
            0);
}

TEST(LogFile, ThatCannotBeOpenedIsNamed) {
  const TempDir dir;
  std::string path = dir / "none/log";
  EXPECT_EQ(std::string(OpenLog(path).message()),
            "cannot open the log file " + path +
                ": no such file or directory; choose another file with --log");
  std::string none;
  EXPECT_TRUE(OpenLog(none).ok());
}

}  // namespace
}  // namespace fanmill
