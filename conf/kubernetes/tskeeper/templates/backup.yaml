{{- $backup := .Values.backup | default dict }}
{{- if $backup.enabled }}
{{- $name := include "tskeeper.name" . }}
{{- $replicas := include "tskeeper.replicas" . | int }}
{{- $admins := list }}
{{- range until (max $replicas 1 | int) }}
{{- $admins = append $admins (printf "%s-%d.%s:8080" $name . (include "tskeeper.podDomain" $)) }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "tskeeper.labels" . | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | default "0 * * * *" | quote }}
  suspend: {{ eq $replicas 0 }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A job that hangs would keep the next one from starting.
      activeDeadlineSeconds: 2700
      template:
        metadata:
          labels: {{- mergeOverwrite (include "tskeeper.labels" . | fromYaml) (include "tskeeper.backupSelector" . | fromYaml) | toYaml | nindent 12 }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext: {{- include "tskeeper.podSecurityContext" . | nindent 12 }}
          {{- with .Values.image.pullSecrets }}
          imagePullSecrets: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.nodeSelector }}
          nodeSelector: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.tolerations }}
          tolerations: {{- toYaml . | nindent 12 }}
          {{- end }}
          containers:
            - name: backup
              {{- include "tskeeper.image" . | nindent 14 }}
              # The servers ignore a line break at the end of the password.
              command: [sh, -c, 'TSKEEPER_AUTH="digest super:$(printf %s "$PASSWORD" | tr -d "\r\n")" exec tskeeper "$@"', sh]
              args: [backup, /backups, --keep, {{ $backup.keep | default 48 | int | quote }}, --admin, {{ join "," $admins | quote }}]
              env:
                - name: PASSWORD
                  valueFrom:
                    secretKeyRef:
                      name: {{ include "tskeeper.secret" . | quote }}
                      key: password
              resources: {{- $backup.resources | default .Values.resources | toYaml | nindent 16 }}
              securityContext: {{- include "tskeeper.containerSecurityContext" . | nindent 16 }}
              volumeMounts:
                - name: backups
                  mountPath: /backups
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: {{ required "backup.enabled is on, but the backups have no volume: name a PersistentVolumeClaim of yours in backup.existingClaim" $backup.existingClaim | quote }}
{{- end }}
