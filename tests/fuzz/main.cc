// The main function of every fuzz target. `--mutate SEED RUNS` tries seeded mutations of the
// samples. Other arguments go to clang's fuzzing engine, in a build that has it.
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "lib/core/random.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

void Mutate(Random& random, std::string& bytes) {
  const size_t at = bytes.empty() ? 0 : random.Uniform(bytes.size());
  const char byte = static_cast<char>(random.Next());
  switch (random.Uniform(5)) {
    case 0:
      if (!bytes.empty()) bytes[at] = byte;
      break;
    case 1:
      if (!bytes.empty()) bytes[at] = static_cast<char>(bytes[at] ^ (1 << random.Uniform(8)));
      break;
    case 2:
      bytes.insert(at, 1, byte);
      break;
    case 3:
      bytes.erase(at, 1 + random.Uniform(4));
      break;
    default:
      bytes.insert(at, bytes.substr(random.Uniform(bytes.size() + 1), random.Uniform(16)));
  }
}

int Run(uint64_t seed, uint64_t runs) {
  const std::vector<std::string> samples = Samples();
  for (const std::string& sample : samples) {
    if (Holds(sample)) continue;
    std::printf("a sample is rejected: %s\n", sample.c_str());
    return 1;
  }
  Random random(seed);
  uint64_t accepted = 0;
  for (uint64_t i = 0; i < runs; ++i) {
    std::string input = samples[random.Uniform(samples.size())];
    for (uint64_t n = 1 + random.Uniform(4); n > 0; --n) Mutate(random, input);
    accepted += Holds(input) ? 1 : 0;
  }
  std::printf("%llu mutations from seed %llu, %llu accepted\n",
              static_cast<unsigned long long>(runs), static_cast<unsigned long long>(seed),
              static_cast<unsigned long long>(accepted));
  // Mutations that are all accepted, or all rejected, test little.
  return accepted > 0 && accepted < runs ? 0 : 1;
}

// Runs the mutations and exits, if the arguments ask for them.
void MutateIfAsked(int argc, char** argv) {
  if (argc != 4 || std::string_view(argv[1]) != "--mutate") return;
  std::exit(Run(std::strtoull(argv[2], nullptr, 10), std::strtoull(argv[3], nullptr, 10)));
}

}  // namespace
}  // namespace fanmill::fuzz

#ifdef FANMILL_FUZZER

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fanmill::fuzz::Holds({reinterpret_cast<const char*>(data), size});
  return 0;
}

// Adds the samples to the corpus, which is the last argument if it is a folder.
extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  fanmill::fuzz::MutateIfAsked(*argc, *argv);
  const std::filesystem::path corpus = (*argv)[*argc - 1];
  if (!std::filesystem::is_directory(corpus)) return 0;
  int number = 0;
  for (const std::string& sample : fanmill::fuzz::Samples()) {
    std::ofstream(corpus / ("sample-" + std::to_string(++number))) << sample;
  }
  return 0;
}

#else

int main(int argc, char** argv) {
  fanmill::fuzz::MutateIfAsked(argc, argv);
  std::fprintf(stderr, "Usage: %s --mutate SEED RUNS\n", argv[0]);
  return 2;
}

#endif  // FANMILL_FUZZER
