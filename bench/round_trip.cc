// How long one task takes through a cluster and its result back, with nothing else on the way: a
// program that uses the client library. Both are on the disk by then.
//
//   round_trip CONTROLLER TASKS     prints the seconds, at the median
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <vector>

#include "lib/client/batch_writer.h"
#include "lib/client/result_reader.h"
#include "lib/core/check.h"
#include "lib/os/clock.h"

int main(int argc, char** argv) {
  if (argc != 3) {
    std::fputs("usage: round_trip CONTROLLER TASKS\n", stderr);
    return 2;
  }
  fanmill::client::Options options;
  options.controller = argv[1];
  if (const char* key = std::getenv("FANMILL_KEY")) options.key_file = key;
  auto to = fanmill::client::Cluster::Connect(options);
  auto from = fanmill::client::Cluster::Connect(options);
  FANMILL_CHECK(to.ok() && from.ok());
  auto writer = fanmill::client::BatchWriter::Open(**to, fanmill::client::NewSpec("noop"));
  FANMILL_CHECK(writer.ok());
  fanmill::client::ResultReader reader(**from, (*writer)->batch());
  std::vector<fanmill::Duration> took;
  for (int i = 0; i < std::atoi(argv[2]); ++i) {
    const fanmill::Instant began = fanmill::Now();
    FANMILL_CHECK((*writer)->Add("").ok() && (*writer)->Flush().ok());
    while (true) {
      const auto result = reader.Next(fanmill::Seconds(1));
      if (result.ok() && result->has_value()) break;
    }
    took.push_back(fanmill::Now() - began);
  }
  FANMILL_CHECK((*writer)->Seal().ok());
  std::nth_element(took.begin(), took.begin() + took.size() / 2, took.end());
  std::printf("%.6f\n", static_cast<double>(took[took.size() / 2].count()) / 1e6);
}
