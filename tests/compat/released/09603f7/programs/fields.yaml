apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: shop, image: "shop:v1"}]}
  strategy:
    blueGreen:
      activeService: shop
      previewService: shop-preview
      postPromotionAnalysis:
        templates: [{templateName: errors}]
---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: errors}
spec:
  metrics:
  - name: errors
    interval: 1m
    count: 10
    provider:
      plugin:
        bluegreen/prometheus:
          address: http://prometheus.example:9090
          queries:
            errors: sum(increase(http_requests_total{code=~"5.."}[1m]))
            requests: sum(increase(http_requests_total[1m]))
---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: shop}
spec:
  rolloutRef: {name: shop}
  closePreview: true
  after:
  - {name: payments, version: "2.0"}
  approvals:
  - {gate: business, minApprovals: 2, deadlineSeconds: 86400, onDeadline: abort}
  windows:
  - {kind: allow, schedule: "0 9 * * mon-thu", duration: 7h, timeZone: Europe/Berlin}
  - {kind: deny, from: "2040-12-20", to: "2041-01-02", timeZone: Europe/Berlin, description: year end}
  notify:
  - webhook: {url: "https://hooks.example/releases", format: event}
    events: [approvalNeeded, aborted, rolledBack, completed, unhealthy]
  - webhook:
      urlFrom: {secretKeyRef: {name: chat, key: url}}
  hooks:
    afterRetirement:
    - {name: contract, webhook: {url: "https://hooks.example/contract"}}
  metrics:
    errors:
      sequentialTest: {acceptableRate: 0.01, unacceptableRate: 0.05, falseAlarmRate: 0.01}
