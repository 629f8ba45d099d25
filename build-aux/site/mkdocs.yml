# The manual as a web site; ./manual builds it. hooks.py adds the pages, under their paths in the checkout.
site_name: Fanmill
docs_dir: static
site_dir: ../../build/site
use_directory_urls: false
hooks: [hooks.py]
extra_css: [site.css]
extra: {generator: false}

theme:
  name: material
  font: false
  features: [navigation.tabs, navigation.sections, navigation.footer, content.code.copy]
  palette: {primary: indigo}

plugins:
  - search: {separator: '[\s,:=/()]+'}  # Without the hyphen, --after-each stays one word.

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # The anchors are those of plain Markdown viewers, which keep each hyphen.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

nav:
  - Start:
      - Overview: README.md
      - docs/README.md
      - docs/INSTALL.md
      - docs/TUTORIAL.md
      - docs/CHOOSING.md
      - docs/TASKS.md
      - docs/COMPARISON.md
      - CHANGELOG.md
  - Guides:
      - docs/RECIPES.md
      - Run tasks:
          - docs/RUN.md
          - docs/VALUES.md
          - docs/CONTINUE.md
          - docs/PIPE.md
          - docs/PIPELINES.md
          - docs/PIPELINE-RECIPES.md
          - docs/ESTIMATING.md
      - Use a cluster:
          - docs/CLUSTER.md
          - docs/BATCHES.md
          - docs/FILES.md
          - docs/LONG-TASKS.md
          - docs/OBJECTS.md
          - docs/SOFTWARE.md
          - docs/OPERATING.md
          - docs/SHARING.md
          - docs/SEVERAL-HOSTS.md
          - docs/TEAM.md
          - docs/BOOT.md
          - docs/FROM-SLURM.md
          - docs/SEEING.md
      - Operate:
          - docs/STORAGE.md
          - docs/SCHEDULERS.md
          - docs/KUBERNETES.md
          - docs/LAPTOP.md
          - docs/RELAY.md
          - docs/DOCTOR.md
      - Program:
          - docs/PYTHON.md
          - docs/PYTHON-BATCHES.md
          - docs/WINDOWS-MACOS.md
          - docs/CPP.md
          - docs/TOOLS.md
  - Reference:
      - Topics: docs/REFERENCE.md
      - General:
          - docs/reference/commands.md
          - docs/reference/exit-codes.md
          - docs/reference/variables.md
          - docs/reference/values.md
          - docs/reference/settings.md
          - docs/reference/guarantees.md
          - docs/reference/limits.md
          - docs/reference/versions.md
          - docs/FROM-PARALLEL.md
      - Performance:
          - Overview: docs/PERFORMANCE.md
          - docs/performance/tasks.md
          - docs/performance/python.md
          - docs/performance/files.md
          - docs/performance/links.md
          - docs/performance/pipelines.md
          - docs/performance/fleets.md
          - docs/performance/reports.md
          - docs/performance/operation.md
      - Runs:
          - docs/reference/run.md
          - docs/reference/continue.md
          - docs/reference/pipe.md
      - Batches and pipelines:
          - docs/reference/batches.md
          - docs/reference/exec.md
          - docs/reference/operating.md
          - docs/reference/report.md
          - docs/reference/findings.md
          - docs/reference/dashboard.md
          - docs/reference/retry.md
          - docs/reference/resources.md
          - docs/reference/several-hosts.md
          - docs/reference/mpi.md
          - docs/reference/order.md
          - docs/reference/pipelines.md
          - docs/reference/pipeline-settings.md
          - docs/reference/pipeline-inputs.md
          - docs/reference/pipeline-files.md
          - docs/reference/pipeline-runs.md
          - docs/reference/pipeline-costs.md
      - Files and software:
          - docs/reference/files.md
          - docs/reference/checkpoints.md
          - docs/reference/own-folders.md
          - docs/reference/transfers.md
          - docs/reference/remote.md
          - docs/reference/software.md
          - docs/reference/containers.md
      - Clusters:
          - docs/reference/cluster.md
          - docs/reference/hosts.md
          - docs/reference/schedulers.md
          - docs/reference/slurm.md
          - docs/reference/slurm-steps.md
          - docs/reference/slurm-queries.md
          - docs/reference/scheduler-scripts.md
          - docs/reference/kubernetes.md
          - docs/reference/remote-env.md
          - docs/reference/network.md
          - docs/reference/links.md
          - docs/reference/relay.md
          - docs/reference/doctor.md
          - docs/reference/tickets.md
          - docs/reference/confinement.md
          - docs/reference/secrets.md
          - docs/reference/usage.md
          - docs/reference/backup.md
          - docs/reference/lost-files.md
          - docs/reference/restart.md
          - docs/reference/services.md
          - docs/reference/storage.md
          - deploy/README.md
      - Programs:
          - docs/reference/executor.md
          - docs/reference/executor-state.md
          - docs/reference/python-random.md
          - docs/reference/executor-cluster.md
          - docs/reference/python-batches.md
          - docs/reference/python-functions.md
          - docs/reference/windows-macos.md
          - docs/reference/cpp.md
          - docs/reference/tools.md
  - Internals:
      - docs/ARCHITECTURE.md
      - CONTRIBUTING.md
      - proto/PROTOCOL.md
      - docs/FAULTS.md
      - docs/ZEROMQ.md
      - Design:
          - lib/core/DESIGN.md
          - lib/journal/DESIGN.md
          - archive/DESIGN.md
          - ventilator/DESIGN.md
          - batch/DESIGN.md
          - worker/DESIGN.md
          - lib/transfer/DESIGN.md
          - worker/files/DESIGN-snapshots.md
          - lib/remote/DESIGN.md
          - lib/software/DESIGN.md
          - worker/tool/DESIGN.md
          - lib/net/DESIGN.md
          - worker/files/DESIGN-confinement.md
          - lib/core/flow/DESIGN.md
          - cli/local/DESIGN.md
          - pipeline/DESIGN.md
          - fleet/DESIGN.md
          - slurm/DESIGN.md
          - monitor/DESIGN.md
          - lib/report/DESIGN.md
          - lib/api/DESIGN.md
          - build-aux/DESIGN.md
