{{- if dig "calendar-readers" true (.Values.features | default dict) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bluegreen-calendars:{{ .Release.Namespace }}
  labels: {app.kubernetes.io/part-of: bluegreen}
rules:
- apiGroups: [bluegreen.dev]
  resources: [releasecalendars]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bluegreen-calendars:{{ .Release.Namespace }}
  labels: {app.kubernetes.io/part-of: bluegreen}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: 'bluegreen-calendars:{{ .Release.Namespace }}'}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: 'system:authenticated'}
{{- end }}
