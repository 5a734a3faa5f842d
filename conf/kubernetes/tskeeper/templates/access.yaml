{{- $name := include "tskeeper.name" . -}}
# The pods have rights on the objects of their own set only.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "tskeeper.name" . }}
  labels: {{- include "tskeeper.labels" . | nindent 4 }}
  {{- with .Values.serviceAccountAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "tskeeper.name" . }}
  labels: {{- include "tskeeper.labels" . | nindent 4 }}
rules:
  # To read the number of replicas and the current revision.
  - apiGroups: [apps]
    resources: [statefulsets, statefulsets/scale]
    resourceNames: [{{ include "tskeeper.name" . }}]
    verbs: [get]
  # To replace pods that block an upgrade.
  - apiGroups: [""]
    resources: [pods]
    resourceNames:
      {{- range until 9 }}
      - {{ $name }}-{{ . }}
      {{- end }}
    verbs: [get, delete]
  # Pod 0 must not create a new ensemble while another claim may have data.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames:
      {{- range until 9 }}
      - data-{{ $name }}-{{ . }}
      {{- end }}
    verbs: [get]
  # To record that the ensemble has data.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $name }}-state]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "tskeeper.name" . }}
  labels: {{- include "tskeeper.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "tskeeper.name" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "tskeeper.name" . }}
    namespace: {{ .Release.Namespace | quote }}
