"""Runs Kubernetes Jobs during a release, as hooks (`Jobs`) and as measurements (`JobMetric`).

    job:
      metadata: {annotations: {team: shop}}
      spec:
        activeDeadlineSeconds: 900
        template:
          spec:
            containers:
            - {name: migrate, image: "shop:v2", command: [./migrate, --forward]}

Both use the format of Argo's `job` provider. Each run of a hook creates its Job only once, and does not recreate the
Job if it is deleted. Each measurement creates a new Job.

The module `manifest` validates a Job and adds defaults, and `completion` waits for its result. The modules `hooks` and
`metric` build on those two. `running_pods` tells when a hook has stopped.
"""

from __future__ import annotations

from bluegreen.backends.kubernetes.jobs.hooks import Jobs as Jobs
from bluegreen.backends.kubernetes.jobs.metric import JobMetric as JobMetric
from bluegreen.backends.kubernetes.jobs.metric import NoCluster as NoCluster
