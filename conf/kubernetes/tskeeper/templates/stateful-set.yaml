{{- $membersSecret := include "tskeeper.membersSecret" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "tskeeper.name" . }}
  labels: {{- include "tskeeper.labels" . | nindent 4 }}
  annotations:
    tskeeper/replicas-value: {{ .Values.replicas | quote }}
spec:
  replicas: {{ include "tskeeper.replicas" . }}
  serviceName: {{ include "tskeeper.name" . }}-members
  # No member is ready before a quorum runs, so the pods must start in parallel. Upgrades still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "tskeeper.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "tskeeper.labelsWith" (list . .Values.podLabels) | nindent 8 }}
      annotations:
        # New settings restart the members, one by one.
        checksum/settings: {{ include (print $.Template.BasePath "/configuration.yaml") . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "tskeeper.name" . }}
      # Most pods stop within a second. A pod that the quorum depends on keeps serving for at most this long.
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 3600 | int }}
      # A service named tskeeper-admin or zoo would set TSKEEPER_ADMIN_PORT or ZOO_PORT.
      enableServiceLinks: false
      securityContext: {{- include "tskeeper.podSecurityContext" . | nindent 8 }}
      {{- range $field := list "priorityClassName" "runtimeClassName" "schedulerName" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ quote . }}
      {{- end }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity: {{- include "tskeeper.affinity" . | nindent 8 }}
      topologySpreadConstraints: {{- include "tskeeper.topologySpread" . | nindent 8 }}
      {{- with .Values.initContainers }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: server
          {{- include "tskeeper.image" . | nindent 10 }}
          command: [tskeeper, pod, start]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: TSKEEPER_POD_DOMAIN
              value: {{ include "tskeeper.podDomain" . | quote }}
            - name: TSKEEPER_POD_CLAIM
              value: data
            # For zkServer.sh status and tskeeper doctor in the pod.
            - name: ZOOCFGDIR
              value: /data/conf
            - name: ZOO_DATA_DIR
              value: /data
            # An audit log must outlive the pod.
            - name: ZOO_LOG_DIR
              value: /data/audit
            - name: ZOO_DATA_LOG_DIR
              value: {{ if .Values.storage.logSize }}/datalog{{ else }}/data{{ end }}
            {{- if .Values.tls.clientIssuer.name }}
            # The pod itself still needs a port without TLS.
            - name: TSKEEPER_CLIENT_ADDRESS
              value: 127.0.0.1:2181
            {{- end }}
            {{- if .Values.settingsSecret }}
            - name: TSKEEPER_SECRET_SETTINGS
              value: /etc/tskeeper-secret/zoo.cfg
            {{- end }}
            {{- if $membersSecret }}
            - name: TSKEEPER_MEMBERS_PASSWORD_FILE
              value: /etc/tskeeper-members/password
            {{- end }}
            {{- with .Values.environment }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.environmentFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: client
              containerPort: 2181
            {{- if .Values.tls.clientIssuer.name }}
            - name: secure-client
              containerPort: 2281
            {{- end }}
            - name: followers
              containerPort: 2888
            - name: votes
              containerPort: 3888
            - name: admin
              containerPort: 8080
          # Loading many gigabytes of data can take minutes.
          startupProbe:
            httpGet:
              path: /health/live
              port: admin
            periodSeconds: 5
            failureThreshold: 360
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet:
              path: /health/live
              port: admin
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            # A server that hangs does not react to SIGTERM.
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet:
              path: /health/ready
              port: admin
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "tskeeper.containerSecurityContext" . | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            {{- if .Values.storage.logSize }}
            - name: log
              mountPath: /datalog
            {{- end }}
            - name: settings
              mountPath: /etc/tskeeper
            - name: admin
              mountPath: /etc/tskeeper-admin
            {{- if $membersSecret }}
            - name: members-password
              mountPath: /etc/tskeeper-members
            {{- end }}
            - name: ensemble-state
              mountPath: /etc/tskeeper-state
            - name: temporary
              mountPath: /tmp
            {{- if .Values.tls.clientIssuer.name }}
            - name: client-tls
              mountPath: /etc/tskeeper-client-tls
            {{- end }}
            {{- if .Values.tls.memberIssuer.name }}
            - name: member-tls
              mountPath: /etc/tskeeper-member-tls
            {{- end }}
            {{- if .Values.settingsSecret }}
            - name: secret-settings
              mountPath: /etc/tskeeper-secret
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with .Values.sidecars }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      # Mode 288 is 0440: root owns the files of a Secret, and the server reads them through fsGroup.
      volumes:
        - name: settings
          {{- if include "tskeeper.hasSecretSettings" . }}
          secret:
            secretName: {{ include "tskeeper.name" . }}-zoo-cfg
            defaultMode: 288
          {{- else }}
          configMap:
            name: {{ include "tskeeper.name" . }}
          {{- end }}
        {{- with .Values.settingsSecret }}
        - name: secret-settings
          secret:
            secretName: {{ quote . }}
            defaultMode: 288
        {{- end }}
        - name: admin
          secret:
            secretName: {{ include "tskeeper.secret" . | quote }}
            optional: {{ empty .Values.admin.existingSecret }}
            defaultMode: 288
        {{- with $membersSecret }}
        - name: members-password
          secret:
            secretName: {{ quote . }}
            defaultMode: 288
        {{- end }}
        - name: ensemble-state
          configMap:
            name: {{ include "tskeeper.name" . }}-state
            optional: true
        - name: temporary
          emptyDir: {}
        {{- if .Values.tls.clientIssuer.name }}
        - name: client-tls
          secret:
            secretName: {{ include "tskeeper.name" . }}-client-tls
            defaultMode: 288
        {{- end }}
        {{- if .Values.tls.memberIssuer.name }}
        - name: member-tls
          secret:
            secretName: {{ include "tskeeper.name" . }}-member-tls
            defaultMode: 288
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size | quote }}
    {{- if .Values.storage.logSize }}
    - metadata:
        name: log
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.logSize | quote }}
    {{- end }}
