# The pods add the key `has-data` once clients have stored data. If all volumes are lost after that, the members await a restore
# instead of serving an empty tree. The chart sets no `data`, so that upgrades and rollbacks leave the key alone,
# unless they replace whole objects.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tskeeper.name" . }}-state
  labels: {{- include "tskeeper.labels" . | nindent 4 }}
