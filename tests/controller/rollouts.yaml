# Rollouts that use whatever there is. Their pods are ready at once, and their Jobs done.
apiVersion: v1
kind: Secret
metadata: {name: metrics}
stringData: {token: hush}
---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: smoke}
spec:
  args:
  - {name: token, valueFrom: {secretKeyRef: {name: metrics, key: token}}}
  metrics:
  - name: job
    provider:
      job:
        spec:
          template:
            metadata: {annotations: {test.bluegreen.dev/after: 0s}}
            spec: {containers: [{name: smoke, image: "smoke:v1"}]}
  - name: web
    successCondition: result.startsWith('ok')
    provider:
      web:
        url: http://127.0.0.1:8090/healthz # the controller's own
        headers: [{key: Authorization, value: "{{args.token}}"}]
---
apiVersion: argoproj.io/v1alpha1
kind: ClusterAnalysisTemplate
metadata: {name: well}
spec:
  metrics:
  - name: web
    successCondition: result.startsWith('ok')
    provider: {web: {url: http://127.0.0.1:8090/healthz}}
---
# Its template is a Deployment's, and analyses are asked before and after its promotion.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: app, image: "app:v1"}], terminationGracePeriodSeconds: 0}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: shop}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: shop-preview}
spec: {selector: {app: shop}, ports: [{port: 80}]}
---
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  replicas: 2
  revisionHistoryLimit: 0
  selector: {matchLabels: {app: shop}}
  workloadRef: {apiVersion: apps/v1, kind: Deployment, name: shop, scaleDown: onsuccess}
  strategy:
    blueGreen:
      activeService: shop
      previewService: shop-preview
      scaleDownDelaySeconds: 1
      prePromotionAnalysis: {templates: [{templateName: smoke}]}
      postPromotionAnalysis: {templates: [{templateName: well, clusterScope: true}]}
---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: shop}
spec: {rolloutRef: {name: shop}, settleSeconds: 0.1, drain: {minSeconds: 0}}
---
# Istio leads to it by a Service for each revision. Its template is a PodTemplate's.
apiVersion: v1
kind: PodTemplate
metadata: {name: till}
template:
  metadata: {labels: {app: till}}
  spec: {containers: [{name: app, image: "app:v1"}], terminationGracePeriodSeconds: 0}
---
apiVersion: v1
kind: Service
metadata: {name: till}
spec: {selector: {app: till}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: till-all}
spec: {selector: {app: till}, ports: [{port: 80}]}
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: till}
spec: {hosts: [till.example], http: [{route: [{destination: {host: till-all}}]}]}
---
apiVersion: bluegreen.dev/v1alpha1
kind: Rollout
metadata: {name: till}
spec:
  selector: {matchLabels: {app: till}}
  workloadRef: {apiVersion: v1, kind: PodTemplate, name: till}
  strategy: {blueGreen: {activeService: till, scaleDownDelaySeconds: 1}}
  policy:
    routers: [{istio: {virtualService: {name: till}, rootService: till-all}}]
    settleSeconds: 0.1
    drain: {minSeconds: 0}
---
# Istio leads to it by subsets, a step comes before each of its releases, and its settings are versioned.
apiVersion: v1
kind: ConfigMap
metadata: {name: desk, annotations: {bluegreen.dev/versioned: "true"}}
data: {mode: quick}
---
apiVersion: v1
kind: Service
metadata: {name: desk}
spec: {selector: {app: desk}, ports: [{port: 80}]}
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata: {name: desk}
spec: {host: desk, exportTo: [edge]}
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: desk}
spec: {hosts: [desk.example], gateways: [edge/public], http: [{route: [{destination: {host: desk}}]}]}
---
apiVersion: bluegreen.dev/v1alpha1
kind: Rollout
metadata: {name: desk}
spec:
  revisionHistoryLimit: 0
  selector: {matchLabels: {app: desk}}
  template:
    metadata: {labels: {app: desk}}
    spec:
      containers: [{name: app, image: "app:v1", envFrom: [{configMapRef: {name: desk}}]}]
      terminationGracePeriodSeconds: 0
  strategy: {blueGreen: {activeService: desk, scaleDownDelaySeconds: 1}}
  policy:
    routers: [{istio: {virtualService: {name: desk}, destinationRule: {name: desk}}}]
    settleSeconds: 0.1
    drain: {minSeconds: 0}
    hooks:
      beforePreview:
      - name: migrate
        job:
          spec:
            template:
              metadata: {annotations: {test.bluegreen.dev/after: 0s}}
              spec: {containers: [{name: migrate, image: "migrate:v1"}]}
