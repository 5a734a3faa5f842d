{{- /*
`helm upgrade --reuse-values` keeps the values.yaml of the installed chart, so a value that was added since may be absent.
Defaults that matter are therefore in the templates.
*/ -}}

{{- /* Takes defaults and the user's fields. Each field replaces its default, and null removes it. */ -}}
{{- define "tskeeper.overridden" -}}
{{- $fields := first . -}}
{{- range $key, $value := last . -}}
{{- $_ := set $fields $key $value -}}
{{- if kindIs "invalid" $value }}{{ $_ = unset $fields $key }}{{ end -}}
{{- end -}}
{{ toYaml $fields }}
{{- end -}}

{{- define "tskeeper.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
{{- /* No registry has the local image. With Never, the pod's status says that the image is missing on the machine. */}}
{{- $isLocal := and (eq .Values.image.repository "localhost/tskeeper") (eq .Values.image.pullPolicy "IfNotPresent") }}
imagePullPolicy: {{ ternary "Never" .Values.image.pullPolicy $isLocal }}
{{- end -}}

{{- define "tskeeper.podSecurityContext" -}}
{{- $fields := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if not .Values.openShift }}{{ $fields = merge $fields (dict "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000) }}{{ end -}}
{{ include "tskeeper.overridden" (list $fields .Values.podSecurityContext) }}
{{- end -}}

{{- define "tskeeper.containerSecurityContext" -}}
{{- $fields := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{ include "tskeeper.overridden" (list $fields .Values.containerSecurityContext) }}
{{- end -}}

{{- define "tskeeper.antiAffinity" -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "tskeeper.selector" . | fromYaml)) -}}
{{- if eq .Values.antiAffinity "required" -}}
requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 2 }}
{{- else -}}
preferredDuringSchedulingIgnoredDuringExecution: {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 2 }}
{{- end -}}
{{- end -}}

{{- define "tskeeper.affinity" -}}
{{ include "tskeeper.overridden" (list (dict "podAntiAffinity" (include "tskeeper.antiAffinity" . | fromYaml)) .Values.affinity) }}
{{- end -}}

{{- /* A constraint without a selector would count no pod, so it gets the selector of the members. */ -}}
{{- define "tskeeper.topologySpread" -}}
{{- $zones := dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway" -}}
{{- $members := dict "matchLabels" (include "tskeeper.selector" . | fromYaml) -}}
{{- $constraints := list -}}
{{- range .Values.topologySpreadConstraints | default (list $zones) -}}
{{- $constraints = append $constraints (set (deepCopy .) "labelSelector" (.labelSelector | default $members)) -}}
{{- end -}}
{{ toYaml $constraints }}
{{- end -}}

{{- /* Not empty if `settings` may contain a password. The URL in tracing.endpoint can contain one, too. */ -}}
{{- define "tskeeper.hasSecretSettings" -}}
{{- if regexMatch `(?i)password\b|superDigest|secret|tracing\.endpoint` .Values.settings }}true{{ end -}}
{{- end -}}

{{- /* The result of `kubectl scale` is kept until the value `replicas` changes. */ -}}
{{- define "tskeeper.replicas" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "tskeeper.name" .) -}}
{{- $recorded := dig "metadata" "annotations" "tskeeper/replicas-value" "" $set -}}
{{ if eq $recorded (toString .Values.replicas) }}{{ $set.spec.replicas }}{{ else }}{{ .Values.replicas }}{{ end }}
{{- end -}}
