// Message: what a node is given and what it sends. Immutable and cheap to copy.
#ifndef FANMILL_LIB_CORE_MESSAGE_H_
#define FANMILL_LIB_CORE_MESSAGE_H_

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "lib/core/bearer.h"
#include "lib/core/local.h"
#include "lib/core/peer.h"
#include "lib/core/signal.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

// An Envelope that came off a wire (decoded and validated; `frame` holds its bytes) or that goes
// out (`frame` empty: the loop encodes it).
struct Wire {
  std::shared_ptr<const pb::Envelope> envelope;
  Frame frame;
  std::shared_ptr<const Bearer> bearer = {};  // of the sender's ticket; null: it has none. R226
};

using Message =
    std::variant<Wire, Signal, OpenLane, LaneOpened, LaneFailed, CloseLane, Connect, Disconnect,
                 Undeliverable, BadFrame, StopAsked, JournalWrite, JournalDurable,
                 JournalCheckpoint, JournalRecovered, JournalRead, JournalRows, JournalRoom,
                 JournalForget, JournalReadAll, RunTasks, TasksRan, StopTasks, StopAttempt,
                 ClearSlot, PeekOutput, OutputPeeked, DrainSlots, TasksStopped, ReadOutput,
                 OutputRead, OutputDone, FetchAhead, Uploaded, TasksBegan, JournalSecrets,
                 LoadMeasured, StartPart>;

struct Outgoing {
  PeerId to;
  Message message;
  bool is_of_flow = false;  // A flow has sent it, so no flow takes it again.
};

// The only effect a node has: a list of messages to send, in order.
class Outbox {
 public:
  void Send(PeerId to, Message message);
  void Send(PeerId to, pb::Envelope envelope);
  void Send(Outgoing outgoing);

  const std::vector<Outgoing>& sent() const { return sent_; }
  std::vector<Outgoing> Take();
  // Removes the messages from this index on, and returns them.
  std::vector<Outgoing> TakeFrom(size_t first);
  // As every loop sends them: the journal's last. The others need not wait until its thread is
  // awake, and the disk takes longer anyway.
  std::vector<Outgoing> TakeJournalLast();
  bool empty() const { return sent_.empty(); }

 private:
  std::vector<Outgoing> sent_;
};

// Calls the member function of a handler for the message's kind: `visitor` is an overload set.
template <class... Fs>
struct Overloaded : Fs... {
  using Fs::operator()...;
};
template <class... Fs>
Overloaded(Fs...) -> Overloaded<Fs...>;

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_MESSAGE_H_
