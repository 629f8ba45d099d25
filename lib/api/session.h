// Session: the state behind a public Cluster, which its batches share.
#ifndef FANMILL_LIB_API_SESSION_H_
#define FANMILL_LIB_API_SESSION_H_

#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "fanmill/client.h"
#include "lib/client/batch_writer.h"
#include "lib/client/cluster.h"

namespace fanmill::client {

class BatchFiles;

class Session {
 public:
  // Lasts for one public call. Throws Error after a fork, or during another call.
  class Call {
   public:
    explicit Call(Session& session);
    Call(const Call&) = delete;
    ~Call() { session_.busy_.clear(std::memory_order_release); }

   private:
    Session& session_;
  };

  explicit Session(const ClusterOptions& options);

  Cluster& cluster() { return *cluster_; }
  void RestorePatience() { cluster_->SetPatience(options_.patience); }  // A reader shortens it.
  void ReportWaiting(uint32_t batch, const std::string& reason) const;
  bool is_quiet() const { return on_waiting_ == nullptr; }
  // The writers of all open batches. A wait for results keeps their tasks moving.
  std::map<BatchWriter*, BatchFiles*>& writers() { return writers_; }
  // Returns the newest batches of the caller, which cannot read them during an upload. R188
  const std::vector<uint32_t>& opened() const { return opened_; }
  void OnOpened(uint32_t batch) {
    if (opened_.size() == kOpenedMax) opened_.erase(opened_.begin());
    opened_.push_back(batch);
  }

 private:
  static constexpr size_t kOpenedMax = 1000;

  const pid_t process_ = getpid();
  const Options options_;
  const std::function<void(uint32_t, const std::string&)> on_waiting_;
  const std::unique_ptr<Cluster> cluster_;
  std::map<BatchWriter*, BatchFiles*> writers_;
  std::vector<uint32_t> opened_;
  std::atomic_flag busy_;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_API_SESSION_H_
