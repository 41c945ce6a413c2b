# Wrong: a single replica has to answer a load that is meant for two. With 50 requests per second for each replica
# (--assume capacity=50), a good build fails its check.
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  replicas: 4
  progressDeadlineSeconds: 120
  progressDeadlineAbort: true
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      containers:
      - name: shop
        image: shop:v1
  strategy:
    blueGreen:
      activeService: shop
      previewService: shop-preview
      prePromotionAnalysis:
        templates: [{templateName: errors}, {templateName: load}]
      postPromotionAnalysis:
        templates: [{templateName: errors-live}]
      previewReplicaCount: 1
      scaleDownDelaySeconds: 120
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{port: 8080}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-preview}
spec:
  selector: {app: shop}
  ports: [{port: 8081, targetPort: 8080}]
---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: errors}
spec:
  metrics:
  - name: errors
    interval: 10s
    count: 3
    failureLimit: 1
    successCondition: result[0] < 0.01
    provider:
      prometheus:
        address: http://prometheus:9090
        query: error_share{service="shop-preview"}
---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: errors-live}
spec:
  metrics:
  - name: errors-live
    interval: 10s
    count: 5
    failureLimit: 1
    successCondition: result[0] < 0.01
    provider:
      prometheus:
        address: http://prometheus:9090
        query: error_share{service="shop"}
---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: shop}
spec:
  rolloutRef: {name: shop}
  metrics:
    errors: {onNoData: fail}
    errors-live: {onNoData: fail}
  hooks:
    beforePromotion:
    - name: smoke
      command: [./smoke-test]
      deadlineSeconds: 60
      onDeadline: abort
---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: load}
spec:
  metrics:
  - name: load
    successCondition: result.success >= 0.99
    provider:
      plugin:
        bluegreen/load: {rate: 80, duration: 20s}
