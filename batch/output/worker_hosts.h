// WorkerHosts: the host on which a task ran. Results of older versions do not name it, so it then
// comes from the batch's report.
#ifndef FANMILL_BATCH_OUTPUT_WORKER_HOSTS_H_
#define FANMILL_BATCH_OUTPUT_WORKER_HOSTS_H_

#include <cstdint>
#include <map>
#include <string>

#include "batch/output/task_words.h"
#include "lib/client/cluster.h"
#include "lib/client/result_reader.h"

namespace fanmill::cli {

class WorkerHosts {
 public:
  // Until this is called, no report is used. `cluster` outlives the last call of Of, and is used by
  // the same thread.
  void Use(client::Cluster& cluster, uint32_t batch) {
    cluster_ = &cluster;
    batch_ = batch;
  }
  // Fit for a terminal. May ask the controller. Empty: not known.
  std::string Of(const client::Result& result);

 private:
  client::Cluster* cluster_ = nullptr;
  uint32_t batch_ = 0;
  Instant ask_at_{};  // not before
  std::map<uint32_t, std::string> hosts_;
};

inline TaskWords HostWords(WorkerHosts& hosts) {
  TaskWords words;
  words.host = [&hosts](const client::Result& result) { return hosts.Of(result); };
  return words;
}

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_WORKER_HOSTS_H_
