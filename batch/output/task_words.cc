#include "batch/output/task_words.h"

#include <memory>
#include <optional>

#include "lib/command/shell_quote.h"
#include "lib/command/template.h"
#include "lib/command/values.h"
#include "lib/core/task_numbers.h"

namespace fanmill::cli {
namespace {

std::vector<std::string> Unpacked(std::string_view payload) {
  const std::optional<std::vector<std::string_view>> values = UnpackValues(payload);
  if (!values.has_value()) return {std::string(payload)};
  return {values->begin(), values->end()};
}

// The rest of the payload is not text. R146
std::string LabelOf(std::string_view payload) {
  return std::string(payload.substr(0, payload.find('\n')));
}

}  // namespace

TaskWords WordsOf(const Recipe& recipe, TaskValues* payloads) {
  TaskWords words;
  words.payloads = payloads;
  words.names = recipe.names;
  if (recipe.packed) words.split = Unpacked;
  words.is_tool = recipe.is_tool;
  if (recipe.is_tool) {
    words.command = [](uint64_t, uint32_t, std::string_view value) { return ShellQuote(value); };
  }
  if (recipe.words.empty()) return words;
  const auto command = std::make_shared<const Template>(recipe);
  words.command = [command](uint64_t task, uint32_t slot, std::string_view payload) {
    return command->CommandLine(payload, task + 1, slot);
  };
  return words;
}

TaskWords WordsOf(const pb::Spec& spec, TaskValues* payloads) {
  TaskWords words = WordsOf(RecipeOf(spec), payloads);
  words.limits_memory = spec.needs().memory_bytes() > 0;
  if (spec.has_labels()) {
    words.split = [](std::string_view payload) { return std::vector{LabelOf(payload)}; };
    words.command = [](uint64_t, uint32_t, std::string_view payload) {
      return ShellQuote(LabelOf(payload));
    };
  }
  if (!spec.has_numbers()) return words;
  const auto numbers = std::make_shared<const TaskNumbers>(spec.numbers());
  words.number = [numbers](uint64_t task) { return numbers->NumberOf(task); };
  if (!words.command) return words;
  words.command = [numbers, command = words.command](uint64_t task, uint32_t slot,
                                                     std::string_view payload) {
    return command(numbers->NumberOf(task) - 1, slot, payload);
  };
  return words;
}

}  // namespace fanmill::cli
