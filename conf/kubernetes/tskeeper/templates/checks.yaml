{{- /* Checks of values that values.schema.json cannot express. */ -}}
{{- if and (gt (int .Values.replicas) 0) (eq (mod (int .Values.replicas) 2) 0) }}
{{- fail (printf "replicas is %d, but an ensemble needs an odd number of members: %d survive the loss of as many" (int .Values.replicas) (sub (int .Values.replicas) 1)) }}
{{- end }}
{{- if and .Values.monitoring.serviceMonitor .Values.networkPolicy.enabled (not .Values.networkPolicy.adminFrom) }}
{{- fail "monitoring.serviceMonitor is on, but nobody may reach the admin port: name Prometheus in networkPolicy.adminFrom, for example [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]" }}
{{- end }}
{{- range tuple "dataDir" "dataLogDir" "clientPort" "dynamicConfigFile" "server." }}
{{- if regexMatch (printf "(?m)^\\s*%s" (. | replace "." "\\.")) $.Values.settings }}
{{- fail (printf "settings contains %s, which the chart decides: take the line away" .) }}
{{- end }}
{{- end }}
{{- if and (.Values.members | default dict).existingSecret (include "tskeeper.isQuorumAuthOff" .) }}
{{- fail "members.existingSecret names a password, but quorum.auth.enableSasl=false in your settings would let anybody join without it: take one of them away" }}
{{- end }}
