#include "lib/remote/replies.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string_view>

#include "absl/strings/match.h"
#include "absl/time/time.h"
#include "lib/core/printable.h"

namespace fanmill {
namespace {

using Json = nlohmann::json;

constexpr size_t kCauseBytesMax = 240;
constexpr int kReplyDepthMax = 16;

// The conversion of a large float would be undefined.
int64_t WholeNumber(const Json& json) {
  return json.is_number_integer() ? json.get<int64_t>() : -1;
}

ObjectFacts FactsIn(const Json& item) {
  ObjectFacts facts{item.at("Path"), item.at("IsDir")};
  const int64_t size = WholeNumber(item.at("Size"));
  absl::Time time;
  if (size >= 0 && absl::ParseTime(absl::RFC3339_full, item.value("ModTime", ""), &time, nullptr)) {
    facts.size = static_cast<uint64_t>(size);
    facts.time_s = std::clamp<int64_t>(absl::ToUnixSeconds(time), 0, UINT32_MAX);
  }
  if (item.contains("Metadata"))
    facts.label = ObjectLabel::Parse(item["Metadata"].value("fanmill", ""));
  return facts;
}

StoreError::Kind KindOfError(const std::string& text) {
  using enum StoreError::Kind;
  const auto has = [&text](std::initializer_list<const char*> signs) {
    return std::ranges::any_of(signs,
                               [&](const char* sign) { return absl::StrContains(text, sign); });
  };
  if (has({"directory not found", "NoSuchBucket"})) return kNoFolder;
  if (has({"NoSuchUpload", "ExpiredToken", "TokenRefreshRequired", "RequestTimeout",
           "IncompleteBody", "OperationAborted"}))
    return kOutage;
  if (has({"object not found", "StatusCode: 404", "404 Not Found", "is a directory not a file",
           "Copy Source must mention"}))
    return kNoObject;
  if (has({"InvalidObjectState", "restore first", "KeyTooLong", "InvalidObjectName",
           "EntityTooLarge", "ExistingObjectIs", "ObjectExistsAs", "ParentIsObject"}))
    return kBadObject;
  if (has({"corrupted on transfer", "multipart upload corrupted", "BadDigest", "StatusCode: 416",
           "source file is being updated"}))
    return kDamaged;
  if (has({"get credentials", "InvalidAccessKeyId", "InvalidToken", "SignatureDoesNotMatch"}))
    return kBadKey;
  if (has({"StatusCode: 301"})) return kOtherRegion;
  if (has({"x509: ", "HTTP response to HTTPS client", "StatusCode: 501", "HTTP Error: 501"}))
    return kRefused;
  if (has({"StatusCode: 5", "StatusCode: 429", "StatusCode: 408", "StatusCode: 0", "StatusCode: 20",
           "Error: 5", "Error 5", "Error: 429", "Error 429", "RESPONSE 5"}))
    return kOutage;
  if (has({"no space left on device", "disk quota exceeded", "file too big for remaining disk"}))
    return kDiskFull;
  if (has({"StatusCode: 4"})) return has({"HeadObject"}) ? kUnexplained : kRefused;
  if (has({" tcp", "connection ", "EOF", "timeout", "broken pipe", "http2: ", "stream error",
           "too many retries", "retry quota", "too many open files"}))
    return kOutage;
  return kRefused;
}

std::string CauseOfError(const std::string& text) {
  if (absl::StrContains(text, "no EC2 IMDS role found")) return "there are no credentials";
  if (absl::StrContains(text, " tcp"))
    return text.substr(std::min(text.size(), text.rfind(": ") + 2));
  for (const std::string_view start :
       {"api error ", "get credentials: ", "x509: ", "\": ", "HostID: , ", "error in ListJSON: "}) {
    if (const size_t at = text.rfind(start); at != text.npos) return text.substr(at + start.size());
  }
  return text;
}

}  // namespace

// The items leave the tree at once, because a listing may have millions.
std::optional<RcloneReply> ParseRcloneReply(const std::string& json) {
  RcloneReply reply;
  std::string key;
  const auto take = [&](int depth, Json::parse_event_t event, Json& value) {
    if (depth == 1 && event == Json::parse_event_t::key) key = value;
    if (event != Json::parse_event_t::object_end || depth != 2 || key != "list")
      return depth < kReplyDepthMax;
    reply.objects.push_back(FactsIn(value));
    return false;
  };
  try {
    const Json top = Json::parse(json, take);
    reply.error = top.value("error", "");
    reply.skipped_error = top.value("lastError", "");
    reply.has_answer = top.contains("list") || top.contains("item");
    if (top.contains("item") && !top["item"].is_null()) reply.objects = {FactsIn(top["item"])};
    const Json features = top.value("Features", Json::object());
    reply.can_move = features.value("Move", false) || features.value("Copy", false);
    reply.has_buckets = features.value("BucketBased", false);
  } catch (const Json::exception&) {
    return std::nullopt;
  }
  return reply;
}

bool IsRecentRclone(const std::string& json) {
  try {
    const Json top = Json::parse(json);
    const Json& parts = top.at("decomposed");
    return WholeNumber(parts.at(0)) > 1 || WholeNumber(parts.at(1)) >= 68;
  } catch (const Json::exception&) {
    return false;
  }
}

StoreError StoreError::Of(const std::string& text) {
  std::string cause = CauseOfError(text);
  if (cause.ends_with('.')) cause.pop_back();
  // The key in a quoted URL may have any words.
  const size_t url = std::min(text.find("\"http"), text.size());
  const size_t end = std::min(text.find('"', url + 1), text.size());
  const std::string words = text.substr(0, url) + text.substr(end);
  const Kind kind = KindOfError(words);
  return {kind, Printable(cause, kCauseBytesMax),
          kind == Kind::kBadKey || absl::StrContains(words, "ExpiredToken") ||
              absl::StrContains(words, "TokenRefreshRequired")};
}

std::string JsonString(const std::string& text) {
  return Json(text).dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace fanmill
