// BatchLife: how far a batch has come. It accepts tasks until it is sealed, and hands them out from
// its start until it is cancelled or closed.
#ifndef FANMILL_VENTILATOR_BATCH_LIFE_H_
#define FANMILL_VENTILATOR_BATCH_LIFE_H_

#include <algorithm>
#include <cstdint>

namespace fanmill::ventilator {

class BatchLife {
 public:
  void MakeDurable(uint64_t tasks) { durable_ = std::max(durable_, tasks); }
  void Seal() { sealed_ = true; }
  void Start() { started_ = true; }
  void Cancel() { cancelled_ = true; }
  void Close(bool cancelled) {
    closed_ = true;
    cancelled_ = cancelled;
  }
  void Settle() { settled_ = true; }                         // closed, and its rows were forgotten
  void SetDeserted(bool deserted) { deserted_ = deserted; }  // its submitter is not there. R112

  uint64_t durable() const { return durable_; }
  bool sealed() const { return sealed_; }
  bool started() const { return started_; }
  bool cancelled() const { return cancelled_; }
  bool closed() const { return closed_; }
  bool settled() const { return settled_; }
  bool deserted() const { return deserted_; }
  bool live() const { return !closed_ && !cancelled_; }
  bool IsRunning() const { return live() && started_; }

 private:
  uint64_t durable_ = 0;
  bool sealed_ = false, started_ = false, cancelled_ = false, closed_ = false, settled_ = false;
  bool deserted_ = false;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_LIFE_H_
