- id: bluegreen-lint
  name: bluegreen lint
  description: Check changed Rollouts, RolloutPolicies and analysis templates, together with their related files.
  entry: bluegreen lint --changed
  language: python
  additional_dependencies: [".[cli]"]
  files: \.(ya?ml|json)$
  # One process gets all files. Parallel processes would each check, and report, the same related files.
  require_serial: true
