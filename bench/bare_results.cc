// The least that large results can cost on a durable cluster, for functions.py. Each result crosses
// two connections with CURVE, is written and synced between them, and has a checksum at both ends.
// No code makes the results or keeps them, and nothing is repeated or read from the disk.
//
//   bare_results FOLDER COUNT BYTES    prints the seconds
#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <vector>
#include <zmq.hpp>

#include "lib/journal/crc32c.h"

namespace {

constexpr size_t kPieceBytes = 256 << 10;
constexpr int kQueuedPiecesMax = 64;
constexpr int kHeapKeepsBytes = 256 << 20;

void Require(bool holds, const char* what) {
  if (holds) return;
  std::fprintf(stderr, "bare_results: %s has failed\n", what);
  std::_Exit(1);
}

struct Hop {
  Hop(zmq::context_t& from, zmq::context_t& to)
      : push(from, zmq::socket_type::push), pull(to, zmq::socket_type::pull) {
    std::array<char, 41> open{};
    std::array<char, 41> secret{};
    Require(zmq_curve_keypair(open.data(), secret.data()) == 0, "making a key");
    pull.set(zmq::sockopt::curve_server, true);
    pull.set(zmq::sockopt::curve_secretkey, secret.data());
    pull.set(zmq::sockopt::rcvhwm, kQueuedPiecesMax);
    pull.bind("tcp://127.0.0.1:*");
    push.set(zmq::sockopt::curve_serverkey, open.data());
    push.set(zmq::sockopt::curve_publickey, open.data());
    push.set(zmq::sockopt::curve_secretkey, secret.data());
    push.set(zmq::sockopt::sndhwm, kQueuedPiecesMax);
    push.connect(pull.get(zmq::sockopt::last_endpoint));
    Send({});  // The handshake precedes the clock.
    Receive();
  }
  void Send(zmq::message_t piece) { push.send(piece, zmq::send_flags::none); }
  zmq::message_t Receive() {
    zmq::message_t piece;
    Require(pull.recv(piece).has_value(), "receiving");
    return piece;
  }

  zmq::socket_t push;
  zmq::socket_t pull;
};

void SendResult(std::string_view result, Hop& hop) {
  for (size_t at = 0; at < result.size(); at += kPieceBytes) {
    const std::string_view bytes = result.substr(at, kPieceBytes);
    const uint32_t sum = fanmill::Crc32c(bytes);
    zmq::message_t piece(sizeof sum + bytes.size());
    std::memcpy(piece.data(), &sum, sizeof sum);
    std::ranges::copy(bytes, piece.data<char>() + sizeof sum);
    hop.Send(std::move(piece));
  }
}

void StoreResult(size_t count, Hop& from, int file, Hop& to) {
  std::vector<zmq::message_t> pieces(count);
  for (zmq::message_t& piece : pieces) {
    piece = from.Receive();
    Require(write(file, piece.data(), piece.size()) == std::ssize(piece), "writing");
  }
  Require(fdatasync(file) == 0, "syncing");
  for (zmq::message_t& piece : pieces) to.Send(std::move(piece));
  // New pages of the cache are slow on a virtual machine, so the next result gets these.
  Require(posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED) == 0, "freeing the cache");
}

void CheckPiece(const zmq::message_t& piece) {
  const uint32_t sum = fanmill::Crc32c(piece.to_string_view().substr(sizeof sum));
  Require(std::memcmp(piece.data(), &sum, sizeof sum) == 0, "a checksum");
}

}  // namespace

// NOLINTNEXTLINE(bugprone-exception-escape): an error of ZeroMQ ends the measurement
int main(int argc, char** argv) {
  if (argc != 4) return std::fputs("usage: bare_results FOLDER COUNT BYTES\n", stderr), 2;
  mallopt(M_MMAP_THRESHOLD, 2 * kPieceBytes);
  mallopt(M_TRIM_THRESHOLD, kHeapKeepsBytes);
  const int file = open(argv[1], O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
  Require(file >= 0, "creating a file in FOLDER");
  const size_t count = std::strtoull(argv[2], nullptr, 10);
  std::string result(std::strtoull(argv[3], nullptr, 10), '\0');
  std::ranges::generate(result, std::minstd_rand(std::random_device()()));
  const size_t pieces = (result.size() + kPieceBytes - 1) / kPieceBytes;

  zmq::context_t worker, sink, client;
  Hop up(worker, sink);
  Hop down(sink, client);
  const auto began = std::chrono::steady_clock::now();
  const std::jthread sender([&] {
    for (size_t i = 0; i < count; ++i) SendResult(result, up);
  });
  const std::jthread store([&] {
    for (size_t i = 0; i < count; ++i) StoreResult(pieces, up, file, down);
  });
  for (size_t i = 0; i < count * pieces; ++i) CheckPiece(down.Receive());
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
  std::printf("%f\n", took.count());
}
