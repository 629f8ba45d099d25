#include "cli/batch/pack.h"

#include <initializer_list>
#include <memory>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/base/software.h"
#include "cli/base/stdout.h"
#include "lib/client/batch_terms.h"
#include "lib/client/batch_writer.h"
#include "lib/flags/checks.h"
#include "lib/software/pack.h"

namespace fanmill::cli {
namespace {

struct PackOptions {
  std::string kind;
  std::string value;
  bool only_checks = false;
};

std::string HexLine(std::string line, std::initializer_list<std::string> fields) {
  for (const std::string& field : fields)
    absl::StrAppend(&line, " ", absl::BytesToHexString(field));
  return line + "\n";
}

absl::Status PackAsLines(pb::Spec& spec, std::string& text) {
  PackWatch watch;
  watch.on_editable = [&text](const std::string& path) { text += HexLine("editable", {path}); };
  Parcel parcel;
  absl::Status packed = PackWithProgress(spec, parcel, watch);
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
  if (packed.ok() && !options.only_checks) packed = PackAsLines(spec, text);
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
  pack->run = [options] { return PrintPacked(*options); };
}

}  // namespace fanmill::cli
