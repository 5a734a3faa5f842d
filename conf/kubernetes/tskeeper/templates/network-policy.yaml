{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "tskeeper.name" . }}
  labels: {{- include "tskeeper.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "tskeeper.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: {{ if .Values.tls.clientIssuer.name }}2281{{ else }}2181{{ end }}
    - ports:
        - port: 2888
        - port: 3888
        - port: 8080
      from:
        - podSelector:
            matchLabels: {{- include "tskeeper.selector" . | nindent 14 }}
    {{- if (.Values.backup | default dict).enabled }}
    - ports:
        - port: 8080
      from:
        - podSelector:
            matchLabels: {{- include "tskeeper.backupSelector" . | nindent 14 }}
    {{- end }}
    {{- with .Values.networkPolicy.archiveFrom }}
    - ports:
        - port: 2888
        - port: 3888
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with .Values.networkPolicy.adminFrom }}
    - ports:
        - port: 8080
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
