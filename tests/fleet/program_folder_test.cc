// The worker as a folder that brings its own libraries.
#include "fleet/hosts/program_folder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "lib/command/shell_quote.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fleet {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr char kWorkerPath[] = FANMILL_BIN_DIR "/fanmill-worker";
constexpr char kSmallProgram[] = "/bin/true";  // packed faster than a worker

TEST(ProgramFolder, HasTheSameNameForTheSameFiles) {
  const absl::StatusOr<ProgramFolder> one = PackWorker(kSmallProgram);
  const absl::StatusOr<ProgramFolder> other = PackWorker(kSmallProgram);
  ASSERT_TRUE(one.ok()) << one.status();
  ASSERT_TRUE(other.ok()) << other.status();
  EXPECT_THAT(one->name, StartsWith("fanmill-worker-"));
  EXPECT_EQ(one->name, other->name);
  EXPECT_EQ(ReadFile(one->archive), ReadFile(other->archive));
  // A program with other bytes gets another name.
  const TempDir dir;
  std::filesystem::copy_file(kSmallProgram, dir / "worker");
  std::ofstream(dir / "worker", std::ios::app) << "x";
  const absl::StatusOr<ProgramFolder> changed = PackWorker(dir / "worker");
  ASSERT_TRUE(changed.ok()) << changed.status();
  EXPECT_NE(changed->name, one->name);
}

TEST(ProgramFolder, StartsTheWorkerFromAnyPath) {
  const TempDir dir;
  const absl::StatusOr<ProgramFolder> packed = PackWorker(kWorkerPath);
  ASSERT_TRUE(packed.ok()) << packed.status();
  const std::string folder = dir / "it's a:b $HOME";
  std::filesystem::create_directory(folder);
  const std::string script =
      absl::StrCat("cd ", ShellQuote(folder), " && tar x <", packed->archive,
                   " && exec >../out 2>&1 && ./start --version && sh start --version && cd / && ",
                   ShellQuote(folder + "/start"), " --slots 'a b'");
  EXPECT_NE(std::system(script.c_str()), 0);
  const std::string said = ReadFile(dir / "out");
  const std::string version = said.substr(0, said.find('\n') + 1);
  EXPECT_THAT(version, StartsWith("fanmill-worker "));
  EXPECT_THAT(said, StartsWith(absl::StrCat(version, version, "fanmill-worker: --slots: 'a b'")));
}

TEST(ProgramFolder, NeedsAProgramWhoseLibrariesAreKnown) {
  EXPECT_THAT(std::string(PackWorker("/no/such worker").status().message()),
              HasSubstr("cannot pack /no/such worker for other hosts: "));
}

}  // namespace
}  // namespace fanmill::fleet
