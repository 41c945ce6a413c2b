apiVersion: bluegreen.dev/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers: [{name: shop, image: "shop:v1"}]
  strategy: {blueGreen: {activeService: shop}}
  policy:
    approvals:
    - {gate: business, minApprovals: 2, deadlineSeconds: 86400, onDeadline: abort}
    - {gate: security}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{port: 80}]
