// The words of a script: none is invented, a further line hides none, and their size is linear in
// the script. An input is the name of a file, and the file's text behind the first line end.
#include <algorithm>
#include <bitset>

#include "lib/client/script_words.h"
#include "lib/core/check.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

using client::ScriptWords;
using client::WordSet;

constexpr size_t kGrowthMax = 150;  // bytes of words for each byte of a script
constexpr size_t kNameBytesMax = 255;
// The names that a command or a language implies.
constexpr char kImplied[] =
    "GNUMmakefile ~/.venv/conda sh -c $CONDA_EXE MAMBA_ROOT_PREFIX __init__ *>;\n";

void CheckWords(const ScriptWords& words, const std::string& text) {
  std::bitset<256> bytes;
  for (const unsigned char c : text + kImplied) bytes.set(c);
  const auto is_known = [&bytes](const std::string& word) {
    return std::ranges::all_of(word, [&bytes](unsigned char c) { return bytes.test(c); });
  };
  for (const WordSet* set : {&words.all, &words.scripts, &words.sourced, &words.entered,
                             &words.modules, &words.module_path}) {
    size_t size = 0;
    for (const std::string& word : *set) {
      FANMILL_CHECK(is_known(word), "a word comes from the text");
      size += word.size();
    }
    FANMILL_CHECK(size <= kGrowthMax * (text.size() + 1));
  }
  for (const auto& [name, value] : words.assigned)
    FANMILL_CHECK(!name.empty() && name.size() <= kNameBytesMax && is_known(name + value));
}

}  // namespace

std::vector<std::string> Samples() {
  const std::string name(2000, 'a');
  std::string long_names = "sh\n" + name + "=b\nfrom " + name + " import a";
  for (int i = 0; i < 900; ++i) long_names += "," + std::to_string(i);
  return {
      long_names,

      "a.sh\ncd d && . ./env.sh # it's\nsh $(dirname $0)/b.sh 'cat \"c d\"' >o; cp a b | tee c",
      "run\n#!/bin/sh\nA=x PYTHONPATH=l:$A python3 -m p.q \\\n -c 'from ..a import (b as c,\nd)'",
      "a\nb",
      "Makefile\n-include a.mk\nall: o\n%.o: %.c # c\n\t@conda run cc $< -o $@\n\t-make -C sub\n",
      "f.py\nimport a.b, c as d\nopen('in.txt'); open(\"out\", 'w'); x.to_csv('t.csv')\n",
      "g\n#!/usr/bin/env Rscript\nsource(\"lib.R\") # 'no'\n"};
}

bool Holds(std::string_view input) {
  const size_t name_end = input.find('\n');
  if (name_end == input.npos) return false;
  const std::string text(input.substr(name_end + 1));
  const ScriptWords words = client::WordsOfFile(input.substr(0, name_end), text);
  CheckWords(words, text);
  CheckWords(client::WordsOfArguments({"python3", text, "-m", text}), text + "python3");

  const ScriptWords plain = client::WordsOfShellScript(text);
  CheckWords(plain, text);
  const ScriptWords commented = client::WordsOfShellScript("# it's > \"a\" $(b) \\\n" + text);
  FANMILL_CHECK(commented.all == plain.all && commented.modules == plain.modules,
                "a comment has no effect");
  const ScriptWords longer =
      client::WordsOfShellScript("cat \x01\x02\x03\x04\x05\x06\x07\n" + text);
  FANMILL_CHECK(std::ranges::includes(longer.all, plain.all), "a first command hides no word");
  return !words.all.empty();
}

}  // namespace fanmill::fuzz
