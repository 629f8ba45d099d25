#include "cli/batch/pack.h"

#include <fstream>
#include <initializer_list>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "batch/options/software.h"
#include "lib/client/batch_terms.h"
#include "lib/client/batch_writer.h"
#include "lib/flags/checks.h"
#include "lib/software/pack.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

struct PackOptions {
  std::string kind;
  std::string value;
  std::string sent_by;
  bool only_checks = false;
};

std::string HexLine(std::string line, std::initializer_list<std::string> fields) {
  for (const std::string& field : fields)
    absl::StrAppend(&line, " ", absl::BytesToHexString(field));
  return line + "\n";
}

// Returns the sent files, and adds the variables to the spec.
NamedFiles ReadBatchLines(pb::Spec& spec) {
  NamedFiles sent;
  std::ifstream input("/dev/stdin");
  for (std::string line; std::getline(input, line);) {
    const std::vector<std::string> words = absl::StrSplit(line, ' ');
    if (words.size() == 2 && words[0] == "env")
      spec.add_env(absl::HexStringToBytes(words[1]) + "=");
    if (words.size() == 3 && words[0] == "sent")
      sent[absl::HexStringToBytes(words[1])] = absl::HexStringToBytes(words[2]);
  }
  return sent;
}

absl::Status PackAsLines(const PackOptions& options, pb::Spec& spec, std::string& text) {
  PackWatch watch;
  watch.on_editable = [&text](const Editable& each) { text += HexLine("editable", {each.path}); };
  const NamedFiles sent = options.sent_by.empty() ? NamedFiles() : ReadBatchLines(spec);
  const int given = spec.env_size();
  Parcel parcel;
  absl::Status packed =
      options.sent_by.empty()
          ? PackSoftware(*spec.mutable_software(), parcel, WithProgress(watch))
          : PackForBatch(spec, sent, {options.sent_by, "env="}, parcel, WithProgress(watch));
  for (int i = given; i < spec.env_size(); ++i) text += HexLine("variable", {spec.env(i)});
  for (const Parcel::Item& item : parcel.items())
    text += HexLine("item", {absl::StrCat(item.size), item.names, item.path, item.text});
  return packed;
}

int PrintPacked(const PackOptions& options) {
  pb::Spec spec = client::NewSpec("tool");
  std::string text;
  const auto as_keyword = [](const std::string& option) { return option.substr(2); };
  absl::Status packed =
      client::WriteTerms({{"--" + options.kind, {options.value}}}, spec, as_keyword);
  if (packed.ok() && !options.only_checks) packed = PackAsLines(options, spec, text);
  if (!packed.ok()) {
    PrintOut(HexLine("error", {std::string(packed.message())}));
    return absl::IsInvalidArgument(packed) ? kExitUsage : kExitUnable;
  }
  return PrintOut(text + HexLine("software", {spec.software().SerializeAsString()}));
}

}  // namespace

void AddPack(CommandSpec& app) {
  auto options = std::make_shared<PackOptions>();
  CommandSpec* pack = app.AddSubcommand("pack",
                                        "Pack an environment or an image for a batch.\n\n"
                                        "The Python package starts this command.");
  pack->heading = kUnlisted;
  OneOf(pack->AddOption("KIND", options->kind, "the name of the option")->Required(),
        {"software", "container"});
  pack->AddOption("VALUE", options->value, "the value of that option")->Required();
  pack->option_group = kGeneralOptions;
  pack->AddFlag("--check", options->only_checks, "only check the value");
  pack->AddOption("--sent-by", options->sent_by,
                  "read the batch's files and variables from stdin; notices call their option NAME")
      ->ValueName("NAME");
  pack->run = [options] { return PrintPacked(*options); };
}

}  // namespace fanmill::cli
