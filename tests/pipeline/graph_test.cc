// The graph and the record of a pipeline, without a process.
#include <fnmatch.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/random.h"
#include "pipeline/graph/name_index.h"
#include "pipeline/graph/project.h"
#include "tests/os/temp_dir.h"

namespace fanmill::pipeline {
namespace {

using State = Vertex::State;
using Nodes = std::vector<NodeId>;

std::string DrawPath(Random& random, const Words& pieces) {
  std::string path;
  for (uint64_t parts = 1 + random.Uniform(3); parts > 0; --parts) {
    for (uint64_t n = 1 + random.Uniform(2); n > 0; --n)
      path += pieces[random.Uniform(pieces.size())];
    if (parts > 1) path += '/';
  }
  return path;
}

TEST(MayOverlap, IsTrueIfAPathMatchesBothPatterns) {
  Random random(1);
  size_t pairs = 0;
  for (int round = 0; round < 100; ++round) {
    const std::string path = DrawPath(random, {"a", "b", "ab", "*", "]", "[", "\\"});
    Words matching;
    for (int i = 0; i < 200; ++i) {
      const std::string glob = DrawPath(
          random, {"a", "b", "*", "**", "?", "[ab]", "[!a]", "\\*", "\\a", "]", "[", "\\\\"});
      if (PathPattern::Parse(glob)->Matches(path) == PathPattern::Match::kNo) continue;
      matching.push_back(glob);
      pairs += matching.size();
      for (const std::string& other : matching)
        ASSERT_TRUE(MayOverlap(PartsOfPath(glob), PartsOfPath(other))) << glob << " " << other;
    }
  }
  EXPECT_GT(pairs, 1000U);
}

TEST(MayOverlap, SeparatesFoldersStartsAndEndings) {
  for (const char* other : {"b/*", "a/y*", "a/*.h", "a/x.h"})
    EXPECT_FALSE(MayOverlap({"a", "x*.c"}, PartsOfPath(other))) << other;
}

TEST(NameIndex, OmitsNoMatch) {
  Random random(1);
  const auto draw = [&](const Words& pieces) {
    std::string word = DrawPath(random, pieces);
    std::erase(word, '/');
    return word;
  };
  Words names(200);
  for (std::string& name : names) name = draw({"a", "b", "ä", "*", "]", "[", "\\"});
  const NameIndex index({names.begin(), names.end()});
  size_t matches = 0;
  for (int round = 0; round < 3000; ++round) {
    const std::string glob = draw({"a", "ä", "*", "*", "?", "[ab]", "[[:alpha:]]", "\\", "]", "["});
    const std::set<std::string_view> candidates = index.Candidates(glob);
    for (const std::string& name : names) {
      if (fnmatch(glob.c_str(), name.c_str(), 0) != 0) continue;
      ++matches;
      ASSERT_TRUE(candidates.contains(name)) << glob << " " << name;
    }
  }
  EXPECT_GT(matches, 1000U);
}

TEST(NameIndex, UsesTheRarestPiece) {
  const NameIndex index({"x_a_1.txt", "x_b_1.txt", "x_ba_2.txt", "x_a_2.txt.gz"});
  for (const char* glob : {"x*_b_*.txt", "x_b_*", "*[_]b_1.txt"})
    EXPECT_EQ(index.Candidates(glob), std::set<std::string_view>{"x_b_1.txt"}) << glob;
}

Dag Chain(NodeId size) {
  Dag dag;
  dag.Add({.type = Vertex::Type::kTask});
  for (NodeId id = 1; id < size; ++id) dag.Connect(id - 1, dag.Add({.type = Vertex::Type::kTask}));
  return dag;
}

TEST(Dag, ReleasesANodeAfterItsLastParent) {
  Dag dag = Chain(3);
  dag.Connect(0, 2);
  dag.End(0, State::kReused);
  EXPECT_EQ(dag.TakeReleased(), Nodes{1});
  dag.End(1, State::kDone);
  EXPECT_EQ(dag.TakeReleased(), Nodes{2});
}

TEST(Dag, SkipsALongChainAndALateChildBehindAFailure) {
  Dag dag = Chain(100'000);
  dag.End(0, State::kFailed);
  dag.Connect(7, dag.Add({.type = Vertex::Type::kTask}));
  EXPECT_EQ(dag.TakeSkipped().size(), 100'000U);
  EXPECT_EQ(dag.TakeReleased(), Nodes{});
}

TEST(Dag, FindsOnlyTheNodesOfACycle) {
  Dag dag = Chain(5);
  EXPECT_EQ(dag.FindCycle(), Nodes{});
  dag.Connect(3, 1);
  EXPECT_EQ(dag.FindCycle(), (Nodes{1, 3, 2}));
}

// Returns the rows that the file had before.
Words AppendRow(const std::string& path, const std::string& row) {
  Words found;
  RowLog log(path);
  EXPECT_TRUE(log.Read([&](std::string_view each) { found.emplace_back(each); }).ok());
  log.Add(row);
  EXPECT_TRUE(log.Open(DEFFILEMODE).ok());
  return found;
}

TEST(RowLog, KeepsTheRowsBeforeAnyDamageAndContinuesThere) {
  const TempDir folder;
  const std::string path = folder / "log";
  AppendRow(path, "one");
  const size_t first_end = ReadFile(path).size();
  AppendRow(path, "two");
  const std::string whole = ReadFile(path);
  for (size_t at = 0; at < whole.size(); ++at) {
    for (const std::string& rest : {std::string(), "~" + whole.substr(at + 1)}) {
      WriteFile(path, whole.substr(0, at) + rest);
      AppendRow(path, "new");
      EXPECT_EQ(AppendRow(path, "x"), (at < first_end ? Words{"new"} : Words{"one", "new"})) << at;
    }
  }
}

TEST(RowLog, ReadsAnAddedRowBeforeAndAfterItsFlushUnlessItIsDamaged) {
  const TempDir folder;
  RowLog log(folder / "log");
  EXPECT_FALSE(log.Add("early").has_value());
  ASSERT_TRUE(log.Open(DEFFILEMODE).ok());
  const RowLog::Place one = log.Add("one").value_or(RowLog::Place());
  const RowLog::Place two = log.Add("two").value_or(RowLog::Place());
  const auto both = [&] { return Words{log.RowAt(one), log.RowAt(two)}; };
  EXPECT_EQ(both(), (Words{"one", "two"}));
  ASSERT_TRUE(log.Flush().ok());
  EXPECT_EQ(both(), (Words{"one", "two"}));
  const std::string whole = ReadFile(log.path());
  for (size_t at = two.offset; at < whole.size(); ++at) {
    for (const std::string& rest : {std::string(), "~" + whole.substr(at + 1)}) {
      WriteFile(log.path(), whole.substr(0, at) + rest);
      EXPECT_EQ(both(), (Words{"one", ""})) << at;
    }
  }
}

// Acts as the driver. A task writes its inputs to the file that has its id as the name. Returns the
// ids and the reasons of the tasks that have run.
Words RunProject(const TempDir& folder, uint64_t run, PackFormat format = PackFormat::kCurrent,
                 bool is_on_cluster = true) {
  rows::Order order;
  order.set_run(run);
  order.set_file(folder / "p.toml");
  const std::unique_ptr<Project> project = Project::Load(order, order.file(), "p.toml").value();
  for (Settings& settings : project->pipeline.settings) {
    if (!settings.spec.has_software()) continue;
    Parcel unused;
    EXPECT_TRUE(PackSoftware(*settings.spec.mutable_software(), unused, {}, format).ok());
  }
  Graph& graph = project->graph;
  Words ran;
  while (const std::optional<NodeId> task = graph.TakeReady()) {
    const Decision decision = project->reuse.Decide(*task);
    if (decision.action == Decision::Action::kReuse) continue;
    const std::string& id = graph.task(*task).id;
    ran.push_back(absl::StrCat(id, " ", std::string(decision.reason.word)));
    std::string text;
    for (const NodeId parent : graph.dag()[*task].parents) {
      if (graph.dag()[parent].type != Vertex::Type::kFiles) continue;
      for (const std::string& path : graph.inputs()[parent].paths())
        text += ReadFile(folder / path);
    }
    WriteFile(folder / id, text);
    FileSet products = {{id, ReadVersion(folder / id).value()}};
    products[0].version.stamp.is_young &= is_on_cluster;  // A young file has no facts in its row.
    EXPECT_TRUE(graph.Admit(*task, products, rows::File::PRODUCT).ok());
    project->versions.Set(id, products[0].version, !is_on_cluster);
    project->reuse.Succeed(*task, products, {});
  }
  EXPECT_EQ(project->versions.FindChanged(), Words{});
  EXPECT_TRUE(project->record.log().Open(DEFFILEMODE).ok() && project->record.Tidy().ok());
  return ran;
}

TEST(Project, RepeatsATaskOfTheFirstFormatOnlyIfAClusterHasIgnoredItsSentPackage) {
  for (const bool is_on_cluster : {false, true}) {
    const TempDir folder;
    setenv("FANMILL_CACHE", (folder / "cache").c_str(), 1);
    for (const char* name :
         {".fanmill", "src", "env/conda-meta", "env/var/cache", "env/lib/site-packages"})
      std::filesystem::create_directories(folder / name);
    WriteFile(folder / "env/lib/site-packages/lab.pth", folder / "src");
    WriteFile(folder / "src/lab.py", "1");
    WriteFile(folder / "p.toml", R"(stage = [
        {name = "a", run = "true", return = "a", software = "env", send = "src"},
        {name = "b", run = "true", return = "b", software = "env"}])");
    EXPECT_EQ(RunProject(folder, 1, PackFormat::kFirst, is_on_cluster).size(), 2);
    EXPECT_EQ(RunProject(folder, 2), is_on_cluster ? Words{"a software"} : Words{});
    WriteFile(folder / "env/var/cache/fonts", "1");
    EXPECT_EQ(RunProject(folder, 3), Words{});
  }
}

TEST(Reuse, AwaitsTheHashOfALargeFileAndThenRunsOrFails) {
  using enum Decision::Action;
  for (const bool is_readable : {true, false}) {
    const TempDir folder;
    WriteFile(folder / "p.toml", R"(stage = [{name = "a", run = ":", send = "in*"}])");
    WriteFile(folder / "in", std::string(kLargeFileBytes, 'x'));
    rows::Order order;
    order.set_file(folder / "p.toml");
    const auto project = Project::Load(order, order.file(), "p.toml").value();
    Words requested;
    project->versions.ReadLargeFilesWith(
        [&](const std::string& path) { requested.push_back(path); });
    const NodeId task = project->graph.TakeReady().value_or(kNoNode);
    EXPECT_EQ(project->reuse.Decide(task).action, kAwaitHash);
    EXPECT_EQ(project->reuse.Decide(task).path, "in");
    EXPECT_EQ(requested, Words{"in"});
    project->versions.OnRead("in", ReadVersion(folder / (is_readable ? "in" : "missing")));
    EXPECT_EQ(project->reuse.Decide(task).action, is_readable ? kRun : kFail);
  }
}

TEST(Project, RepeatsOnlyWhatHasChanged) {
  const TempDir folder;
  std::filesystem::create_directory(folder / ".fanmill");
  WriteFile(folder / "p.toml", R"(stage = [
    {name = "map", each = "in*", run = ": {}", send = "{}", return = "map:{}"},
    {name = "all", run = ":", send = "map:*", return = "all"}])");
  WriteFile(folder / "in1", "a");
  WriteFile(folder / "in2", "b");
  EXPECT_EQ(RunProject(folder, 1), (Words{"map:in1 new", "map:in2 new", "all new"}));
  EXPECT_EQ(RunProject(folder, 2), Words{});
  WriteFile(folder / "in2", "c");
  EXPECT_EQ(RunProject(folder, 3), (Words{"map:in2 input", "all input"}));
  WriteFile(folder / "map:in1", "x");
  EXPECT_EQ(RunProject(folder, 4), Words{"map:in1 output"});
  std::filesystem::remove(folder / "in1");
  EXPECT_EQ(RunProject(folder, 5), Words{"all input"});
  EXPECT_EQ(ReadFile(folder / "all"), "c");
}

}  // namespace
}  // namespace fanmill::pipeline
