{{- define "tskeeper.name" -}}
{{- if contains "tskeeper" .Release.Name -}}{{ .Release.Name | trunc 40 | trimSuffix "-" }}{{- else -}}{{ printf "%s-tskeeper" (.Release.Name | trunc 31 | trimSuffix "-") }}{{- end -}}
{{- end -}}

{{- define "tskeeper.selector" -}}
app.kubernetes.io/name: tskeeper
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- /* The pods of backups have another name, or the services and the disruption budget would count them as members. */ -}}
{{- define "tskeeper.backupSelector" -}}
app.kubernetes.io/name: tskeeper-backup
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "tskeeper.labels" -}}
{{ include "tskeeper.labelsWith" (list . dict) }}
{{- end -}}

{{- /* Takes the context and the labels of one object. The chart's own labels win, because selectors depend on them. */ -}}
{{- define "tskeeper.labelsWith" -}}
{{- $root := first . -}}
{{- $own := include "tskeeper.selector" $root | fromYaml -}}
{{- $release := dict "app.kubernetes.io/version" $root.Chart.AppVersion "app.kubernetes.io/managed-by" $root.Release.Service -}}
{{ mergeOverwrite dict ($root.Values.commonLabels | default dict) (last . | default dict) $release $own | toYaml }}
{{- end -}}

{{- define "tskeeper.podDomain" -}}
{{ include "tskeeper.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "tskeeper.secret" -}}
{{ .Values.admin.existingSecret | default (printf "%s-admin" (include "tskeeper.name" .)) }}
{{- end -}}
