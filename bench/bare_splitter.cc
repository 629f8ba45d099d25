// The least that --pipe can cost: cuts its input into blocks of whole lines, and starts COMMAND for
// each. The commands print to stdout directly. With a FILE, blocks are ranges that are spliced.
//
//   bare_splitter SLOTS FILE|- COMMAND...
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace {

constexpr size_t kBlockBytes = 1 << 20;
constexpr size_t kLineBytesMax = 4096;

struct Block {
  std::string bytes;  // of a pipe
  off_t offset = 0;   // in a file
  size_t size = 0;    // 0: the input has ended
};

void Require(bool is_ok) {
  if (is_ok) return;
  std::perror("bare_splitter");
  _exit(1);
}

class Input {
 public:
  explicit Input(int fd) : fd_(fd), size_(fd == STDIN_FILENO ? 0 : lseek(fd, 0, SEEK_END)) {}

  void Next(Block& block) {
    const std::lock_guard lock(mutex_);
    fd_ == STDIN_FILENO ? Read(block) : Cut(block);
  }

  void Feed(Block& block, int pipe) const {
    for (size_t done = 0; done < block.size;) {
      const size_t left = block.size - done;
      const ssize_t moved = fd_ == STDIN_FILENO
                                ? write(pipe, &block.bytes[done], left)
                                : splice(fd_, &block.offset, pipe, nullptr, left, 0);
      Require(moved > 0);
      done += static_cast<size_t>(moved);
    }
  }

 private:
  void Read(Block& block) {
    block.bytes.resize(kBlockBytes);
    size_t size = rest_.copy(block.bytes.data(), rest_.size());
    ssize_t got = 1;
    while (size < kBlockBytes && (got = read(fd_, &block.bytes[size], kBlockBytes - size)) > 0) {
      size += static_cast<size_t>(got);
    }
    block.size = got > 0 ? block.bytes.rfind('\n') + 1 : size;
    rest_.assign(block.bytes, block.size, size - block.size);
  }

  void Cut(Block& block) {
    block.offset = at_;
    block.size = std::min(static_cast<size_t>(size_ - at_), kBlockBytes);
    if (block.size == kBlockBytes) {
      std::string tail(kLineBytesMax, '\0');
      block.size -= tail.size();
      Require(pread(fd_, tail.data(), tail.size(), at_ + static_cast<off_t>(block.size)) > 0);
      block.size += tail.rfind('\n') + 1;
    }
    at_ += static_cast<off_t>(block.size);
  }

  const int fd_;
  const off_t size_;
  std::mutex mutex_;
  std::string rest_;
  off_t at_ = 0;
};

void RunSlot(Input& input, char** command) {
  Block block;
  for (input.Next(block); block.size > 0; input.Next(block)) {
    int ends[2];
    Require(pipe2(ends, O_CLOEXEC) == 0);
    fcntl(ends[1], F_SETPIPE_SZ, kBlockBytes);
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[0], STDIN_FILENO);
    pid_t pid = 0;
    Require(posix_spawnp(&pid, command[0], &actions, nullptr, command, environ) == 0);
    posix_spawn_file_actions_destroy(&actions);
    close(ends[0]);
    input.Feed(block, ends[1]);
    close(ends[1]);
    waitpid(pid, nullptr, 0);
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 4) {
    std::fputs("usage: bare_splitter SLOTS FILE|- COMMAND...\n", stderr);
    return 2;
  }
  const int fd =
      std::string_view(argv[2]) == "-" ? STDIN_FILENO : open(argv[2], O_RDONLY | O_CLOEXEC);
  Require(fd >= 0);
  Input input(fd);
  std::vector<std::jthread> slots(std::strtoul(argv[1], nullptr, 10));
  for (std::jthread& slot : slots) slot = std::jthread([&] { RunSlot(input, argv + 3); });
  return 0;
}
