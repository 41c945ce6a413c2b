# Defaults for every Rollout in a namespace. A Rollout's own RolloutPolicy overrides them.
#   bluegreen lint -f examples/minimal.yaml -f examples/defaults.yaml
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata:
  name: defaults
spec:
  defaultFor: namespace # or cluster, if this object is in the controller's namespace
  settleSeconds: 5 # time for proxies in front of the Services to pick up a change
  drain: {minSeconds: 30, maxSeconds: 600}
  layerDeadlineSeconds: 60
  onFailure: freeze # if a release fails after going live, wait for an operator
  metrics:
    "*": {onNoData: fail, minSamples: 3}
