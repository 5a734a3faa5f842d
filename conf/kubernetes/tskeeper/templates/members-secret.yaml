{{- with include "tskeeper.generatedMembersSecret" . }}
{{- $old := lookup "v1" "Secret" $.Release.Namespace . }}
{{- $isInUse := include "tskeeper.runningPodSpec" $ | fromJson }}
{{- if and $isInUse (not $old) }}
{{- fail (printf "the Secret %s is missing, and a new password would lock restarted members out. Put the value of quorum.auth.password from a pod's /data/conf/zoo.cfg into the key `password` of a Secret with another name, and name that Secret in members.existingSecret" .) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ . }}
  labels: {{- include "tskeeper.labels" $ | nindent 4 }}
  annotations:
    # Like the volumes, the password survives an uninstall, because archives and observers outside the release have it, too.
    helm.sh/resource-policy: keep
data:
  password: {{ dig "data" "password" (randAlphaNum 32 | b64enc) $old | quote }}
{{- end }}
