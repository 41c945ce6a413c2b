# The image that is built from deploy/Containerfile.
image: bluegreen:0.1.0
# The instance ID, if there are several controllers. The controller only manages rollouts with this ID in the label
# argo-rollouts.argoproj.io/controller-instance-id
instanceId: ""
# Create the ClusterRoles rollout-viewer, rollout-promoter and rollout-editor. Disable if another release owns them.
roles: true
# Create a ServiceMonitor. This requires the Prometheus Operator.
serviceMonitor: false
# Optional features. Each one grants the controller additional RBAC permissions.
features:
  # Layers of the kind `istio`
  istio: true
  # Hooks and metrics of the kind `job`
  job: true
  # `workloadRef` to a Deployment
  Deployment: true
  # `workloadRef` to a PodTemplate
  PodTemplate: true
  # Arguments of analyses, hooks and layers that come from a Secret
  Secret: true
  # Layers of the kind `gatewayApi`
  gatewayApi: false
  # Layers of the kind `ingressWeights`
  ingressWeights: false
