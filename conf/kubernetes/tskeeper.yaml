# An ensemble of three without Helm. `npm run generate` makes this file from the chart beside it.
#
#   kubectl create secret generic tskeeper-admin --from-literal=password="$(openssl rand -base64 24)"
#   kubectl apply --filename tskeeper.yaml
#
# These members have no password, so any pod can join them unless your cluster enforces network policies. To give them one,
# render the chart with members.existingSecret: see docs/operating/kubernetes.md.
#
# For a namespace other than `default`, replace that word everywhere. For the image, see docs/operating/kubernetes.md.

---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: tskeeper
  labels:
    app.kubernetes.io/instance: tskeeper
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/version: 0.12.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: tskeeper
      app.kubernetes.io/instance: "tskeeper"
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 2181
    - ports:
        - port: 2888
        - port: 3888
        - port: 8080
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: tskeeper
              app.kubernetes.io/instance: "tskeeper"
---
# Draining machines evicts at most one member at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: tskeeper
  labels:
    app.kubernetes.io/instance: tskeeper
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/version: 0.12.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: tskeeper
      app.kubernetes.io/instance: "tskeeper"
---
# The pods have rights on the objects of their own set only.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: tskeeper
  labels:
    app.kubernetes.io/instance: tskeeper
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/version: 0.12.0
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: tskeeper
  labels:
    app.kubernetes.io/instance: tskeeper
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/version: 0.12.0
data:
  zoo.cfg: |
    tickTime=2000
    initLimit=30
    syncLimit=5
    autopurge.purgeInterval=1
    autopurge.snapRetainCount=3
---
# The pods add the key `has-data` once clients have stored data. If all volumes are lost after that, the members await a restore
# instead of serving an empty tree. The chart sets no `data`, so that upgrades and rollbacks leave the key alone,
# unless they replace whole objects.
apiVersion: v1
kind: ConfigMap
metadata:
  name: tskeeper-state
  labels:
    app.kubernetes.io/instance: tskeeper
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/version: 0.12.0
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: tskeeper
  labels:
    app.kubernetes.io/instance: tskeeper
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/version: 0.12.0
rules:
  # To read the number of replicas and the current revision.
  - apiGroups: [apps]
    resources: [statefulsets, statefulsets/scale]
    resourceNames: [tskeeper]
    verbs: [get]
  # To replace pods that block an upgrade.
  - apiGroups: [""]
    resources: [pods]
    resourceNames:
      - tskeeper-0
      - tskeeper-1
      - tskeeper-2
      - tskeeper-3
      - tskeeper-4
      - tskeeper-5
      - tskeeper-6
      - tskeeper-7
      - tskeeper-8
    verbs: [get, delete]
  # Pod 0 must not create a new ensemble while another claim may have data.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames:
      - data-tskeeper-0
      - data-tskeeper-1
      - data-tskeeper-2
      - data-tskeeper-3
      - data-tskeeper-4
      - data-tskeeper-5
      - data-tskeeper-6
      - data-tskeeper-7
      - data-tskeeper-8
    verbs: [get]
  # To record that the ensemble has data.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [tskeeper-state]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: tskeeper
  labels:
    app.kubernetes.io/instance: tskeeper
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/version: 0.12.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: tskeeper
subjects:
  - kind: ServiceAccount
    name: tskeeper
    namespace: "default"
---
# The client service routes only to ready members.
apiVersion: v1
kind: Service
metadata:
  name: tskeeper
  labels:
    app.kubernetes.io/instance: tskeeper
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/version: 0.12.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/instance: "tskeeper"
  ports:
    - name: client
      port: 2181
      targetPort: client
---
# The headless service also lists members that are not ready, because members must find each other first.
apiVersion: v1
kind: Service
metadata:
  name: tskeeper-members
  labels:
    app.kubernetes.io/component: members
    app.kubernetes.io/instance: tskeeper
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/version: 0.12.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/instance: "tskeeper"
  ports:
    - name: followers
      port: 2888
    - name: votes
      port: 3888
    - name: admin
      port: 8080
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tskeeper
  labels:
    app.kubernetes.io/instance: tskeeper
    app.kubernetes.io/managed-by: kubectl
    app.kubernetes.io/name: tskeeper
    app.kubernetes.io/version: 0.12.0
  annotations:
    tskeeper/replicas-value: "3"
spec:
  replicas: 3
  serviceName: tskeeper-members
  # No member is ready before a quorum runs, so the pods must start in parallel. Upgrades still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: tskeeper
      app.kubernetes.io/instance: "tskeeper"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: tskeeper
        app.kubernetes.io/managed-by: kubectl
        app.kubernetes.io/name: tskeeper
        app.kubernetes.io/version: 0.12.0
      annotations:
        # New settings restart the members, one by one.
        checksum/settings: "6e80eb8d548baafc938bb56e0f1bfa1319d02c5d7932eef80f75c00d9ddd3faf"
    spec:
      serviceAccountName: tskeeper
      # Most pods stop within a second. A pod that the quorum depends on keeps serving for at most this long.
      terminationGracePeriodSeconds: 3600
      # A service named tskeeper-admin or zoo would set TSKEEPER_ADMIN_PORT or ZOO_PORT.
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/instance: tskeeper
                  app.kubernetes.io/name: tskeeper
              topologyKey: kubernetes.io/hostname
            weight: 100
      topologySpreadConstraints:
        - labelSelector:
            matchLabels:
              app.kubernetes.io/instance: tskeeper
              app.kubernetes.io/name: tskeeper
          maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
      containers:
        - name: server
          image: "localhost/tskeeper:0.12.0"
          imagePullPolicy: Never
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
              value: "tskeeper-members.default.svc.cluster.local"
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
              value: /data
          ports:
            - name: client
              containerPort: 2181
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
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: data
              mountPath: /data
            - name: settings
              mountPath: /etc/tskeeper
            - name: admin
              mountPath: /etc/tskeeper-admin
            - name: ensemble-state
              mountPath: /etc/tskeeper-state
            - name: temporary
              mountPath: /tmp
      # Mode 288 is 0440: root owns the files of a Secret, and the server reads them through fsGroup.
      volumes:
        - name: settings
          configMap:
            name: tskeeper
        - name: admin
          secret:
            secretName: "tskeeper-admin"
            optional: false
            defaultMode: 288
        - name: ensemble-state
          configMap:
            name: tskeeper-state
            optional: true
        - name: temporary
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: "20Gi"
