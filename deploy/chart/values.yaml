# The image that is built from deploy/Containerfile.
image: bluegreen:0.3.0
# The Secrets for pulling a private image, such as [{name: registry}].
imagePullSecrets: []
# The container's environment variables, each with `name`, and `value` or `valueFrom`.
env: []
# The container's requests and limits. Empty means the requests that `bluegreen install` prints, and no limits.
resources: {}
# The nodes that the pods may run on, as in a pod spec.
nodeSelector: {}
tolerations: []
affinity: {}
serviceAccount:
  # Annotations of the controller's ServiceAccount, for example to give it a cloud role.
  annotations: {}
# The instance ID, if there are several controllers. The controller only manages rollouts with this ID in the label
# argo-rollouts.argoproj.io/controller-instance-id
instanceId: ""
# The name of the leader election Lease. Empty means bluegreen-controller. While a change is rolled out, the old and the
# new pods both lead, so scale the controller to 0 first.
leaseName: ""
# The duration of that Lease, in seconds. Empty means the controller's default.
leaseDuration: ""
# The IP address for metrics and health checks. Empty means all addresses. A loopback address disables the pods' probes.
metricsAddress: ""
# The namespace of Argo's notification ConfigMap and Secret. Empty means the release's, or else argo-rollouts.
notificationNamespace: ""
# Also use the notification ConfigMap and Secret in each Rollout's namespace.
selfServiceNotifications: false
# Create the ClusterRoles rollout-viewer, rollout-promoter and rollout-editor. Disable if another release owns them.
roles: true
# Create a ServiceMonitor. This requires the Prometheus Operator.
serviceMonitor: false
# Optional features. Each one grants additional RBAC permissions. `approvals` also installs a CRD, two
# admission policies and the ClusterRole rollout-approver, unless they exist already.
features:
  # Routers of kind `istio`
  istio: true
  # Hooks and metrics of kind `job`
  job: true
  # `workloadRef` to a Deployment
  Deployment: true
  # `workloadRef` to a PodTemplate
  PodTemplate: true
  # Values from a Secret in analyses, hooks, routers and `notify`
  Secret: true
  # Argo's notifications
  notifications: true
  # Routers of kind `gatewayApi`
  gatewayApi: false
  # Routers of kind `ingressWeights`
  ingressWeights: false
  # `approvals` in a policy, on Kubernetes 1.30 or newer
  approvals: false
  # All authenticated accounts may read ReleaseCalendars, which every release needs
  calendar-readers: true
