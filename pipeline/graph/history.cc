#include "pipeline/graph/history.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <set>
#include <tuple>
#include <utility>

#include "lib/journal/crc32c.h"

namespace fanmill::pipeline {
namespace {

constexpr int64_t kSampleUsMax = 1'000'000'000'000;  // A million of them fit into a sum.

// Returns the most frequent older recipe, or the newest one if that has enough samples.
uint32_t OtherRecipeOf(const Samples& samples) {
  std::map<uint32_t, size_t> counts;
  for (const auto& sample : samples) ++counts[sample.recipe()];
  uint32_t other = samples[0].recipe();
  if (std::exchange(counts[other], 0) >= kSamplesPerStageMax / 2) return other;
  for (const auto& sample : samples) {
    if (counts[sample.recipe()] > counts[other]) other = sample.recipe();
  }
  return other;
}

void Clamp(v1::pipeline::Sample& sample) {
  const auto clamp = [](int64_t us) { return std::clamp<int64_t>(us, 0, kSampleUsMax); };
  sample.set_run_us(clamp(sample.run_us()));
  sample.set_cpu_us(clamp(sample.cpu_us()));
  if (sample.has_expected_us()) sample.set_expected_us(clamp(sample.expected_us()));
  if (sample.input_bytes() < 0) sample.clear_input_bytes();
  if (sample.source_bytes() < 0) sample.clear_source_bytes();
  if (sample.shared_bytes() < 0) sample.clear_shared_bytes();
}

}  // namespace

v1::pipeline::Sample SampleOf(const v1::pipeline::Success& success) {
  v1::pipeline::Sample sample;
  if (!sample.ParseFromString(success.sample())) sample.Clear();
  sample.set_task(Crc32c(success.id()));
  sample.set_run_us(success.run_us());
  Clamp(sample);
  return sample;
}

void KeepFirstSamples(Samples& samples) {
  if (samples.empty()) return;
  const uint32_t other = OtherRecipeOf(samples);
  std::array<std::array<size_t, 64>, 2> counts = {};
  std::set<std::tuple<bool, uint32_t, int64_t, int64_t>> seen;
  std::vector<std::pair<size_t, size_t>> turns;  // the place among its size, and the index
  for (size_t i = 0; i < samples.size(); ++i) {
    const v1::pipeline::Sample& sample = samples[i];
    const int64_t size = sample.has_input_bytes() ? sample.input_bytes() : sample.source_bytes();
    const bool is_newest = sample.recipe() == samples[0].recipe();
    size_t& count = counts[is_newest ? 0 : 1][std::bit_width(static_cast<uint64_t>(size))];
    if (count < kSamplesPerStageMax && (is_newest || sample.recipe() == other) &&
        seen.emplace(is_newest, sample.task(), size, sample.shared_bytes()).second)
      turns.emplace_back(count++, i);
  }
  std::ranges::sort(turns);
  turns.resize(std::min(turns.size(), kSamplesPerStageMax));
  std::ranges::sort(turns, {}, &std::pair<size_t, size_t>::second);
  Samples kept;
  kept.reserve(turns.size());
  for (const auto& [turn, index] : turns) kept.push_back(std::move(samples[index]));
  samples = std::move(kept);
}

void KeepAnySamples(Samples& samples) {
  std::ranges::sort(samples, {}, &v1::pipeline::Sample::task);
  KeepFirstSamples(samples);
}

History::History(const std::string& stored) {
  v1::pipeline::History row;
  if (!row.ParseFromString(stored)) return;
  before_run_ = row.before_run();
  for (auto& stage : *row.mutable_stages()) {
    std::ranges::for_each(*stage.mutable_samples(), Clamp);
    stored_[stage.name()].assign(stage.samples().begin(), stage.samples().end());
  }
}

void History::Add(const v1::pipeline::Success& success) {
  Run& run = added_[success.stage()][success.run()];
  run.end_unix_us = std::max(run.end_unix_us, success.end_unix_us());
  v1::pipeline::Sample& sample = run.samples.emplace_back(SampleOf(success));
  sample.clear_expected_us();
  sample.clear_guess();
  if (run.samples.size() >= 4 * kSamplesPerStageMax) KeepAnySamples(run.samples);
}

v1::pipeline::History History::Take(const std::vector<std::string>& stages) {
  v1::pipeline::History row;
  for (const std::string& name : stages) {
    std::multimap<int64_t, Samples*> newest_first;
    for (auto& [id, run] : added_[name]) {
      KeepAnySamples(run.samples);
      newest_first.emplace(-run.end_unix_us, &run.samples);
    }
    newest_first.emplace(INT64_MAX, &stored_[name]);
    Samples all;
    for (const auto& [age, samples] : newest_first)
      all.insert(all.end(), samples->begin(), samples->end());
    KeepFirstSamples(all);
    auto& stage = *row.add_stages();
    stage.set_name(name);
    stage.mutable_samples()->Assign(all.begin(), all.end());
  }
  return row;
}

}  // namespace fanmill::pipeline
