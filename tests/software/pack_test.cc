#include "lib/software/pack.h"

#include <gmock/gmock.h>

#include <thread>

#include "lib/software/archive.h"
#include "lib/software/environment.h"
#include "tests/os/temp_dir.h"
#include "worker/files/cached_trees.h"

namespace fanmill {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

off_t BytesOnDisk(const std::string& path) {
  struct stat facts = {};
  EXPECT_EQ(stat(path.c_str(), &facts), 0);
  return facts.st_blocks * S_BLKSIZE;
}

class Packing : public ::testing::Test {
 protected:
  Packing() {
    setenv("FANMILL_CACHE", (dir / "cache").c_str(), 1);
    Write("env/conda-meta/history", "");
    software.set_folder(dir / "env");
  }

  void Write(const std::string& path, const std::string& text) {
    fs::create_directories(fs::path(dir / path).parent_path());
    WriteFile(dir / path, text);
    fs::last_write_time(dir / path,
                        fs::file_time_type::clock::now() - std::chrono::hours(++writes));
  }
  absl::Status Pack() {
    Parcel parcel;
    return PackSoftware(software, parcel, watch);
  }
  std::string Identity() {
    EXPECT_EQ(Pack(), absl::OkStatus());
    return software.files().SerializeAsString();
  }
  absl::Status Travel(const TarMembers& members) {
    const FileDescriptor file(creat((dir / "archive").c_str(), S_IRWXU));
    EXPECT_EQ(WriteArchive(members, file.get(), watch.on_news), absl::OkStatus());
    fs::remove_all(dir / "tree");
    return Unpack({dir / "archive"}, dir / "tree", {}, watch.on_news);
  }

  TempDir dir;
  pb::Software software;
  PackWatch watch;
  int writes = 0;
};

TEST_F(Packing, OnlyTheContentDecidesTheIdentity) {  // R209
  Write("env/lib/a.py", "1");
  const std::string first = Identity();
  for (const char* path :
       {"lib/a.py", "lib/__pycache__/a.pyc", "pkgs/a", "envs/b/c", "var/cache/fonts/a"})
    Write(std::string("env/") + path, "1");
  EXPECT_EQ(Identity(), first);
  Write("env/lib/a.py", "2");
  EXPECT_NE(Identity(), first);
}

TEST_F(Packing, ReadsOnlyTheEditedPackageAgain) {
  Write("env/lib/python3/site-packages/a.pth",
        "# comment\r\n" + dir / "project" + "\r\n../../../../other/src\n");
  Write("project/package/__init__.py", "1");
  Write("other/src/module.py", "other");
  const std::string first = Identity();
  uint64_t read = 1;
  watch.on_start = [&read](uint64_t bytes) { read = bytes; };
  Write("project/results/1.csv", "is not importable");
  EXPECT_EQ(Identity(), first);
  EXPECT_EQ(read, 0);
  Write("project/package/__init__.py", "22");
  EXPECT_NE(Identity(), first);
  EXPECT_EQ(read, 2);
}

TEST_F(Packing, TakesANamespacePackageWithItsData) {
  Write("env/lib/python3/site-packages/_lab_data.pth", dir / "project");
  for (const std::string path :
       {"lab/part/core.py", "lab/table.json", "a/b/c/d/e/deep.py", "data/1.csv"}) {
    const std::string before = Identity();
    Write("project/" + path, "1");
    EXPECT_EQ(Identity() == before, path == "data/1.csv") << path;
  }
}

TEST_F(Packing, TakesEachFolderWithModulesIfNoneHasTheNameOfTheProject) {
  Write("env/lib/python3/site-packages/other.pth", dir / "project");
  Write("project/lab/core.py", "1");
  const std::string before = Identity();
  Write("project/lab/table.json", "1");
  EXPECT_NE(Identity(), before);
}

TEST_F(Packing, FindsAnotherPathOfTheFolderInAScriptOfPip) {
  fs::create_symlink("env", dir / "a link");
  Write("env/bin/pip", "#!/bin/sh\n'''exec' \"" + dir / "a link/bin/python\" \"$0\" \"$@\"\n");
  ASSERT_EQ(Pack(), absl::OkStatus());
  EXPECT_THAT(software.aliases(), testing::Contains(dir / "a link"));
}

TEST_F(Packing, RefusesFilesThatChangeMeanwhile) {
  Write("env/old", "1");
  for (const std::string path : {"env/old", "env/new"}) {
    watch.on_start = [&](uint64_t) { Write(path, "2"); };
    EXPECT_THAT(Pack().ToString(), testing::AllOf(HasSubstr("INVALID_ARGUMENT"), HasSubstr(path),
                                                  HasSubstr("has changed")));
  }
}

TEST_F(Packing, NamesTheFaultOfAnEnvironment) {
  EXPECT_THAT(WhyNoEnvironment(dir / "missing"), HasSubstr("no such file"));
  EXPECT_THAT(WhyNoEnvironment(dir / ""), HasSubstr("neither"));
  Write("venv/pyvenv.cfg", "include-system-site-packages = True\r\n");
  EXPECT_THAT(WhyNoEnvironment(dir / "venv"), HasSubstr("--system-site-packages"));
  Write("venv/pyvenv.cfg", "");
  EXPECT_THAT(WhyNoEnvironment(dir / "venv"), HasSubstr("lost its interpreter"));
  Write(".pixi/envs/default/conda-meta/history", "");
  EXPECT_THAT(WhyNoEnvironment(dir / ""), HasSubstr("its .pixi/envs/default"));
}

TEST_F(Packing, KeepsLinksAndCopiesTheirOutsideTargets) {
  const std::string odd = "lib/\xff\n" + std::string(200, 'n');
  Write("env/" + odd, "inside");
  Write("out/file", "outside");
  const std::map<std::string, std::string> kept = {{"near", odd},
                                                   {"chain", "near"},
                                                   {"dangling", "/no/file"},
                                                   {"circle", "circle"},
                                                   {"above", ".."}};
  for (const auto& [name, target] : kept) fs::create_symlink(target, dir / "env/" + name);
  fs::create_symlink(dir / "env/lib", dir / "env/absolute");
  fs::create_symlink("../out/file", dir / "env/file");
  fs::create_symlink("../out", dir / "env/folder");
  fs::create_symlink(dir / "out", dir / "out/self");
  TarList list(watch.on_news, [](const TarMember&) { return false; });
  list.Add(dir / "env", "");
  ASSERT_EQ(Travel(list.Take().value()), absl::OkStatus());
  fs::remove_all(dir / "out");
  for (const auto& [name, target] : kept) EXPECT_EQ(fs::read_symlink(dir / "tree/" + name), target);
  EXPECT_EQ(fs::read_symlink(dir / "tree/absolute"), "lib");
  EXPECT_EQ(ReadFile(dir / "tree/chain"), "inside");
  EXPECT_EQ(ReadFile(dir / "tree/file"), "outside");
  EXPECT_EQ(ReadFile(dir / "tree/folder/self/file"), "outside");
  EXPECT_EQ(Stamp::Of(dir / "tree/file").mode & S_IWUSR, S_IWUSR);
}

TEST_F(Packing, WritesNothingOutsideTheTree) {
  Stamp link, file;
  link.mode = S_IFLNK;
  file.mode = S_IFREG;
  for (const std::string& name :
       std::vector<std::string>{"../escaped", dir / "escaped", "up/escaped", "direct"}) {
    for (const Stamp& kind : {link, file}) {
      EXPECT_FALSE(Travel({{"up", "", link, ".."},
                           {"direct", "", link, "../escaped"},
                           {name, "", kind, S_ISLNK(kind.mode) ? "env" : ""}})
                       .ok())
          << name;
      EXPECT_FALSE(fs::exists(dir / "escaped")) << name;
    }
  }
}

TEST_F(Packing, KeepsTheHolesOfAnArchiveAndRelocatesBetweenThem) {  // R209
  constexpr off_t kHole = 16 << 20;
  const std::string old = "/old/env/x", moved = "/a/longer/place/x";
  const FileDescriptor source(creat((dir / "holes").c_str(), S_IRWXU));
  std::string expected(3 * kHole, '\0');
  // The first path grows into the hole behind it.
  for (const size_t at : {kHole - old.size(), size_t{2 * kHole}}) {
    ASSERT_TRUE(WriteAllAt(source.get(), old, at));
    expected.replace(at, moved.size(), moved);
  }
  ASSERT_EQ(ftruncate(source.get(), 3 * kHole), 0);
  for (const std::string format : {"gnu", "pax"}) {
    const std::string tar = "cd '" + dir / "" + "' && tar -cSf archive -H " + format + " holes";
    ASSERT_EQ(std::system(tar.c_str()), 0);
    ASSERT_EQ(
        Unpack({dir / "archive"}, dir / format, {{"/old/env"}, "/a/longer/place"}, watch.on_news),
        absl::OkStatus());
    const std::string copy = dir / format + "/holes";
    EXPECT_TRUE(ReadStart(copy, SIZE_MAX) == expected) << format;
    EXPECT_LT(BytesOnDisk(copy), BytesOnDisk(dir / "holes") + kHole / 2) << format;
  }
}

class Sending : public Packing {
 protected:
  // Returns the variables of the batch, and the end of each notice.
  std::string Send(const std::vector<std::string>& names, const std::string& from = "project/") {
    NamedFiles sent;
    for (const std::string& name : names) sent[name] = dir / (from + name);
    *spec.mutable_software() = software;
    std::string text;
    watch.on_notice = [&text](const std::string& notice) {
      text += notice.substr(notice.rfind('/'));
    };
    Parcel parcel;
    EXPECT_EQ(PackForBatch(spec, sent, {}, parcel, watch), absl::OkStatus());
    for (const std::string& entry : spec.env()) text += entry.substr(entry.find('='));
    return text;
  }

  pb::Spec spec;
};

TEST_F(Sending, SelectsOnlyACopyOfTheSameFiles) {
  Write("env/lib/python3/site-packages/lab.pth", dir / "project/src");
  for (const std::string name : {"src/lab/a.py", "src/lab/table", "src/lab/.hidden",
                                 "src/lab.egg-info/PKG-INFO", "old/lab/a.py", "old/lab/table"})
    Write("project/" + name, "open('table')");
  EXPECT_EQ(Send({"src/lab/a.py", "src/lab/table"}), "=src");
  EXPECT_EQ(Send({"project/src/lab/a.py", "project/src/lab/table"}, ""), "=project/src");
  EXPECT_EQ(Send({"lab/a.py", "lab/table"}, "project/src/"), "/src'=");
  EXPECT_EQ(Send({"src/lab/a.py"}), "/table'");
  EXPECT_EQ(Send({"old/lab/a.py", "old/lab/table"}), "/lab'");
  EXPECT_EQ(Send({}), "/lab'");
}

TEST_F(Sending, AcceptsACopyThatLacksOnlyDataWithoutANameInItsCode) {
  Write("env/lib/python3/site-packages/lab.pth", dir / "project/src");
  Write("project/src/lab/keys/secret.env", "1");
  fs::create_directory(dir / "project/out");
  Write("project/src/lab/a.py", "files('lab') / sys.argv[1]");
  EXPECT_EQ(Send({"src/lab/a.py"}), "/secret.env'");
  Write("project/src/lab/a.py", "self.env = os.environ.keys(), f'{__file__}/../out'  # secret");
  EXPECT_EQ(Send({"src/lab/a.py"}), "/secret.env'=src");
  for (const std::string code : {"'secret.env'", "f\"{name}.env\"", "'keys/*'", "'secret' + end",
                                 "files('lab.keys')", "HERE / 'keys'"}) {
    Write("project/fit.py", code);
    EXPECT_EQ(Send({"src/lab/a.py", "fit.py"}), "/secret.env'") << code;
  }
}

TEST_F(Sending, NeedsOnlyTheOwnPackageOfATopFolder) {
  Write("env/lib/python3/site-packages/other.pth", dir / "project");
  for (const std::string name : {"lab/__init__.py", "fit.py", "tests/__init__.py", "tests/a.py"})
    Write("project/" + name, "1");
  EXPECT_EQ(Send({"lab/__init__.py", "tests/a.py"}), "=");
  EXPECT_EQ(Send({"fit.py"}), "/lab'=");
  EXPECT_EQ(Send({"lab/__init__.py", "tests/__init__.py"}), "/a.py'");
}

TEST_F(Sending, NamesTheActivationOfPixiUntilTheBatchSetsAVariableOfIt) {
  Write(".pixi/envs/default/conda-meta/history", "");
  software.set_folder(dir / ".pixi/envs/default");
  Write("pixi.toml", "[dependencies]\n");
  EXPECT_EQ(Send({}), "");
  Write("pixi.toml", "[target.unix.activation.env]\nSIZE = \"3\"\n");
  EXPECT_THAT(Send({}), HasSubstr("--env"));
  spec.add_env("SIZE=3");
  EXPECT_EQ(Send({}), "=3");
}

TEST_F(Packing, EndsOnOddCodeInAPathFile) {
  const std::string call = "import site; site.addsitedir(", site = dir / "site-packages";
  Write("site-packages/circle.pth", call + "'" + site + "')");
  int parts = 0;
  watch.on_editable = [&parts](const Editable&) { ++parts; };
  for (const std::string& rest :
       std::vector<std::string>{"", "'", "'\\", "'\\x", "'/' + name)", "'" + site + "')"}) {
    Write("env/lib/python3/site-packages/a.pth", call + rest);
    EXPECT_EQ(Pack(), absl::OkStatus());
  }
  EXPECT_EQ(parts, 1);
}

class Trees : public Packing {
 protected:
  std::string Use(WorkFolder& pins) {
    EXPECT_TRUE(pins.Make().ok());
    return UseTree(
               "key", pins, watch.on_news,
               [this](const std::string& path) {
                 EXPECT_TRUE(fs::create_directory(path));
                 WriteFile(path + "/file", "whole");
                 ++fills;
                 return absl::OkStatus();
               },
               changed)
        .value();
  }

  WorkRoot root{dir / "cache"};
  WorkFolder first{root}, second{root};
  std::string changed;
  std::atomic<int> fills = 0;
};

TEST_F(Trees, AreFilledOnceForAllUsers) {
  std::thread other([this] { Use(second); });
  const std::string tree = Use(first);
  other.join();
  fs::create_directory(tree + "/__pycache__");
  fs::create_directories(tree + "/var/cache/fonts");
  EXPECT_EQ(Use(first), tree);
  EXPECT_EQ(fills, 1);
}

TEST_F(Trees, StayWhileTheyArePinnedEvenIfTheyAreDamaged) {
  const std::string tree = Use(first);
  WriteFile(tree + "/file", "cut");
  EXPECT_EQ(ReadFile(Use(second) + "/file"), "whole");
  EXPECT_EQ(changed, "file");
  EXPECT_FALSE(EvictTree(tree + kSealSuffix));
  EXPECT_EQ(ReadFile(tree + "/file"), "cut");
  first.Remove();
  EXPECT_TRUE(EvictTree(tree + kSealSuffix));
  EXPECT_FALSE(fs::exists(tree));
}

}  // namespace
}  // namespace fanmill
