#include "cli/base/completion.h"

#include "lib/flags/checks.h"

namespace fanmill::cli {
void AddCompletionFlag(CommandSpec& app) {
  Option* option = app.Add("--completion", Option::Takes::kOneValue,
                           "print the completion script for this shell. To load it: source "
                           "<(fanmill --completion bash)");
  option->reply = [&app](const CommandSpec& chosen, const std::string& shell) {
    return shell == "bash" ? BashCompletion(app) : ZshCompletion(app);
  };
  OneOf(option, {"bash", "zsh"});
}

}  // namespace fanmill::cli
