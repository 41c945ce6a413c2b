apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
      - name: shop
        image: {{ .Values.image }}
        lifecycle: {preStop: {sleep: {seconds: 5}}}
  strategy:
    blueGreen: {activeService: shop}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: # no selector: the controller sets it, so no other tool has to manage it
  ports: [{name: http, port: 80, targetPort: 8080}]
