"""The lint rules that the manifest reader and the backends' checks report. They are the end of `table.RULES`."""

from __future__ import annotations

from typing import Final

from bluegreen.lint.rule import Rule

READER_RULES: Final = (
    Rule(
        "after-version",
        "`version` in `after`, and the dependency's pod template if it is in these files",
        "the gate cannot pass, because the label app.kubernetes.io/version is missing, lower, or not a version",
        "correct the version, or set the label in the dependency's pod template",
    ),
    Rule(
        "after-unknown",
        "`name` and `namespace` in `after`",
        "the dependency is not in these files, but a rollout with a similar name or in another namespace is",
        "correct the name or the namespace",
    ),
    Rule(
        "other-service",
        "the queries of both analyses",
        "a pre-promotion query targets the active Service, or a post-promotion query targets the preview Service",
        "query the preview Service before the promotion, and the active Service after it",
    ),
    Rule(
        "nothing-judged",
        "the conditions of a metric",
        "the metric has no conditions, so every measurement succeeds; or a condition does not depend on `result`",
        "add a condition that uses `result`",
    ),
    Rule(
        "ignored-condition",
        "the conditions of a `job` metric",
        "the condition treats the Job's `result` as a single value, so it is ignored",
        "remove the condition, or use a field such as `result.exitCode`",
    ),
    Rule(
        "hardly-fails",
        "`failureLimit` and `count`",
        "failureLimit is not less than count, so a single successful measurement passes the metric",
        "lower failureLimit",
    ),
    Rule(
        "ratio-above-one",
        "conditions, and queries that divide some requests by all requests",
        "the measured value is a ratio from 0 to 1, but the condition compares it with a number above 1",
        "write a fraction: 0.05 means 5%",
    ),
    Rule(
        "median-only",
        "a metric that has a `comparison` and no condition",
        "the metric compares only medians, so a build that fails badly in a minority of the measurements passes",
        "add a condition with an absolute limit on result.preview, or use a sequentialTest for errors",
    ),
    Rule(
        "same-data",
        "the query of a metric that has a `comparison`",
        "both revisions get the same data, so the comparison is always Inconclusive",
        "select the revision in the query with {{{{revision}}}}",
    ),
    Rule(
        "overlapping-windows",
        "the Prometheus queries of a sequential test, and the metric's `interval`",
        "a query's range is longer than the interval, or it has no range, so requests are counted more than once",
        "use increase() with a range that equals the interval",
    ),
    Rule(
        "rate-for-count",
        "the Prometheus queries or `scrape` series of a sequential test",
        "the query gives a rate per second, but the sequential test needs a number of requests",
        "use increase() instead of rate()",
    ),
    Rule(
        "all-dry-run",
        "`dryRun`",
        "every metric is in dry-run mode, so the analysis cannot fail",
        "remove at least one metric from dryRun",
    ),
    Rule(
        "unused-argument",
        "the arguments of an analysis",
        "no template declares the argument, so it has no effect",
        "declare the argument in a template, or remove the argument",
    ),
    Rule(
        "endless",
        "`interval` and `count` in a template that no Rollout in these files uses",
        "without a count the metric is measured forever, so a blue-green release cannot use it",
        "set a count, for example count: 5",
    ),
    Rule(
        "list-for-value",
        "the conditions of a dry-run metric, and the result type of its query",
        "the query returns a list, but the condition expects a single value",
        "write result[0] instead of result",
    ),
    Rule(
        "unknown-result-field",
        "the conditions of a `load`, `scrape` or `command` metric, or of one with named queries",
        "the condition reads a field that the provider's result does not have",
        "correct the field's name",
    ),
    Rule(
        "needs-plugin-form",
        "`queries` of the `prometheus` provider",
        "Argo's CRDs do not have this field, so a cluster with those CRDs rejects or drops it",
        "write the provider under plugin, as bluegreen/prometheus",
    ),
    Rule(
        "needs-program",
        "the `function` provider",
        "the function provider only works in a Python program that imports bluegreen",
        "use command: {{argv: [PROGRAM]}} instead",
    ),
    Rule(
        "only-tells",
        "a webhook at `afterPromotion` without `onFailure`",
        "the webhook is treated as a notification: if it fails, the new revision stays live",
        "set onFailure: abort if the webhook checks the release, otherwise onFailure: continue",
    ),
    Rule(
        "plain-text-secret",
        "the URLs, headers and commands of `notify`",
        "a Slack, Discord, Teams or Google Chat webhook URL, or a header such as Authorization, is in plain text",
        "put it in a Secret, and use urlFrom or valueFrom",
    ),
    Rule(
        "not-inserted",
        "the `command` and `env` of `notify`",
        "a variable with free text, such as `$(BLUEGREEN_WHY)`, is never inserted",
        "read the variable from the environment",
    ),
    Rule(
        "notification-service",
        "the `service.*` keys of Argo's notification ConfigMap, and its Secret",
        "bluegreen lacks this type of service, Slack has no token, or the Secret lacks a key that the service uses",
        "use slack, webhook or a plugin; set token; add the key to the Secret",
    ),
    Rule(
        "notification-template",
        "the `template.*` keys, rendered for an example of a blue-green Rollout",
        "the template fails, prints `<no value>`, reads an unknown name, or has a webhook part for an unknown service",
        "correct the template",
    ),
    Rule(
        "notification-trigger",
        "the `trigger.*` keys",
        "the trigger never fires, reads a field or a phase that does not exist, or sends an unknown template",
        "correct the trigger",
    ),
    Rule(
        "notification-subscription",
        "the keys `subscriptions` and `defaultTriggers`, and the Rollouts' subscription annotations",
        "the subscription names an unknown trigger or service, or no trigger; or it names a webhook for which the "
        "trigger's templates define no request",
        "correct the name, or add the key to the ConfigMap; add `webhook.NAME` to a template",
    ),
    Rule(
        "not-in-files",
        "references to Services, templates and arguments",
        "the referenced object is not in these files, so it could not be checked",
        "pass all related files: -f FILE -f FILE",
    ),
    Rule(
        "unknown-field",
        "the pod template, checked against the Kubernetes API schema",
        "Kubernetes does not know this field; it is passed on unchanged",
        "correct the field's name or location",
    ),
    Rule(
        "window-never-ends",
        "each `deny` window of a policy",
        "the window has neither `to` nor a schedule",
        "add `to`, or use `bluegreen freeze`",
    ),
    Rule(
        "window-over",
        "`to` of each release window, and the clock",
        "the window is over",
        "remove it, or change its dates",
    ),
    Rule(
        "window-unquoted-date",
        "`from` and `to` of each release window",
        "tools such as kustomize rewrite an unquoted date as a time in UTC",
        "put the date in quotes",
    ),
    Rule(
        "window-midnight-utc",
        "`to` and `timeZone` of each release window",
        "`to` is midnight UTC, as after a YAML tool has rewritten a date, so the window ends early",
        "write a date in quotes, or a time without an offset",
    ),
    Rule(
        "given-twice",
        "field names",
        "a field appears twice with the same value",
        "remove one of the two keys",
    ),
    Rule(
        "merge-order",
        "YAML merge keys",
        "a field comes before a merge key that also sets it, so kubectl uses another value than bluegreen",
        "write << once, as the first key of its mapping",
    ),
    Rule(
        "selects-role",
        "the Services' selectors, `activeMetadata` and `previewMetadata`",
        "the Service selects a label that pods get only after it routes to them, so the Service briefly has no "
        "endpoints at each promotion",
        "select only labels from the rollout's pod template",
    ),
    Rule(
        "ignored",
        "cluster-only fields on a single machine; `restartAt` on a cluster without the controller",
        "the field is ignored in this environment",
        "remove the field, or keep it for other environments",
    ),
    Rule(
        "needs-supervisor",
        "routers that use pod addresses; the controller does not report this rule",
        "after `bluegreen run` ends, the gateway keeps the addresses of pods that Kubernetes replaces",
        "keep the controller or `bluegreen serve` running",
    ),
    Rule(
        "cannot-start",
        "the programs of replicas, probes, hooks and `notify` on a single machine",
        "the program cannot be started on this machine at the moment",
        "build or install the program, or give its path",
    ),
)
