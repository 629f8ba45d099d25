#include "lib/remote/rclone.h"

#include <algorithm>
#include <filesystem>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/core/duration_text.h"
#include "lib/os/clock.h"
#include "lib/os/variables_file.h"
#include "lib/transfer/file_fault.h"

namespace fanmill {
namespace {

constexpr Duration kReportOutageAfter = Seconds(1);
constexpr Duration kOutageIsOverAfter = Seconds(300);  // without a further request
constexpr Duration kRenewKeyEvery = Seconds(3);
constexpr size_t kSecretBytesMin = 6;

std::string FirstOf(const Rclone::Session& session, std::initializer_list<const char*> names,
                    const std::string& otherwise) {
  for (const char* name : names) {
    const auto found = session.variables.find(name);
    if (found != session.variables.end() && !found->second.empty()) return found->second;
  }
  return otherwise;
}

// Any other RCLONE_ variable is an option, such as a filter or a dry run.
bool IsForRclone(const std::string& name) {
  return name.starts_with("RCLONE_CONFIG") || name.starts_with("RCLONE_S3_") ||
         !(name.starts_with("RCLONE_") || name.starts_with("LISTEN_") || name == "NOTIFY_SOCKET");
}

}  // namespace

std::string FindRclone() {
  std::string name = OwnVariable("FANMILL_RCLONE");
  std::error_code error;
  if (absl::StrContains(name, '/')) return std::filesystem::absolute(name, error);
  if (name.empty()) name = "rclone";
  for (const absl::string_view folder :
       absl::StrSplit(OwnVariable("PATH"), ':', absl::SkipEmpty())) {
    const std::string path = absl::StrCat(folder, "/", name);
    if (S_ISREG(Stamp::Of(path).mode) && access(path.c_str(), X_OK) == 0)
      return std::filesystem::absolute(path, error);
  }
  return "";
}

std::string FindCertificates() {
  const std::string named = OwnVariable("SSL_CERT_FILE");
  for (const char* path :
       {named.c_str(), "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}) {
    if (S_ISREG(Stamp::Of(path).mode) && access(path, R_OK) == 0) return path;
  }
  return "";
}

Duration RemotePatience() {
  static const Duration patience =
      ParseDuration(OwnVariable("FANMILL_REMOTE_PATIENCE")).value_or(Seconds(600));
  return patience;
}

std::string Rclone::Session::Endpoint(const std::string& otherwise, bool has_key) const {
  return FirstOf(*this, {"RCLONE_S3_ENDPOINT", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"},
                 otherwise.empty() && has_key ? profile.endpoint : otherwise);
}

std::string Rclone::Session::Region(const std::string& otherwise) const {
  return FirstOf(*this, {"RCLONE_S3_REGION", "AWS_REGION", "AWS_DEFAULT_REGION"},
                 otherwise.empty() ? profile.region : otherwise);
}

// A server may quote a key in its error.
std::string Rclone::Session::WithoutSecrets(std::string text) const {
  for (const auto& [name, value] : variables) {
    for (const char* sign : {"KEY", "SECRET", "TOKEN", "PASS", "_SAS_"}) {
      if (value.size() >= kSecretBytesMin && absl::StrContains(name, sign))
        absl::StrReplaceAll({{value, "***"}}, &text);
    }
  }
  return text;
}

absl::StatusOr<std::shared_ptr<const Rclone::Session>> Rclone::Connect(const TransferWatch& watch) {
  const std::lock_guard lock(mutex_);
  const std::string file = options_.variables_file();
  const Stamp stamp = Stamp::Of(file);
  const bool is_running = session_ != nullptr && !session_->process->HasEnded();
  if (is_running && (stamp.mode == 0 || (stamp == file_stamp_ && !file_stamp_.is_young)))
    return session_;
  Session next;
  const absl::Status read = ReadVariables(file, next);
  file_stamp_ = stamp;
  if (is_running && !read.ok())
    options_.on_notice(absl::StrCat(read.message(), "; rclone keeps its old variables"));
  if (is_running && (!read.ok() || next.variables == session_->variables)) return session_;
  if (!read.ok()) return FileError(FileFault::kStore, read.message());
  session_.reset();
  std::vector<std::string> entries;
  for (const auto& [name, value] : next.variables) {
    if (IsForRclone(name)) entries.push_back(absl::StrCat(name, "=", value));
  }
  auto process = RcloneProcess::Start(
      tools_.contains(kRcloneTool) ? tools_[kRcloneTool] : FindRclone(), entries, watch);
  if (FaultOf(process.status()) == FileFault::kStore)
    return FileError(FileFault::kStore,
                     next.WithoutSecrets(std::string(process.status().message())));
  if (!process.ok()) return process.status();
  next.process = *std::move(process);
  next.number = ++sessions_;
  next.profile = ReadAwsProfile(next.variables);
  next.started = Now();
  return session_ = std::make_shared<const Session>(std::move(next));
}

absl::Status Rclone::ReadVariables(const std::string& path, Session& session) const {
  const auto file = path.empty() ? absl::NotFoundError("") : ReadVariablesFile(path);
  if (!file.ok() && !absl::IsNotFound(file.status())) return file.status();
  VariableValues strong, weak;
  if (file.ok()) AddValues(*file, strong);
  AddValues(ProcessVariables(), weak);
  std::erase_if(weak, [](const auto& each) { return each.second.empty(); });
  if (!options_.file_wins) std::swap(strong, weak);
  // The parts of two identities must not mix.
  if (strong.contains("AWS_ACCESS_KEY_ID") || strong.contains("AWS_PROFILE")) {
    for (const char* name :
         {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE"})
      weak.erase(name);
  }
  strong.merge(weak);
  if (strong.contains("AWS_CA_BUNDLE")) strong.emplace("SSL_CERT_FILE", strong["AWS_CA_BUNDLE"]);
  if (tools_.contains(kCertificatesTool))
    strong.emplace("SSL_CERT_FILE", tools_.at(kCertificatesTool));
  session.variables = std::move(strong);
  return absl::OkStatus();
}

bool Rclone::OnRefusedKey(const Session& session) {
  const std::lock_guard lock(mutex_);
  if (session_.get() == &session && Now() - session.started >= kRenewKeyEvery) session_.reset();
  return session_.get() != &session;
}

void Rclone::UseTool(const std::string& name, const std::string& path) {
  const std::lock_guard lock(mutex_);
  tools_[name] = path;
  session_.reset();
}

void Rclone::OnAnswer(const std::string& url, bool has_written, int64_t newest_time_s) {
  const std::lock_guard lock(mutex_);
  Contact& contact = contacts_[url];
  if (!contact.reported.empty())
    options_.on_notice(absl::StrCat("the store of ", url, " answers again"));
  contact = {.has_answered = true,
             .has_written = contact.has_written || has_written,
             .clock_start = std::min(contact.clock_start, Now() - Seconds(newest_time_s))};
}

Rclone::Contact Rclone::ContactWith(const std::string& url) {
  const std::lock_guard lock(mutex_);
  return contacts_[url];
}

bool Rclone::HasOutage() {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(contacts_,
                             [](const auto& each) { return each.second.failing_since != kNever; });
}

std::string Rclone::LastingOutage() {
  const std::lock_guard lock(mutex_);
  for (const auto& [url, contact] : contacts_) {
    if (!contact.reported.empty()) return contact.reported;
  }
  return "";
}

bool Rclone::OnOutage(const std::string& url, const std::string& why) {
  const std::lock_guard lock(mutex_);
  Contact& contact = contacts_[url];
  const Instant now = Now();
  if (now - std::exchange(contact.last_failure, now) > kOutageIsOverAfter)
    contact.failing_since = now;
  contact.failing_since = std::min(contact.failing_since, now);
  const Duration lasted = now - contact.failing_since;
  if (lasted >= kReportOutageAfter && std::exchange(contact.reported, why).empty())
    options_.on_notice(why + "; trying again");
  return lasted < (contact.has_answered ? RemotePatience() : options_.first_patience);
}

}  // namespace fanmill
