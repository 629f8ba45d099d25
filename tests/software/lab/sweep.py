"""Does the work of `python -m lab.train` on the cluster."""
import fanmill
from lab.train import options, train

with fanmill.connect() as cluster:
    with fanmill.Executor(cluster=cluster, software=True, send=["."], min_workers=2) as pool:
        print(*pool.map(train, options.rates), sep="\n")
