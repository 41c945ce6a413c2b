"""Runs Kubernetes Jobs during a release, as hooks (`Jobs`) and as measurements (`JobMetric`).

    job:
      metadata: {annotations: {team: shop}}
      spec:
        activeDeadlineSeconds: 900
        template:
          spec:
            containers:
            - {name: migrate, image: "shop:v2", command: [./migrate, --forward]}

Both use the format of Argo's `job` provider. A hook's Job is created only once for its key, even if it has since been
deleted. Each measurement creates a new Job.

`manifest` validates a Job and adds defaults, `completion` waits for its result, and `hooks` and `metric` build on them.
"""

from __future__ import annotations

from bluegreen.backends.kubernetes.jobs.hooks import Jobs
from bluegreen.backends.kubernetes.jobs.metric import FindRun, JobMetric, NoCluster, job_in

__all__ = ["FindRun", "JobMetric", "Jobs", "NoCluster", "job_in"]
