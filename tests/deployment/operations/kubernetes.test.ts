// Renders the chart with several settings, and checks the output against Kubernetes' schemas and the pod's own parser.

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { readLocalConfig } from '../../../packages/cli/src/connect/local-config.ts'
import { podConfigPath, writeInitialMembership, writePodConfig } from '../../../packages/cli/src/pod/pod-files.ts'
import { podServerLine, readPodSettings } from '../../../packages/cli/src/pod/pod-settings.ts'
import { MANIFESTS, plainManifests } from '../../../scripts/generate-kubernetes-manifests.ts'
import { MONITORING_FOLDER } from '../../support/monitoring-files.ts'
import { renderChart } from './helm.ts'
import { type KubernetesObject, problemsOf } from './kubernetes-schema.ts'

const PROMETHEUS = 'networkPolicy.adminFrom[0].namespaceSelector.matchLabels.team=monitoring'
const BACKUP = ['--set', 'backup.enabled=true,backup.existingClaim=mine']
const EVERYTHING = [
  BACKUP,
  ['--set', 'replicas=5,storage.logSize=10Gi,storage.className=fast,antiAffinity=preferred,image.tag=1.2.3'],
  ['--set', 'tls.clientIssuer.name=web,tls.clientIssuer.kind=ClusterIssuer,tls.memberIssuer.name=members'],
  ['--set', `monitoring.serviceMonitor=true,${PROMETHEUS}`],
  ['--set-file', `monitoring.alerts=${MONITORING_FOLDER}alerts.yaml,monitoring.dashboard=${MONITORING_FOLDER}dashboard.json`],
  ['--set', 'environment[0].name=NODE_FLAGS,environment[0].value=--trace-warnings'],
  json({
    settingsSecret: 'more',
    members: { existingSecret: 'members' },
    environmentFrom: [{ secretRef: { name: 'variables' } }],
    tolerations: [{ key: 'dedicated', operator: 'Exists' }],
    affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [] } },
    topologySpreadConstraints: [{ topologyKey: 'rack', maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }],
    priorityClassName: 'high',
    commonLabels: { team: 'a' },
    podAnnotations: { note: 'b' },
    serviceAccountAnnotations: { role: 'c' },
    service: { type: 'NodePort', annotations: { internal: 'true' } },
    extraVolumes: [{ name: 'logins', secret: { secretName: 'logins' } }],
    extraVolumeMounts: [{ name: 'logins', mountPath: '/etc/logins' }],
    initContainers: [{ name: 'first', image: 'a' }],
    sidecars: [{ name: 'beside', image: 'b' }],
  }),
].flat()

function json(values: object): string[] {
  return Object.entries(values).flatMap(([key, value]) => ['--set-json', `${key}=${JSON.stringify(value)}`])
}

function objects(...words: string[]): readonly KubernetesObject[] {
  const { exitCode, manifests, error } = renderChart(...words)
  if (exitCode !== 0) throw new Error(error)
  return parseAllDocuments(manifests).flatMap((document) => {
    if (document.errors.length > 0) throw new Error(document.errors.join('\n'))
    const value = document.toJS() as KubernetesObject | null
    return value === null ? [] : [value]
  })
}

test.each([
  ['the defaults', []],
  ['everything turned on', EVERYTHING],
  ['a set that sleeps', ['--set', 'replicas=0,networkPolicy.enabled=false']],
])('the schemas of Kubernetes accept the chart with %s', (_, words) => {
  const rendered = objects(...words)
  expect(rendered.flatMap(problemsOf)).toEqual([])
  expect(rendered.length).toBeGreaterThanOrEqual(8)
})

function objectOf(wanted: string, ...words: string[]): KubernetesObject | undefined {
  return objects(...words).find(({ kind }) => kind === wanted)
}

function podOf(...words: string[]): Readonly<Record<string, unknown>> {
  return (objectOf('StatefulSet', ...words) as unknown as { spec: { template: { spec: Record<string, unknown> } } }).spec.template
    .spec
}

test('without a cluster, the output is deterministic and has no password', () => {
  expect(renderChart(...EVERYTHING)).toEqual(renderChart(...EVERYTHING))
  expect(objectOf('Secret')).toBeUndefined()
})

test("rendered manifests take the members' password from the Secret that the user names, and otherwise have none", () => {
  expect(renderChart().manifests).not.toMatch(/members-password|MEMBERS_PASSWORD/)
  const words = ['--set', 'members.existingSecret=mine']
  expect(objectOf('Secret', ...words)).toBeUndefined()
  const pod = podOf(...words)
  expect(pod['volumes']).toContainEqual({ name: 'members-password', secret: { secretName: 'mine', defaultMode: 0o440 } })
  const variable = { name: 'TSKEEPER_MEMBERS_PASSWORD_FILE', value: '/etc/tskeeper-members/password' }
  expect(pod).toMatchObject({ containers: [{ env: expect.arrayContaining([variable]) }] })
})

test("settings that turn off the members' named password are refused", () => {
  const { exitCode, error } = renderChart('--set', 'members.existingSecret=mine,settings=quorum.auth.enableSasl=false')
  expect([exitCode, error]).toEqual([1, expect.stringContaining('would let anybody join')])
})

test('the state ConfigMap has no data that an upgrade could reset, and is the only one that the pods may change', () => {
  const state = objects().find(({ metadata }) => metadata.name === 'tskeeper-state')
  expect(state).toEqual({ apiVersion: 'v1', kind: 'ConfigMap', metadata: expect.anything() })
  const rule = { apiGroups: [''], resources: ['configmaps'], resourceNames: ['tskeeper-state'], verbs: ['patch'] }
  expect(objectOf('Role')).toMatchObject({ rules: expect.arrayContaining([rule]) })
})

test.each(['console.password=opensesame', 'SASLAuthenticationProvider.superPassword opensesame'])(
  'settings with %s are in a Secret',
  (settings) => {
    const words = json({ settings })
    expect(renderChart(...words).manifests).not.toContain('opensesame')
    const secret = objectOf('Secret', ...words)
    expect(secret).toMatchObject({ data: { 'zoo.cfg': btoa(`${settings}\n`) } })
    expect(podOf(...words)['volumes']).toContainEqual({
      name: 'settings',
      secret: { secretName: secret?.metadata.name, defaultMode: 0o440 },
    })
  },
)

test("a failed probe does not wait for the pod's grace period", () => {
  expect(renderChart().manifests.match(/(?<=terminationGracePeriodSeconds: )\d+/g)).toEqual(['3600', '30', '30'])
})

test('the default image is never pulled, and an image from a registry is pulled if it is missing', () => {
  expect(podOf()).toMatchObject({
    containers: [{ image: expect.stringMatching(/^localhost\/tskeeper:/), imagePullPolicy: 'Never' }],
  })
  expect(podOf('--set', 'image.repository=registry.example.org/tskeeper')).toMatchObject({
    containers: [{ imagePullPolicy: 'IfNotPresent' }],
  })
})

interface BackupPod {
  readonly metadata: { readonly labels: object }
  readonly spec: { readonly containers: readonly { readonly command: readonly string[]; readonly args: readonly string[] }[] }
}

function backupPodOf(...words: string[]): BackupPod {
  const job = objectOf('CronJob', ...BACKUP, ...words) as unknown as { spec: { jobTemplate: { spec: { template: BackupPod } } } }
  return job.spec.jobTemplate.spec.template
}

test('backups are off by default, and pause while the ensemble sleeps', () => {
  expect(objectOf('CronJob')).toBeUndefined()
  expect(objectOf('CronJob', ...BACKUP)).toMatchObject({ spec: { suspend: false, concurrencyPolicy: 'Forbid' } })
  expect(objectOf('CronJob', ...BACKUP, '--set', 'replicas=0')).toMatchObject({ spec: { suspend: true } })
})

test('the pod of a backup does not count as a member, but may reach the admin port', () => {
  const matchLabels = { 'app.kubernetes.io/name': 'tskeeper-backup', 'app.kubernetes.io/instance': 'tskeeper' }
  expect(backupPodOf().metadata.labels).toMatchObject(matchLabels)
  expect(objectOf('NetworkPolicy', ...BACKUP)).toMatchObject({
    spec: { ingress: expect.arrayContaining([{ ports: [{ port: 8080 }], from: [{ podSelector: { matchLabels } }] }]) },
  })
})

test('an outside archive may reach the quorum and election ports', () => {
  const from = [{ ipBlock: { cidr: '192.0.2.7/32' } }]
  expect(objectOf('NetworkPolicy', ...json({ networkPolicy: { archiveFrom: from } }))).toMatchObject({
    spec: { ingress: expect.arrayContaining([{ ports: [{ port: 2888 }, { port: 3888 }], from }]) },
  })
})

test('the pod of a backup runs the command with all members and the login of the super user', () => {
  const folder = mkdtempSync(join(homedir(), '.tskeeper-chart-'))
  try {
    writeFileSync(join(folder, 'tskeeper'), '#!/bin/sh\necho "$TSKEEPER_AUTH: $*"\n', { mode: 0o755 })
    const [program = '', ...words] = backupPodOf('--set', 'backup.keep=7').spec.containers.flatMap((one) => [
      ...one.command,
      ...one.args,
    ])
    const env = { PATH: `${folder}:${process.env['PATH']}`, PASSWORD: 'a$b"c\n' }
    const members = [0, 1, 2].map((index) => `tskeeper-${index}.tskeeper-members.default.svc.cluster.local:8080`)
    expect(execFileSync(program, words, { env, encoding: 'utf8' })).toBe(
      `digest super:a$b"c: backup /backups --keep 7 --admin ${members.join()}\n`,
    )
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

test.each(['image.tag=null', 'backup=null', 'members=null', 'enabled=true'])('%s changes nothing', (value) => {
  expect(objects('--set', value)).toEqual(objects())
})

test("the chart's values are applied to the pod", () => {
  expect(podOf(...EVERYTHING)).toMatchObject({
    priorityClassName: 'high',
    tolerations: [{ key: 'dedicated' }],
    affinity: { nodeAffinity: {}, podAntiAffinity: {} },
    topologySpreadConstraints: [
      { topologyKey: 'rack', labelSelector: { matchLabels: { 'app.kubernetes.io/name': 'tskeeper' } } },
    ],
    initContainers: [{ name: 'first' }],
    containers: [
      { envFrom: [{}], volumeMounts: expect.arrayContaining([{ name: 'logins', mountPath: '/etc/logins' }]) },
      { name: 'beside' },
    ],
    volumes: expect.arrayContaining([{ name: 'logins', secret: { secretName: 'logins' } }]),
  })
})

test.each([
  [{ openShift: true }, {}],
  [{ podSecurityContext: { runAsUser: null, runAsGroup: null, fsGroup: 0 } }, { fsGroup: 0 }],
  [{ podSecurityContext: null }, { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }],
])('the ids of the pod with %j are %j', (values, ids) => {
  const others = { runAsNonRoot: true, fsGroupChangePolicy: 'OnRootMismatch', seccompProfile: { type: 'RuntimeDefault' } }
  expect(podOf(...json(values))['securityContext']).toEqual({ ...others, ...ids })
})

test('the objects for Prometheus get labels, which cannot replace those that selectors use', () => {
  const labels = ['serviceMonitorLabels.release=a', 'prometheusRuleLabels.release=b'].map((value) => `monitoring.${value}`)
  const words = [...EVERYTHING, '--set', `${labels.join()},commonLabels.app\\.kubernetes\\.io/name=other`]
  const common = { team: 'a', 'app.kubernetes.io/name': 'tskeeper' }
  expect(objectOf('ServiceMonitor', ...words)?.metadata).toMatchObject({ labels: { ...common, release: 'a' } })
  expect(objectOf('PrometheusRule', ...words)?.metadata).toMatchObject({ labels: { ...common, release: 'b' } })
})

test.each(['123', 'no', 'a: "b" #c\n---\n{{ .Release.Name }}'])(
  'the value %j is quoted, not interpreted as YAML or as a template',
  (text) => {
    const issuer = { name: text }
    const words = json({
      image: { repository: text },
      settings: text,
      settingsSecret: text,
      clusterDomain: text,
      priorityClassName: text,
      storage: { className: text },
      admin: { existingSecret: text },
      members: { existingSecret: text },
      backup: { enabled: true, existingClaim: text, schedule: text },
      tls: { clientIssuer: issuer, memberIssuer: issuer },
      podLabels: { [text]: text },
      monitoring: { dashboard: text },
    })
    expect(objects(...words, '--namespace', '123').flatMap(problemsOf)).toEqual([])
    expect(podOf(...words)).toMatchObject({ priorityClassName: text, containers: [{ image: expect.stringContaining(text) }] })
  },
)

test('the schema check detects an unknown field and a field of the wrong type', () => {
  const service = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'a' }, spec: { ports: [{ port: 'x' }], selektor: {} } }
  expect(problemsOf(service)).toEqual([expect.stringContaining('must be integer')])
  const misspelt = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'a' }, spec: { selektor: {} } }
  expect(problemsOf(misspelt)).toEqual(['Service a: unknown field /spec/selektor'])
})

test.each([
  ['replicas=4', 'replicas is 4, but an ensemble needs an odd number of members: 3 survive the loss of as many'],
  ['replica=3', "additional properties 'replica' not allowed"],
  ['storage.size=big', 'does not match pattern'],
  ['monitoring.serviceMonitor=true', 'name Prometheus in networkPolicy.adminFrom'],
  ['monitoring.alerts=alerts.yaml', 'use --set-file monitoring.alerts='],
  ['backup.enabled=true', 'name a PersistentVolumeClaim of yours in backup.existingClaim'],
  ['podLabels.version=1', 'want string'],
  ['settings=clientPort=2182', 'settings contains clientPort, which the chart decides: take the line away'],
])('%s is refused with the reason', (value, reason) => {
  const { exitCode, error } = renderChart('--set', value)
  expect([exitCode, error]).toEqual([1, expect.stringContaining(reason)])
})

interface Container {
  readonly env: readonly { readonly name: string; readonly value?: string }[]
}

test.each([[[]], [EVERYTHING]])('a pod understands its variables, and has the name that its service gives it', (words) => {
  const rendered = objects(...words)
  const set = rendered.find(({ kind }) => kind === 'StatefulSet') as unknown as {
    readonly metadata: { readonly name: string }
    readonly spec: {
      readonly serviceName: string
      readonly template: { readonly spec: { readonly containers: readonly Container[] } }
    }
  }
  const given =
    set.spec.template.spec.containers[0]?.env.flatMap(({ name, value }) => (value === undefined ? [] : [[name, value]])) ?? []
  const ofKubernetes = { POD_NAME: `${set.metadata.name}-1`, POD_NAMESPACE: 'default', KUBERNETES_SERVICE_HOST: '127.0.0.1' }
  const pod = readPodSettings({ variables: { ...Object.fromEntries(given), ...ofKubernetes } })
  expect(given).toContainEqual(['ZOO_LOG_DIR', expect.stringMatching(/^\/data\//)])
  expect(pod.set).toBe(set.metadata.name)
  expect(podServerLine(pod, 2)).toContain(
    `server.2=tskeeper-1.${set.spec.serviceName}.default.svc.cluster.local:2888:3888:participant;`,
  )
  expect(rendered.some(({ kind, metadata }) => kind === 'Service' && metadata.name === set.spec.serviceName)).toBe(true)
})

test('a server starts with the settings of the chart, without a warning', () => {
  const folder = mkdtempSync(join(homedir(), '.tskeeper-chart-'))
  try {
    const { data } = objects().find(({ kind }) => kind === 'ConfigMap') as unknown as {
      readonly data: Readonly<Record<string, string>>
    }
    writeFileSync(join(folder, 'settings'), data['zoo.cfg'] ?? '')
    writeFileSync(join(folder, 'password'), 'secret')
    const variables = {
      POD_NAME: 'zk-0',
      POD_NAMESPACE: 'default',
      TSKEEPER_POD_DOMAIN: 'pods',
      TSKEEPER_POD_CLAIM: 'data',
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      ZOO_DATA_DIR: folder,
      TSKEEPER_SETTINGS: join(folder, 'settings'),
      TSKEEPER_PASSWORD_FILE: join(folder, 'password'),
    }
    const pod = readPodSettings({ variables })
    writePodConfig(
      pod,
      writeInitialMembership(pod, { lines: [1, 2, 3].map((id) => podServerLine(pod, id)), hasData: false }),
      'secret',
    )
    const { info } = readLocalConfig(podConfigPath(pod), { variables: {}, workingDirectory: folder })
    expect(info).toMatchObject({ error: null, warnings: [], myId: 1 })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

test('the plain manifests equal the output of the chart', () => {
  const onDisk = readFileSync(new URL(`../../../${MANIFESTS}`, import.meta.url), 'utf8')
  expect(onDisk === plainManifests(), 'npm run generate').toBe(true)
})
