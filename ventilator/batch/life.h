// BatchLife: how far a batch has come. It accepts tasks until it is sealed, and hands them out from
// its start until it is halted, cancelled or closed, except while it is paused.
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
  void SetPaused(bool paused) {  // R155
    paused_ = paused;
    resumed_ = !paused;
  }
  void Halt() { halted_ = true; }                // R156
  void LoseSecrets() { lacks_secrets_ = true; }  // R237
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
  bool paused() const { return paused_; }
  bool resumed() const { return resumed_; }
  bool halted() const { return halted_; }
  bool lacks_secrets() const { return lacks_secrets_; }
  bool cancelled() const { return cancelled_; }
  bool closed() const { return closed_; }
  bool settled() const { return settled_; }
  bool deserted() const { return deserted_; }
  bool live() const { return !closed_ && !cancelled_; }
  bool IsRunning() const { return live() && started_; }
  bool IsStopped() const { return paused_ || halted_ || lacks_secrets_; }  // No task may start.
  bool HandsOut() const { return IsRunning() && !IsStopped(); }

 private:
  uint64_t durable_ = 0;
  bool sealed_ = false, started_ = false, cancelled_ = false, closed_ = false, settled_ = false;
  bool deserted_ = false, paused_ = false, resumed_ = false, halted_ = false;
  bool lacks_secrets_ = false;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_LIFE_H_
