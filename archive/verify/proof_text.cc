// Fields of the JSON are added, never renamed or removed, within one schema.
#include "archive/verify/proof_text.h"

#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"

namespace fanmill::verify {
namespace {

using Json = nlohmann::ordered_json;

constexpr const char* kSchema = "fanmill.verify/1";

std::string Ends(const Proof& proof) {
  return absl::StrCat(proof.counts.ok, " ok, ", proof.counts.failed, " failed, ",
                      proof.counts.cancelled, " cancelled");
}

std::string Proven(const Proof& proof) {
  std::string text = absl::StrCat("proven: ", CountText(proof.counts.tasks, "task"),
                                  ", each with exactly one outcome (", Ends(proof), ")");
  if (proof.counts.withdrawn > 0) {
    absl::StrAppend(&text, "; the submitter withdrew ",
                    CountText(proof.counts.withdrawn, "more task"));
  }
  if (proof.late > 0) {
    absl::StrAppend(&text, "; ", proof.late,
                    proof.late == 1 ? " late result was" : " late results were", " ignored");
  }
  if (!proof.in_manifest) {
    absl::StrAppend(&text, "; checked without manifest.db, which no longer has its tasks");
  }
  return text;
}

std::string NotEnded(const Proof& proof) {
  if (proof.closed) {
    return absl::StrCat("closed (", Ends(proof), "), but book.db has no report of it yet; ",
                        "no problems so far");
  }
  return absl::StrCat("not ended yet: ", CountText(proof.counts.tasks, "task"),
                      proof.sealed ? "" : " (more may follow)", ", ", proof.counts.ok, " ok, ",
                      proof.counts.failed, " failed; no problems so far");
}

std::string Line(const Proof& proof, uint64_t findings) {
  switch (proof.verdict) {
    case Verdict::kProven:
      return Proven(proof);
    case Verdict::kNotEnded:
      return NotEnded(proof);
    case Verdict::kForgotten:
      return absl::StrCat(
          "ended, but can no longer be proven because its results were deleted (disk ",
          "space, --keep, or fanmill prune); book.db reports ", Ends(proof));
    case Verdict::kWrong:
      return absl::StrCat("WRONG: ", CountText(findings, "problem"), " (",
                          CountText(proof.counts.tasks, "task"), ", ", Ends(proof), ")");
  }
  return "";
}

const char* VerdictName(Verdict verdict) {
  switch (verdict) {
    case Verdict::kProven:
      return "proven";
    case Verdict::kNotEnded:
      return "not_ended";
    case Verdict::kForgotten:
      return "forgotten";
    case Verdict::kWrong:
      return "wrong";
  }
  return "";
}

Json FindingJson(const Finding& finding) {
  const auto or_null = [](uint64_t number) { return number == 0 ? Json(nullptr) : Json(number); };
  return Json{{"rule", RuleName(finding.rule)},
              {"file", FileName(finding.file)},
              {"row", or_null(finding.row)},
              {"batch", or_null(finding.batch)},
              {"task", finding.task.has_value() ? Json(*finding.task + 1) : Json(nullptr)},
              {"text", Sentence(finding)}};
}

}  // namespace

std::string ToText(const Proofs& proofs) {
  std::string text;
  for (const Finding& finding : proofs.findings.shown()) {
    absl::StrAppend(&text, Sentence(finding), "\n");
  }
  if (const uint64_t hidden = proofs.findings.hidden()) {
    absl::StrAppend(&text, "and ", hidden, " more problems like these\n");
  }
  for (const Proof& proof : proofs.batches) {
    absl::StrAppend(&text, "batch ", proof.batch, ": ",
                    Line(proof, proofs.findings.CountOf(proof.batch)), "\n");
  }
  return text;
}

std::string ToJson(const Proofs& proofs) {
  Json json = {{"schema", kSchema},
               {"sound", proofs.findings.empty()},
               {"batches", Json::array()},
               {"findings", Json::array()},
               {"findings_not_shown", proofs.findings.hidden()}};
  for (const Proof& proof : proofs.batches) {
    json["batches"].push_back({{"batch", proof.batch},
                               {"verdict", VerdictName(proof.verdict)},
                               {"tasks", proof.counts.tasks},
                               {"ok", proof.counts.ok},
                               {"failed", proof.counts.failed},
                               {"cancelled", proof.counts.cancelled},
                               {"late", proof.late},
                               {"in_manifest", proof.in_manifest},
                               {"findings", proofs.findings.CountOf(proof.batch)}});
    if (proof.counts.withdrawn > 0) json["batches"].back()["withdrawn"] = proof.counts.withdrawn;
  }
  for (const Finding& finding : proofs.findings.shown()) {
    json["findings"].push_back(FindingJson(finding));
  }
  return json.dump(2) + "\n";
}

}  // namespace fanmill::verify
