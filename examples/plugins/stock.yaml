apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: stock}
spec:
  metrics:
  - name: shirts
    successCondition: result > 0
    provider:
      stock:
        url: http://127.0.0.1:8000/items
        item: shirt
        key: {secretKeyRef: {name: stock, key: token}}
