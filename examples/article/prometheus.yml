# Run prometheus --config.file=examples/article/prometheus.yml together with python -m examples.article.discovery
global:
  scrape_interval: 5s
scrape_configs:
- job_name: my-app
  file_sd_configs:
  - files: [targets.json]
    refresh_interval: 5s
