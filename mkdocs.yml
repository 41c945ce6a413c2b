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
      - tutorials/kubernetes.md
      - tutorials/one-machine.md
      - tutorials/automatic-rollback.md
      - tutorials/policy-test.md
  - How-to:
      - Operate:
          - how-to/runbook.md
          - how-to/troubleshooting.md
          - how-to/backup-and-restore.md
          - how-to/upgrade.md
      - Release:
          - how-to/release-from-ci.md
          - how-to/schema-changes.md
          - how-to/previews.md
          - how-to/windows-and-approvals.md
      - Set up:
          - how-to/install-controller.md
          - how-to/migrate.md
          - how-to/run-on-a-server.md
      - Program:
          - how-to/use-the-library.md
          - how-to/test-a-policy.md
          - how-to/extend.md
  - Reference:
      - Command line:
          - reference/cli.md
          - reference/exit-codes.md
          - reference/lint.md
          - reference/verify.md
          - reference/backtest.md
          - reference/migrations.md
      - Manifests:
          - reference/manifests.md
          - reference/analysis.md
          - reference/conditions.md
          - reference/providers.md
          - reference/hooks.md
          - reference/notifications.md
      - Backends:
          - reference/kubernetes.md
          - reference/rbac.md
          - reference/monitoring.md
          - reference/local-backend.md
      - Routers:
          - reference/routers/README.md
          - reference/routers/kubernetes.md
          - reference/routers/proxies.md
          - reference/routers/webhook.md
          - reference/routers/experimental.md
      - Python API:
          - reference/api/README.md
          - reference/api/engine.md
          - reference/api/state-machine.md
          - reference/api/adapters.md
          - reference/api/testing.md
      - reference/known-limits.md
      - reference/limits.md
  - Explanation:
      - explanation/lifecycle.md
      - explanation/differences-from-argo.md
      - explanation/benchmarks.md
