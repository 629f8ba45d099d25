// A pipeline in TOML is refused, or its tasks have distinct ids, stay in the folder, and all end.
#include <set>

#include "tests/fuzz/pipeline_text.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {
      ("[[stage]]\nname='a'\nrun='echo $A'\nsend='table'\nreturn='p/'\n"
       "[[stage]]\nname='b'\neach='p/*'\nrun='cat {}'\nsend=['{}']\nreturn='d/*/{/}'\nafter='a'\n"),
      ("[[stage]]\nname='a'\nvalues=[[1,2.5],['x',true]]\nrun='''\n: {1}'''\nreturn='o/{1}-{2}'\n"
       "[[stage]]\nname='b'\nrun=\"\\u00e4\"\nsend='o/**'\nexclude='*x'\nscratch=false # c\n"),
      ("[params]\nP='o{}'\nN=2\nF=false\n[defaults]\nshell='bash "
       "-e'\nenv=['P','Q=${N}']\ncsv=true\n"
       "[[stage]]\nname='a'\nvalues=['${N}']\nrun='set -u; ./table $((N)) {}|cat'\nscratch='${F}'\n"
       "return='${P}/{}'\nlog='l/{}'\nreturn-failed='.'\ntemporary=true\nallow-empty=true\n"),
      "stage=[{name='a',arg-file='table',csv=true,header=true,run=': {b}',expect='{a}'}]",
      "[[stage]]\r\nname='a'\narray='1-3'\nrun=': {}'\nenv=['A','B=2']\nwatch='../{}'\ncpus=2\n"};
}

bool Holds(std::string_view input) {
  constexpr size_t kRoom = 50;
  std::optional<pipeline::Definition> read = ReadPipeline("p.toml", input);
  if (!read) return false;
  // The target reads no file outside its folder.
  for (pipeline::Stage& stage : read->stages) {
    if (!stage.options.file.empty()) stage.options.file = "table";
  }
  pipeline::Definition copy = *read;
  for (uint32_t index = 0; index < read->stages.size(); ++index) {
    read->stages[index].ties.watched.clear();
    const pipeline::Words matches =
        copy.stages[index].each.empty() ? pipeline::Words() : pipeline::Words{"p/a b", "p/[*"};
    const auto tasks = pipeline::TasksOfStage(copy, index, matches, kRoom);
    if (!tasks.ok()) return false;
    std::set<std::string> ids;
    for (const pipeline::NewTask& made : *tasks) {
      FANMILL_CHECK(ids.insert(made.task.id).second && ids.size() <= kRoom);
      CheckTask(copy, made);
    }
  }
  return WalkGraph(*read);
}

}  // namespace fanmill::fuzz
