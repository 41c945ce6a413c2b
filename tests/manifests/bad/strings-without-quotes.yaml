apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata:
  name: shop
spec:
  replicas: 010
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop, on: call, commit: 12e5}
    spec:
      containers:
      - name: shop
        image: shop:v1
        args: [--at, 1:30, --most, 1_000]
        env:
        - {name: DEBUG, value: off}
        - {name: PIN, value: 0123}
  strategy:
    blueGreen:
      activeService: shop
      previewService: shop-preview
      autoPromotionEnabled: no
---
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: {app: shop}
  ports:
  - port: 8080
---
apiVersion: v1
kind: Service
metadata:
  name: shop-preview
spec:
  selector: {app: shop}
  ports:
  - port: 8081
    targetPort: 8080
