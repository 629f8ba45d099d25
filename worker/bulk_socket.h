// BulkSocket: the connection for large outputs where results have no flow: inside one process, and
// to older servers. Only the socket's own queue limits it. R64
#ifndef FANMILL_WORKER_BULK_SOCKET_H_
#define FANMILL_WORKER_BULK_SOCKET_H_

#include <cstdint>
#include <string>
#include <vector>

#include "worker/session_context.h"

namespace fanmill::worker {

class BulkSocket {
 public:
  explicit BulkSocket(SessionContext context) : context_(context) {}

  void SetSink(const std::string& endpoint, Outbox& outbox);
  void Open(Outbox& outbox);  // unless it is open
  // Sends the messages of one read: a part, a result or both.
  void Send(uint64_t chunk, std::vector<Wire> messages, Outbox& outbox);
  // The socket has refused a message. Returns true if that message is still wanted.
  bool OnFull(Instant now, Outbox& outbox);
  // Repeats the refused messages if they are due. Returns true if further ones may follow.
  bool Flush(Instant now, Outbox& outbox);
  // Replaces the socket if it has shown no progress for long.
  void Doubt(Instant now, Outbox& outbox);
  // The chunk's large outputs have arrived, or are not wanted.
  void Forget(uint64_t chunk);
  Instant NextDeadline() const { return retry_at_; }

 private:
  void Connect(Outbox& outbox);

  const SessionContext context_;
  std::string endpoint_;
  bool is_open_ = false;
  // A full socket gets room for a fixed number of messages at once, so each repetition of a whole
  // output could lose the same one. The last messages therefore stay here.
  std::vector<Wire> last_;
  uint64_t last_chunk_ = 0;
  size_t refused_ = 0;      // from the end
  bool has_moved_ = false;  // since the last refusal
  Instant retry_at_ = kNever;
  Instant dead_at_ = kNever;
  int replacements_ = 0;  // with this sink
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_BULK_SOCKET_H_
