"""The Kubernetes controller: reconciles the Rollout objects of a cluster, each with an engine of its own.

What always holds
    1. Nothing moves traffic or scales down unless the rules in `bluegreen.core.decide` ask for it on a live look of the
       engine. `cached_decision` says what the cache is good for.
    2. The record is in the status of the Rollout object, in the condition `bluegreen.dev/Record`, and is saved before
       anything acts, unless a look at the cluster would give it again. A write names the resourceVersion that it was
       made from; whoever loses the race looks again.
    3. Each object is reconciled by one task at a time, and fails alone: with back-off, and without delaying others.
    4. Only the leader writes, except for Events. Each write checks the lease, so that a stalled process writes nothing.
    5. An invalid spec closes the gates and nothing else: scaling, aborts and scale-downs go on.
    6. Events, metrics and AnalysisRun objects never hold up a release.

How one change of a Rollout object travels
    watch event -> informer (`backends.kubernetes.informer`) -> `Controller` enqueues the object, and all whose last
    reconcile depended on what has changed -> `workqueue` (one entry a key, delay, back-off, rate limit, fairness)
    -> `Reconciler.reconcile`:
        `status_records` reads the spec (`spec_reader`), the record, and what clients have requested through the status
        `cached_decision` decides from the cache. If nothing is to be done, only the status is updated (`write_pace`)
        else the engine (`engine_lifecycle`) takes a step: observe, decide, save the record with the status, act
        `analysis_runs.sync` writes the AnalysisRun objects, `pod_restarts` evicts pods for `spec.restartAt`
    -> requeue after so many seconds, or with the next change; a little later for one that is no news (`expectations`).
    The engine's events become Events, metrics and log lines (`observability`).

Leader election: `manager` starts everything. Every process fills its cache; `leader_election` says which one leads, and
only that one runs `Controller.lead`. A standby takes over within a second, after a crash within five.

Beside Rollouts, the controller reconciles AnalysisRuns that people create alone (`analysis_runs.standalone`), and
Services and Istio's routes that no Rollout names any more (`released_services`, `released_routes`).

Where to read on: `controller`, `reconciler`, `status_records`, then what a rollout may run into: `fallback_rollout`,
`argo_takeover`, `handover_to_argo`. `dry_run` takes the place of the reconciler with `--dry-run`, `install` makes the
manifests.
"""

from typing import TYPE_CHECKING

from bluegreen import deprecated_names

if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
