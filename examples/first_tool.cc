// A tool: replies to each value with the value reversed.
#include <fanmill/tool.h>

int main() {
  return fanmill::Serve([](std::string_view word) {
    if (word.empty()) throw fanmill::Failed("the word is empty", 3);
    return std::string(word.rbegin(), word.rend());
  });
}
