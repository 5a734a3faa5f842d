{{- /*
The name of the Secret with the members' password; empty if the chart gives them none. A member with a password cannot join members
without one, so a running ensemble keeps what it has, and only a new one gets a generated password. Without a cluster (`helm template`,
Argo CD) `lookup` finds nothing, not even an empty list. A random password would then differ in each output, so there is none.
*/ -}}
{{- define "tskeeper.membersSecret" -}}
{{- $named := (.Values.members | default dict).existingSecret -}}
{{- $running := include "tskeeper.runningPodSpec" . | fromJson -}}
{{- if $named -}}
  {{- $named -}}
{{- else if include "tskeeper.isQuorumAuthOff" . -}}
{{- else if $running -}}
  {{- range $running.volumes -}}
    {{- if eq .name "members-password" }}{{ dig "secret" "secretName" "" . }}{{ end -}}
  {{- end -}}
{{- else if not (include "tskeeper.hasQuorumAuthSettings" .) -}}
  {{- if lookup "v1" "Secret" .Release.Namespace "" }}{{ include "tskeeper.name" . }}-members{{ end -}}
{{- end -}}
{{- end -}}

{{- /* The name of the generated Secret; empty if the release has none. */ -}}
{{- define "tskeeper.generatedMembersSecret" -}}
{{- $name := printf "%s-members" (include "tskeeper.name" .) -}}
{{- $isNamed := (.Values.members | default dict).existingSecret -}}
{{- if and (not $isNamed) (eq (include "tskeeper.membersSecret" .) $name) }}{{ $name }}{{ end -}}
{{- end -}}

{{- /*
The spec of the ensemble's pods as JSON; an empty object if the cluster has none. To change a claim template, operators delete the
StatefulSet and leave its pods running.
*/ -}}
{{- define "tskeeper.runningPodSpec" -}}
{{- $name := include "tskeeper.name" . -}}
{{- $spec := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "template" "spec" dict -}}
{{- range until 9 -}}
  {{- if not $spec -}}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) -}}
    {{- if not (dig "metadata" "deletionTimestamp" "" $pod) }}{{ $spec = dig "spec" dict $pod }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- toJson $spec -}}
{{- end -}}

{{- /* Not empty if `settings`, `settingsSecret` or a flag in `environment` has a key that begins with quorum.auth. */ -}}
{{- define "tskeeper.hasQuorumAuthSettings" -}}
{{- $isInLines := regexMatch `(?m)^\s*quorum\.auth\.` (include "tskeeper.settingsLines" .) -}}
{{- $isInFlags := contains "-Dzookeeper.quorum.auth." (toJson .Values.environment) -}}
{{- if or $isInLines $isInFlags }}true{{ end -}}
{{- end -}}

{{- /* Not empty if the settings make the pods ignore the members' Secret, and give them no other login. */ -}}
{{- define "tskeeper.isQuorumAuthOff" -}}
{{- if regexMatch `(?m)^\s*quorum\.auth\.enableSasl\s*[=:]\s*(?i:false)` (include "tskeeper.settingsLines" .) }}true{{ end -}}
{{- end -}}

{{- /* The lines of `settings` and of `settingsSecret`. */ -}}
{{- define "tskeeper.settingsLines" -}}
{{ .Values.settings | default "" }}
{{ with .Values.settingsSecret }}{{ lookup "v1" "Secret" $.Release.Namespace . | dig "data" "zoo.cfg" "" | b64dec }}{{ end -}}
{{- end -}}
