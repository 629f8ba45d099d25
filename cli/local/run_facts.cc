#include "cli/local/run_facts.h"

#include <sys/stat.h>

#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/printable.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/transfer/part_file.h"

namespace fanmill::cli {
namespace {

using Json = nlohmann::ordered_json;

// Raised when an older Fanmill could not read it.
constexpr int kVersion = 1;

// What is not UTF-8 stands as one character for each of its bytes.
Json ToJson(const std::string& text) {
  if (IsUtf8(text)) return text;
  std::string characters;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < 0x80) {
      characters += c;
    } else {
      characters += static_cast<char>(0xc0 | (byte >> 6));
      characters += static_cast<char>(0x80 | (byte & 0x3f));
    }
  }
  return Json{{"bytes", characters}};
}

std::string FromJson(const Json& json) {
  if (json.is_string()) return json.get<std::string>();
  const auto characters = json.at("bytes").get<std::string>();
  std::string text;
  for (size_t i = 0; i < characters.size(); ++i) {
    const auto byte = static_cast<unsigned char>(characters[i]);
    if (byte < 0x80 || i + 1 == characters.size()) {
      text += characters[i];
    } else {
      const auto next = static_cast<unsigned char>(characters[++i]);
      text += static_cast<char>(((byte & 0x03) << 6) | (next & 0x3f));
    }
  }
  return text;
}

Json ToJson(const std::vector<std::string>& texts) {
  Json list = Json::array();
  for (const std::string& text : texts) list.push_back(ToJson(text));
  return list;
}

std::vector<std::string> ListFromJson(const Json& list) {
  std::vector<std::string> texts;
  for (const Json& text : list) texts.push_back(FromJson(text));
  return texts;
}

Json ToJson(const StdoutTarget& target) {
  return {{"kind", static_cast<int>(target.kind)},
          {"path", ToJson(target.path)},
          {"device", target.device},
          {"inode", target.inode},
          {"bytes", target.bytes},
          {"session", target.session}};
}

StdoutTarget TargetFromJson(const Json& json) {
  StdoutTarget target;
  target.kind = static_cast<StdoutTarget::Kind>(json.at("kind").get<int>());
  target.path = FromJson(json.at("path"));
  target.device = json.at("device");
  target.inode = json.at("inode");
  target.bytes = json.at("bytes");
  target.session = json.at("session");
  return target;
}

uint64_t HexFromJson(const Json& json) {
  uint64_t number = 0;
  if (!absl::SimpleHexAtoi(json.get<std::string>(), &number)) {
    throw Json::other_error::create(501, "not a number", &json);
  }
  return number;
}

// The file has only integers, and the conversion of a large float to one is undefined.
// A callback of the parser would take quadratic time for a list of objects.
void RefuseFloats(const Json& top) {
  for (std::vector<const Json*> left = {&top}; !left.empty();) {
    const Json& json = *left.back();
    left.pop_back();
    if (json.is_number_float()) throw Json::other_error::create(501, "not an integer", &json);
    if (!json.is_structured()) continue;
    for (const Json& member : json) left.push_back(&member);
  }
}

}  // namespace

std::optional<FileFacts> FileFacts::Of(const std::string& path) {
  struct stat status = {};
  if (stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return std::nullopt;
  return FileFacts{static_cast<uint64_t>(status.st_size), ModifiedNs(status), ChangedNs(status),
                   status.st_ino};
}

bool FileFacts::operator==(const FileFacts& other) const {
  return size == other.size && mtime_ns == other.mtime_ns &&
         (ctime_ns == 0 || other.ctime_ns == 0 ||
          (ctime_ns == other.ctime_ns && inode == other.inode));
}

absl::Status RunFacts::Write(const std::string& to) const {
  Json json;
  json["fanmill_run"] = kVersion;
  json["version"] = Version();
  json["words"] = ToJson(words);
  json["directory"] = ToJson(directory);
  json["began_s"] = began_s;
  json["durability"] = durability == Durability::kFull ? "full" : "os";
  json["token"] = {absl::StrFormat("%x", token.high), absl::StrFormat("%x", token.low)};
  json["lineage"] = absl::StrFormat("%x", lineage);
  json["round"] = round;
  json["packed"] = packed;
  json["names"] = ToJson(names);
  json["env"] = ToJson(env);
  json["search_path"] = ToJson(search_path);
  if (digests.has_value()) json["digests"] = ToJson(*digests);
  if (umask.has_value()) json["umask"] = *umask;
  json["input_rules"] = static_cast<int>(rules);
  if (!list.empty()) json["list"] = ToJson(list);
  for (const auto& [name, values] : terms) json["terms"][name] = ToJson(values);
  if (file.has_value()) {
    json["file"] = {{"size", file->size},
                    {"mtime_ns", file->mtime_ns},
                    {"ctime_ns", file->ctime_ns},
                    {"inode", file->inode}};
  }
  if (implies_csv) json["implies_csv"] = true;
  if (!part_sums.empty()) json["part_sums"] = part_sums;
  json["printed_to"] = Json::array();
  for (const StdoutTarget& target : printed_to) json["printed_to"].push_back(ToJson(target));
  return ReplaceFile(absl::StrCat(to, "/", kRunFactsFile), json.dump(1) + "\n",
                     durability == Durability::kFull);
}

absl::StatusOr<RunFacts> RunFacts::Read(const std::string& from) {
  const std::string path = absl::StrCat(from, "/", kRunFactsFile);
  std::ifstream file(path);
  const std::string text{std::istreambuf_iterator<char>(file), {}};
  RunFacts facts;
  try {
    const Json json = Json::parse(text);
    RefuseFloats(json);
    if (const int version = json.at("fanmill_run"); version > kVersion) {
      return absl::FailedPreconditionError(absl::StrCat(path, " was written by a newer Fanmill (",
                                                        FromJson(json.at("version")),
                                                        "); use that version to resume the run"));
    }
    facts.words = ListFromJson(json.at("words"));
    facts.directory = FromJson(json.at("directory"));
    facts.began_s = json.at("began_s");
    facts.durability = json.at("durability") == "full" ? Durability::kFull : Durability::kOs;
    facts.token = {HexFromJson(json.at("token").at(0)), HexFromJson(json.at("token").at(1))};
    if (json.contains("lineage")) facts.lineage = HexFromJson(json.at("lineage"));
    facts.round = json.at("round");
    facts.packed = json.at("packed");
    facts.names = ListFromJson(json.at("names"));
    if (json.contains("env")) facts.env = ListFromJson(json.at("env"));
    if (json.contains("search_path")) facts.search_path = FromJson(json.at("search_path"));
    if (json.contains("digests")) facts.digests = ListFromJson(json.at("digests"));
    if (json.contains("umask")) facts.umask = json.at("umask").get<uint32_t>();
    facts.rules = json.value("input_rules", InputRules::kFirst);
    if (json.contains("list")) facts.list = FromJson(json.at("list"));
    const Json terms = json.value("terms", Json::object());
    for (const auto& term : terms.items()) facts.terms[term.key()] = ListFromJson(term.value());
    if (json.contains("file")) {
      const Json& kept = json.at("file");
      facts.file = FileFacts{kept.at("size"), kept.at("mtime_ns"),
                             kept.value("ctime_ns", int64_t{0}), kept.value("inode", uint64_t{0})};
    }
    facts.implies_csv = json.value("implies_csv", false);
    facts.part_sums = json.value("part_sums", facts.part_sums);
    if (json.contains("printed_to")) {
      for (const Json& to : json.at("printed_to")) facts.printed_to.push_back(TargetFromJson(to));
    }
  } catch (const Json::exception&) {
    return absl::DataLossError(absl::StrCat(
        path, " is missing or damaged, so the run cannot be resumed. Start a new run"));
  }
  return facts;
}

}  // namespace fanmill::cli
