"""The controller's Kubernetes Events, metrics, log and health checks. None of them can block a release.

`rollout_events` derives Kubernetes Events from the events of each rollout's engine. `event_recorder` writes them, and
`metrics` counts them. `log` writes a line for each phase change. `release_durations` times releases,
`release_counter` counts their outcomes, and `object_metrics` holds the per-object metrics. `exposition` writes the
Prometheus text format, and `http_server` serves /metrics, /healthz and /readyz.
"""
