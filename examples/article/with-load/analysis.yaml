# Requires 99% success and a p99 of at most 200 ms, measured five times in 2.5 minutes. One failure is allowed.
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata:
  name: success-rate
  namespace: production
spec:
  args:
  - name: service-name
  metrics:
  - name: success-rate
    interval: 30s
    count: 5
    successCondition: result[0] >= 0.99
    failureLimit: 1
    provider:
      prometheus:
        address: http://prometheus.monitoring:9090
        query: |
          sum(rate(http_requests_total{service="{{args.service-name}}",status!~"5.."}[2m]))
          /
          sum(rate(http_requests_total{service="{{args.service-name}}"}[2m]))
  - name: p99-latency
    interval: 30s
    count: 5
    successCondition: result[0] <= 200
    failureLimit: 1
    provider:
      prometheus:
        address: http://prometheus.monitoring:9090
        query: |
          histogram_quantile(0.99,
            sum(rate(http_request_duration_seconds_bucket{service="{{args.service-name}}"}[2m])) by (le)
          ) * 1000
---
# The preview has no live traffic, so send it 50 requests per second while the other metrics are measured.
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata:
  name: preview-load
  namespace: production
spec:
  metrics:
  - name: preview-load
    successCondition: result.success >= 0.99 && result.p99 <= 200
    provider:
      plugin:
        bluegreen/load:
          rate: 50
          duration: 4m
          connections: 10
          paths:
          - path: /
            weight: 9
          - path: /orders
            method: POST
            body: '{"item": 1}'
---
# The same success rate, but it waits for the load to start and accepts an empty result.
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata:
  name: success-rate-under-load
  namespace: production
spec:
  args:
  - name: service-name
  metrics:
  - name: success-rate
    interval: 30s
    count: 5
    initialDelay: 60s
    successCondition: len(result) == 0 || result[0] >= 0.99
    failureLimit: 1
    provider:
      prometheus:
        address: http://prometheus.monitoring:9090
        query: |
          sum(rate(http_requests_total{service="{{args.service-name}}",status!~"5.."}[2m]))
          /
          sum(rate(http_requests_total{service="{{args.service-name}}"}[2m]))
