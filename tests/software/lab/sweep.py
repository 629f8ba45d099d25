"""Does the work of `python -m lab.train` on the cluster."""
import fanmill
from lab.train import options, train

# The hosts lack the program's directory, so `cwd` names one that they have.
with fanmill.connect() as cluster, fanmill.Executor(
        cluster=cluster, software=True, send=["."], cwd="/", min_workers=2) as pool:
    print(*pool.map(train, options.rates), sep="\n")
