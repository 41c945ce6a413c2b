{{- if dig "approvals" false (.Values.features | default dict) }}
{{- $found := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "rolloutapprovals.bluegreen.dev" }}
{{- if or (not $found) (and (eq .Release.Name (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found)) (eq .Release.Namespace (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $found))) }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: rolloutapprovals.bluegreen.dev
  annotations: {helm.sh/resource-policy: keep}
spec:
  group: bluegreen.dev
  scope: Namespaced
  names: {kind: RolloutApproval, listKind: RolloutApprovalList, plural: rolloutapprovals, singular: rolloutapproval}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    additionalPrinterColumns:
    - {name: Rollout, type: string, jsonPath: .spec.rollout}
    - {name: Revision, type: string, jsonPath: .spec.revision}
    - {name: Attempt, type: integer, jsonPath: .spec.attempt}
    - {name: Gate, type: string, jsonPath: .spec.gate}
    - {name: Decision, type: string, jsonPath: .spec.decision}
    - {name: Approver, type: string, jsonPath: .spec.approver}
    - {name: Status, type: string, jsonPath: .status.phase}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    schema:
      openAPIV3Schema:
        description: One user's approval or rejection of a release.
        type: object
        required: [spec]
        properties:
          spec:
            description: One user's approval or rejection of a release.
            type: object
            required: [rollout, revision, attempt, gate, decision, approver]
            properties:
              rollout: {description: The name of a Rollout in this namespace., type: string, maxLength: 253, minLength: 1}
              revision: {description: The ID of the revision that the decision is about., type: string, maxLength: 63, minLength: 1}
              attempt: {description: The number of the attempt to release that revision., type: integer, format: int32, minimum: 1}
              gate: {description: 'The gate, as named under approvals in the policy.', type: string, maxLength: 63, minLength: 1}
              decision:
                description: A rejection aborts the attempt, except for gate window.
                type: string
                maxLength: 7
                enum: [approve, reject]
              approver: {description: 'Your user name, as kubectl auth whoami prints it.', type: string, maxLength: 253, minLength: 1}
              reason: {description: A comment for the rollout's history., type: string, maxLength: 1024}
            x-kubernetes-validations:
            - {rule: self == oldSelf, message: a RolloutApproval cannot be changed}
          status:
            type: object
            properties:
              phase: {description: 'Accepted, or Ignored if the controller does not count it.', type: string}
              message: {description: The reason why it is ignored., type: string}
    subresources:
      status: {}
{{- end }}
{{- $found := lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" "rolloutapprovals.bluegreen.dev" }}
{{- if or (not $found) (and (eq .Release.Name (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found)) (eq .Release.Namespace (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $found))) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: rolloutapprovals.bluegreen.dev
  annotations: {helm.sh/resource-policy: keep}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
    - apiGroups: [bluegreen.dev]
      apiVersions: ['*']
      operations: [CREATE, UPDATE]
      resources: [rolloutapprovals]
      scope: '*'
  validations:
  - {expression: '!(request.operation == ''UPDATE'') || object.spec == oldObject.spec', messageExpression: '''a RolloutApproval
      cannot be changed''', reason: Forbidden}
  - {expression: request.operation == 'UPDATE' || object.spec.approver == request.userInfo.username, messageExpression: '''spec.approver
      must be your own user name: '' + request.userInfo.username', reason: Forbidden}
  - {expression: 'request.operation == ''UPDATE'' || !(request.userInfo.username.startsWith(''system:serviceaccount:'') ||
      request.userInfo.username == ''system:anonymous'')', messageExpression: '''only a person can approve or reject a release,
      not a ServiceAccount or an anonymous user''', reason: Forbidden}
  - {expression: request.operation == 'UPDATE' || authorizer.group('bluegreen.dev').resource('gates').namespace(request.namespace).name(object.spec.gate).check('approve').allowed(),
    messageExpression: 'request.userInfo.username + '' may not approve gate '' + object.spec.gate + '' in namespace '' + request.namespace
      + '': this needs the verb approve on gates.bluegreen.dev with that name''', reason: Forbidden}
{{- end }}
{{- $found := lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicyBinding" "" "rolloutapprovals.bluegreen.dev" }}
{{- if or (not $found) (and (eq .Release.Name (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found)) (eq .Release.Namespace (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $found))) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: rolloutapprovals.bluegreen.dev
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: rolloutapprovals.bluegreen.dev
  validationActions: [Deny]
{{- end }}
{{- $found := lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" "records.bluegreen.dev" }}
{{- if or (not $found) (and (eq .Release.Name (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found)) (eq .Release.Namespace (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $found))) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: records.bluegreen.dev
  annotations: {helm.sh/resource-policy: keep}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
    - apiGroups: [argoproj.io, bluegreen.dev]
      apiVersions: ['*']
      operations: [CREATE, UPDATE]
      resources: [rollouts, rollouts/status]
      scope: '*'
  validations:
  - {expression: '(oldObject == null ? size(object.?status.?conditions.orValue([]).filter(c, c.?type.orValue('''') in [''bluegreen.dev/Record'',
      ''bluegreen.dev/Defaults'', ''bluegreen.dev/Approvals'', ''Progressing'', ''Healthy''])) == 0 && size(object.?status.?stableRS.orValue(''''))
      == 0 && size(object.?status.?currentPodHash.orValue('''')) == 0 && size(object.?status.?blueGreen.orValue({})) == 0
      : object.?status.?conditions.orValue([]).filter(c, c.?type.orValue('''') in [''bluegreen.dev/Record'', ''bluegreen.dev/Defaults'',
      ''bluegreen.dev/Approvals'', ''Progressing'', ''Healthy'']) == oldObject.?status.?conditions.orValue([]).filter(c, c.?type.orValue('''')
      in [''bluegreen.dev/Record'', ''bluegreen.dev/Defaults'', ''bluegreen.dev/Approvals'', ''Progressing'', ''Healthy''])
      && object.?status.?stableRS.orValue('''') == oldObject.?status.?stableRS.orValue('''') && object.?status.?currentPodHash.orValue('''')
      == oldObject.?status.?currentPodHash.orValue('''') && object.?status.?blueGreen.orValue({}) == oldObject.?status.?blueGreen.orValue({}))
      || authorizer.group(request.resource.group).resource(''rollouts'').subresource(''finalizers'').namespace(request.namespace).name(request.name).check(''update'').allowed()',
    messageExpression: '''only the controller may write the record and the revisions in the status of a Rollout; to promote
      or abort, use bluegreen or kubectl argo rollouts''', reason: Forbidden}
{{- end }}
{{- $found := lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicyBinding" "" "records.bluegreen.dev" }}
{{- if or (not $found) (and (eq .Release.Name (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found)) (eq .Release.Namespace (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $found))) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: records.bluegreen.dev
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: records.bluegreen.dev
  validationActions: [Deny]
{{- end }}
{{- $found := lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" "rollout-approver" }}
{{- if or (not $found) (and (eq .Release.Name (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found)) (eq .Release.Namespace (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $found))) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rollout-approver
  annotations: {helm.sh/resource-policy: keep}
rules:
- apiGroups: [argoproj.io]
  resources: [rollouts]
  verbs: [get, list, watch]
- apiGroups: [bluegreen.dev]
  resources: [rollouts]
  verbs: [get, list, watch]
- apiGroups: [bluegreen.dev]
  resources: [rolloutpolicies]
  verbs: [get, list, watch]
- apiGroups: [argoproj.io]
  resources: [analysistemplates]
  verbs: [get, list, watch]
- apiGroups: [argoproj.io]
  resources: [clusteranalysistemplates]
  verbs: [get, list, watch]
- apiGroups: [argoproj.io]
  resources: [analysisruns]
  verbs: [get, list, watch]
- apiGroups: [argoproj.io]
  resources: [experiments]
  verbs: [get, list, watch]
- apiGroups: [apps]
  resources: [replicasets]
  verbs: [get, list, watch]
- apiGroups: ['']
  resources: [pods]
  verbs: [get, list, watch]
- apiGroups: [apps]
  resources: [deployments]
  verbs: [get, list, watch]
- apiGroups: [bluegreen.dev]
  resources: [releasecalendars]
  verbs: [get, list, watch]
- apiGroups: ['']
  resources: [services]
  verbs: [get, list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
- apiGroups: ['']
  resources: [configmaps]
  verbs: [get]
- apiGroups: [bluegreen.dev]
  resources: [rolloutapprovals]
  verbs: [get, list, watch, create]
{{- end }}
{{- end }}
