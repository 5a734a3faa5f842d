# The settings of the chart. docs/operating/kubernetes.md explains how to scale, upgrade and remove an ensemble.
# Values are never evaluated as templates.

# The number of members, which must be odd and at most 9. 0 stops all of them and keeps their data.
replicas: 3

image:
  # localhost/tskeeper is an image that you build and load into the cluster yourself; it is never pulled.
  # For another cluster, push the image to your registry and name it here. See docs/operating/kubernetes.md.
  repository: localhost/tskeeper
  # Defaults to the chart's version.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Lines of zoo.cfg. The chart adds directories, members and the administrator.
# They go into a ConfigMap, or into a Secret if one of them sets a password. Each pod writes /data/conf/zoo.cfg from them when it starts.
# With audit.enable=true, the audit log goes to /data/audit.
settings: |
  tickTime=2000
  initLimit=30
  syncLimit=5
  autopurge.purgeInterval=1
  autopurge.snapRetainCount=3

# A Secret of yours whose key `zoo.cfg` has more lines, such as console.password. A pod reads it when it starts.
settingsSecret: ""

# Environment variables of the server, such as NODE_FLAGS: entries of `env` and of `envFrom` in a container.
environment: []
environmentFrom: []

storage:
  # Defaults to the cluster's default class. Choose an SSD.
  className: ""
  size: 20Gi
  # The size of a separate volume for the transaction logs. If empty, they share the data volume.
  logSize: ""

# All data must fit into memory: see docs/operating/sizing.md.
resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 1Gi

admin:
  # A secret with the key `password`, for the user `super`. Unless set, `helm install` makes one with a random password.
  # `helm template` and Argo CD make none, and each pod then has a random password of its own, in /data/conf/password.
  existingSecret: ""

members:
  # A Secret with the key `password`, of at least 16 characters. Only servers that know this password can join the ensemble.
  # Unless set, `helm install` generates one, except if your settings configure quorum.auth.*. `helm template` and Argo CD generate none.
  # An upgrade adds none to running pods, because that takes three rolling restarts: see docs/operating/kubernetes.md.
  existingSecret: ""

tls:
  # The cert-manager issuer of the certificates that the servers present to clients. Clients then use port 2281, and no other.
  clientIssuer:
    name: ""
    kind: Issuer
  # The same for the connections between members. Everybody with a certificate of this issuer can become a member, so let it sign nothing else.
  memberIssuer:
    name: ""
    kind: Issuer

# `required`: never two members on one machine. `preferred`: members share a machine only if no other is available.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
# Fields of the pod's `affinity`. A `podAntiAffinity` replaces the one that `antiAffinity` makes.
affinity: {}
# Unless set, the members are spread over zones where possible. An entry without `labelSelector` selects the members.
topologySpreadConstraints: []
priorityClassName: ""
runtimeClassName: ""
schedulerName: ""

# How long a terminating pod keeps serving while the quorum depends on it.
terminationGracePeriodSeconds: 3600

# Leaves out runAsUser, runAsGroup and fsGroup, which OpenShift assigns. Otherwise they are 1000.
openShift: false
# The defaults meet the Pod Security Standard `restricted`, with a read-only root. A field here replaces its default, and null removes it.
podSecurityContext: {}
containerSecurityContext: {}

# Labels of all objects except the volume claims.
commonLabels: {}
podLabels: {}
podAnnotations: {}
serviceAccountAnnotations: {}

# Copied unchanged into the pod's spec. The mounts apply to the server's container.
# For Kerberos, put krb5.conf, the keytabs and a login file for each pod into a Secret, and the lines of zoo.cfg into `settings`:
#   extraVolumes: [{ name: kerberos, secret: { secretName: zk-kerberos, defaultMode: 0440 } }]
#   extraVolumeMounts: [{ name: kerberos, mountPath: /etc/kerberos }]
#   environment:
#     - name: SERVER_JVMFLAGS
#       value: -Djava.security.auth.login.config=/etc/kerberos/$(POD_NAME).jaas -Djava.security.krb5.conf=/etc/kerberos/krb5.conf
extraVolumes: []
extraVolumeMounts: []
initContainers: []
sidecars: []

# The service for clients.
service:
  type: ClusterIP
  labels: {}
  annotations: {}

networkPolicy:
  # Closes the ports that only members and operators need.
  enabled: true
  # Peers that may reach the admin port, which needs no password, as `from` entries of a NetworkPolicy. Include Prometheus.
  adminFrom: []
  # Archives outside this release, in the same form. They may reach the quorum and election ports, and so read all data.
  archiveFrom: []

# A CronJob that runs `tskeeper backup` as the user `super`. With `helm template` it needs admin.existingSecret.
backup:
  enabled: false
  # Your PersistentVolumeClaim for the backups. It is not part of the release, so `helm uninstall` keeps it.
  existingClaim: ""
  schedule: "0 * * * *"
  # The number of backups that stay.
  keep: 48
  # Defaults to the resources of a server.
  resources: {}

monitoring:
  # serviceMonitor and alerts need the Prometheus operator.
  serviceMonitor: false
  # The files of conf/monitoring: --set-file monitoring.alerts=conf/monitoring/alerts.yaml
  alerts: ""
  dashboard: ""
  interval: 30s
  # The labels by which your Prometheus selects these objects, for example {release: kube-prometheus-stack}.
  serviceMonitorLabels: {}
  prometheusRuleLabels: {}
  # The labels by which Grafana finds the dashboard; {grafana_dashboard: "1"} unless set.
  dashboardLabels: {}

clusterDomain: cluster.local
