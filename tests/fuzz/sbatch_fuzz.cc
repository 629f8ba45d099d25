// Job scripts: an accepted one gives a valid batch, and lines after the first command change
// nothing. The times and formats of the queries read the same input.
#include <algorithm>

#include "lib/core/check.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "slurm/query/line_format.h"
#include "slurm/query/past_time.h"
#include "slurm/sbatch/request.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {("#!/bin/sh\n#SBATCH -J 'a b' --time=1-2:3 -c2 # why\n\n#SBATCH --mem 1GB -o "
           "\"%x\\\"\"\ntrue\n"),
          ("#!/bin/sh\n#SBATCH -a 1-9:2,4%3 --gres=gpu:a100:2 -N1-2 --ntasks-per-node 2 "
           "--mem-per-cpu=9\n"),
          "#!/bin/sh\n#SBATCH -Hw b -xn[01-03],d -C (a|b)&c --gpus-per-task=1 --open-mode=append\n",
          "#!/bin/sh\n#SBATCH -t9 --signal=B:USR1@90 -G2 --ntasks-per-gpu=2 -O -L a\n",
          "01/31/26-2:30PM",
          "now-2days",
          "Name:.9;,State"};
}

bool Holds(std::string_view input) {
  const std::string text(input);
  const auto format = slurm::LineFormat::ParseLong(text, {"Name", "State"}, "jT", "");
  if (format.ok()) FANMILL_CHECK(format->Line([](size_t) { return "cell"; }).ends_with('\n'));
  if (slurm::ParsePastTime(text, 1'800'000'000).has_value() || format.ok()) return true;
  // A range with millions of indexes would take all the time.
  const auto is_digit = [](char next, char) { return next >= '0' && next <= '9'; };
  if (!std::ranges::search_n(text, 5, '0', is_digit).empty() &&
      text.find("-a") != std::string::npos)
    return false;
  const auto job = slurm::ReadRequest({}, {"job", text});
  if (!job.ok()) return false;
  const pb::Spec& spec = job->spec;
  FANMILL_CHECK(WhyInvalid(spec.needs()) == nullptr && spec.needs().cpus() > 0);
  FANMILL_CHECK(IsUtf8(spec.name()) && IsUtf8(spec.job().array()));
  FANMILL_CHECK(slurm::ParseArray(spec.job().array()).value_or(slurm::Array()).indexes ==
                job->array.indexes);
  const auto longer = slurm::ReadRequest({}, {"job", text + " \ntrue\n#SBATCH --begin\n"});
  FANMILL_CHECK(longer.ok() && longer->resources.variables == job->resources.variables);
  return true;
}

}  // namespace fanmill::fuzz
