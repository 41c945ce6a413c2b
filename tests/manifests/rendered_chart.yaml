---
# Source: platform/templates/rollout.yaml
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata:
  name: shop
  labels: &labels
    helm.sh/chart: platform-1.4.2
    app.kubernetes.io/name: shop
    app.kubernetes.io/instance: prod
    app.kubernetes.io/version: "1.16.0"
    app.kubernetes.io/managed-by: Helm
spec:
  replicas: 3
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: shop
  template:
    metadata:
      labels: *labels
      annotations:
        prometheus.io/scrape: "true"
    spec:
      serviceAccountName: shop
      securityContext:
        runAsNonRoot: true
      containers:
        - name: app
          image: "registry.example/shop:1.16.0"
          imagePullPolicy: IfNotPresent
          ports:
            - name: http
              containerPort: 8080
          env:
            - name: SETTING_0
              value: "some value 0"
            - name: SETTING_1
              value: "some value 1"
            - name: SETTING_2
              value: "some value 2"
            - name: SETTING_3
              value: "some value 3"
            - name: SETTING_4
              value: "some value 4"
            - name: SETTING_5
              value: "some value 5"
            - name: SETTING_6
              value: "some value 6"
            - name: SETTING_7
              value: "some value 7"
            - name: SETTING_8
              value: "some value 8"
            - name: SETTING_9
              value: "some value 9"
            - name: SETTING_10
              value: "some value 10"
            - name: SETTING_11
              value: "some value 11"
          readinessProbe:
            httpGet:
              path: /healthz
              port: http
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
  strategy:
    blueGreen:
      activeService: shop
      previewService: shop-preview
      prePromotionAnalysis:
        templates:
          - templateName: shop-errors
        args:
          - name: service
            value: shop-preview
---
apiVersion: v1
kind: Service
metadata:
  name: shop
  labels:
    helm.sh/chart: platform-1.4.2
    app.kubernetes.io/name: shop
spec:
  type: ClusterIP
  ports:
    - port: 80
      targetPort: http
      name: http
  selector:
    app.kubernetes.io/name: shop
---
apiVersion: v1
kind: Service
metadata:
  name: shop-preview
  labels:
    helm.sh/chart: platform-1.4.2
    app.kubernetes.io/name: shop
spec:
  type: ClusterIP
  ports:
    - port: 80
      targetPort: http
      name: http
  selector:
    app.kubernetes.io/name: shop
---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata:
  name: shop-errors
spec:
  args:
    - name: service
  metrics:
    - name: errors
      interval: 1m
      count: 5
      failureLimit: 1
      successCondition: result[0] < 0.01
      provider:
        prometheus:
          address: http://prometheus.monitoring:9090
          query: sum(rate(errors{service="{{args.service}}"}[1m])) / sum(rate(requests{service="{{args.service}}"}[1m]))
---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata:
  name: shop
spec:
  rolloutRef:
    name: shop
  drain:
    minSeconds: 15
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop
spec:
  rules:
    - host: shop.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: shop
                port:
                  name: http
