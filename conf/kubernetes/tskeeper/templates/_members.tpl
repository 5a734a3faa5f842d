{{- /* The name of the Secret with the members' password; empty if the chart gives them none. */ -}}
{{- define "tskeeper.membersSecret" -}}
{{ (.Values.members | default dict).existingSecret | default (include "tskeeper.generatedMembersSecret" .) }}
{{- end -}}

{{- /*
The name of the generated Secret; empty if the release has none. A member with a password cannot join members without one, so a
running ensemble keeps what its StatefulSet has, and only a new installation gets a password. Without a cluster (`helm template`,
Argo CD) `lookup` finds nothing, not even an empty list. A random password would then differ in each output, so there is none.
*/ -}}
{{- define "tskeeper.generatedMembersSecret" -}}
{{- $name := printf "%s-members" (include "tskeeper.name" .) -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "tskeeper.name" .) -}}
{{- if (.Values.members | default dict).existingSecret -}}
{{- else if $set -}}
  {{- range $set.spec.template.spec.volumes -}}
    {{- if and (eq .name "members-password") (eq (dig "secret" "secretName" "" .) $name) }}{{ $name }}{{ end -}}
  {{- end -}}
{{- else if .Release.IsUpgrade -}}
  {{- /* To change a claim template, operators delete the StatefulSet and leave its pods running. */ -}}
  {{- if lookup "v1" "Secret" .Release.Namespace $name }}{{ $name }}{{ end -}}
{{- else if not (include "tskeeper.hasQuorumAuthSettings" .) -}}
  {{- if lookup "v1" "Secret" .Release.Namespace "" }}{{ $name }}{{ end -}}
{{- end -}}
{{- end -}}

{{- /* Not empty if `settings`, `settingsSecret` or a flag in `environment` has a key that begins with quorum.auth. */ -}}
{{- define "tskeeper.hasQuorumAuthSettings" -}}
{{- $lines := .Values.settings | default "" -}}
{{- with .Values.settingsSecret -}}
{{- $secret := lookup "v1" "Secret" $.Release.Namespace . -}}
{{- $lines = printf "%s\n%s" $lines (dig "data" "zoo.cfg" "" $secret | b64dec) -}}
{{- end -}}
{{- $isInLines := regexMatch `(?m)^\s*quorum\.auth\.` $lines -}}
{{- $isInFlags := contains "-Dzookeeper.quorum.auth." (toJson .Values.environment) -}}
{{- if or $isInLines $isInFlags }}true{{ end -}}
{{- end -}}
