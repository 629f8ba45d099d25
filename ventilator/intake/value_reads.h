// ValueReads: answers clients that read the input values of a batch. A reply is one page of the
// manifest, and the cursor is the number of a row, so nothing is kept between requests. R134
#ifndef FANMILL_VENTILATOR_INTAKE_VALUE_READS_H_
#define FANMILL_VENTILATOR_INTAKE_VALUE_READS_H_

#include <cstddef>
#include <cstdint>
#include <map>

#include "ventilator/intake/stored_values.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

// Requests that wait for the journal. Each of them takes the memory of a page.
inline constexpr size_t kValueReadsMax = 16;

class ValueReads {
 public:
  ValueReads(Mill& mill, const StoredValues& stored) : mill_(mill), stored_(stored) {}

  void OnRequest(PeerId from, const Wire& wire, Outbox& outbox);
  // Ignores rows that it did not ask for.
  void OnRows(const JournalRows& rows, Outbox& outbox);

 private:
  struct Read {
    PeerId client;
    Wire wire;  // has the ValuesRequest
  };

  void Reply(const Read& read, const JournalRows& rows, Outbox& outbox) const;

  Mill& mill_;
  const StoredValues& stored_;
  std::map<uint64_t, Read> reads_;  // by the token of the JournalRead
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_INTAKE_VALUE_READS_H_
