site_name: bluegreen
site_description: Blue-green releases as a Python library, with a CLI and a Kubernetes controller
site_dir: build/site
strict: true
exclude_docs: requirements.lock

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false # the site loads nothing from other hosts
  logo: assets/logo.svg
  favicon: assets/logo.svg
  palette:
    primary: blue grey
    accent: teal
  features:
    - content.code.copy
    - navigation.footer
    - navigation.indexes
    - navigation.tabs
    - search.highlight
    - search.suggest

extra_css: [assets/site.css]
extra_javascript: [assets/copy-commands.js]

markdown_extensions:
  - tables
  - toc: {permalink: true, toc_depth: 4}
  - pymdownx.highlight
  - pymdownx.superfences

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [.]
          options:
            docstring_style: null # docstrings are plain Markdown
            extensions: [tests/manual/griffe_extension.py]
            filters: ["!^_"]
            heading_level: 3
            line_length: 90
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            show_if_no_docstring: true
            show_root_heading: true
            show_signature_annotations: true
            show_source: false
            show_symbol_type_heading: true

nav:
  - Start:
      - Overview: README.md
      - install.md
      - concepts.md
  - Tutorials:
      - tutorials/web-app.md
      - tutorials/django.md
      - tutorials/controller.md
      - tutorials/automatic-rollback.md
      - tutorials/policy-test.md
      - tutorials/tune-a-policy.md
  - How-to:
      - Release:
          - how-to/release-from-ci.md
          - how-to/github-and-gitlab.md
          - how-to/dependent-services.md
          - how-to/check-manifests.md
          - how-to/schema-changes.md
          - how-to/nginx-and-tls.md
          - how-to/systemd.md
          - how-to/kubernetes-without-controller.md
          - how-to/restrict-preview.md
          - how-to/previews-calling-previews.md
          - how-to/workers-and-sessions.md
      - Run the controller:
          - how-to/install-controller.md
          - how-to/migrate-from-argo.md
          - how-to/migrate-from-deployment.md
          - how-to/gitops.md
          - how-to/require-approvals.md
          - how-to/monitor-controller.md
          - how-to/argo-notifications.md
      - Operate:
          - how-to/dashboard.md
          - how-to/runbook.md
          - how-to/release-windows.md
          - how-to/backup-and-restore.md
          - how-to/upgrade.md
          - how-to/troubleshooting.md
      - Program:
          - how-to/use-the-library.md
          - how-to/test-a-policy.md
          - how-to/kopf-operator.md
          - how-to/custom-controller.md
          - how-to/custom-gate.md
          - how-to/custom-router.md
          - how-to/custom-provider.md
          - how-to/custom-backend.md
  - Reference:
      - Command line:
          - reference/cli.md
          - reference/exit-codes.md
          - reference/reports.md
          - reference/verify.md
          - reference/backtest.md
          - reference/csv-files.md
          - reference/migrations.md
      - Python API:
          - reference/api/README.md
          - reference/api/engine.md
          - reference/api/rollout.md
          - reference/api/state-machine.md
          - reference/api/backends.md
          - reference/api/adapters.md
          - reference/api/controller.md
          - reference/api/testing.md
          - reference/api/backtest.md
          - reference/api/migrations.md
          - reference/api/errors.md
          - reference/api/low-level.md
      - Manifests:
          - reference/manifests.md
          - reference/analysis.md
          - reference/conditions.md
          - reference/notification-templates.md
          - reference/hooks.md
          - reference/notifications.md
          - reference/jobs.md
          - reference/lint.md
      - Backends:
          - reference/local-backend.md
          - reference/local-secrets.md
          - reference/kubernetes-backend.md
      - Controller:
          - reference/controller.md
          - reference/rbac.md
          - reference/metrics.md
      - Routers:
          - reference/routers/README.md
          - reference/routers/service.md
          - reference/routers/istio.md
          - reference/routers/gateway-api.md
          - reference/routers/ingress-weights.md
          - reference/routers/haproxy.md
          - reference/routers/nginx.md
          - reference/routers/envoy.md
          - reference/routers/traefik.md
          - reference/routers/kong.md
          - reference/routers/alb.md
          - reference/routers/google-cloud.md
          - reference/routers/webhook.md
      - Metric providers:
          - reference/providers/README.md
          - reference/providers/prometheus.md
          - reference/providers/web.md
          - reference/providers/scrape.md
          - reference/providers/load.md
          - reference/providers/graphite.md
          - reference/providers/influxdb.md
          - reference/providers/cloudwatch.md
          - reference/providers/datadog.md
          - reference/providers/job.md
          - reference/providers/command.md
          - reference/providers/function.md
      - Testing:
          - reference/trace-scripts.md
          - reference/conformance.md
      - reference/custom-loops.md
      - reference/limits.md
      - reference/support-matrix.md
  - Explanation:
      - explanation/guarantees.md
      - explanation/release-lifecycle.md
      - explanation/differences-from-argo.md
      - explanation/migration-effects.md
      - explanation/benchmarks.md
