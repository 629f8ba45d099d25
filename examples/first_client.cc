// A client: runs ./first_tool on three values, in the cluster of `fanmill up`.
#include <fanmill/client.h>

#include <iostream>

int main() try {
  fanmill::Cluster cluster;
  fanmill::Batch batch = cluster.Submit({.tool = {"./first_tool"}}, {"stressed", "drawer", ""});
  for (const fanmill::Result& result : batch.Results()) {
    std::cout << result.task << ' ' << (result.ok() ? result.value : result.error) << '\n';
  }
} catch (const fanmill::Error& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
