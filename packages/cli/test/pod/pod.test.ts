import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, expect, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { readReplicaCount } from '../../src/pod/kubernetes-api.ts'
import {
  type PodReport,
  podsBlockingUpgrade,
  type ReplicaCount,
  reasonToDelayShutdown,
} from '../../src/pod/membership-decisions.ts'
import { findDynamicConfigFile, readOrCreatePassword, writeInitialMembership, writePodConfig } from '../../src/pod/pod-files.ts'
import { parsePodReport } from '../../src/pod/pod-reports.ts'
import { type PodSettings, podServerLine, readPodSettings } from '../../src/pod/pod-settings.ts'
import { runCommand } from '../../src/run-command.ts'

const FOLDER = mkdtempSync(join(tmpdir(), 'tskeeper-pod-'))
const GOLDEN = fileURLToPath(new URL('../../../../tests/support/golden/tls/', import.meta.url))
const VARIABLES = {
  POD_NAME: 'my-zk-2',
  POD_NAMESPACE: 'default',
  TSKEEPER_POD_DOMAIN: 'pods',
  TSKEEPER_POD_CLAIM: 'data',
  ZOO_DATA_DIR: join(FOLDER, 'data'),
  TSKEEPER_SETTINGS: join(FOLDER, 'settings'),
  TSKEEPER_PASSWORD_FILE: join(FOLDER, 'password'),
  TSKEEPER_ACCOUNT_DIR: FOLDER,
  TSKEEPER_STATE_DIR: join(FOLDER, 'state'),
  KUBERNETES_SERVICE_HOST: '127.0.0.1',
}

afterAll(() => rmSync(FOLDER, { recursive: true, force: true }))

function podWith(changed: Readonly<Record<string, string>> = {}): PodSettings {
  return readPodSettings({ variables: { ...VARIABLES, ...changed } })
}

test('a pod derives its StatefulSet and server id from its name', () => {
  expect(podWith()).toMatchObject({ set: 'my-zk', id: 3, clientAddress: '0.0.0.0:2181', adminPort: 8080 })
})

test.each([
  [{ POD_NAME: 'zk' }, 'POD_NAME must end with a number, as the pods of a StatefulSet do, not zk'],
  [{ POD_NAMESPACE: '' }, 'POD_NAMESPACE is not set. This command runs in a pod of the chart in conf/kubernetes'],
  [{ TSKEEPER_POD_CLAIM: '' }, 'TSKEEPER_POD_CLAIM is not set. This command runs in a pod of the chart in conf/kubernetes'],
  [{ TSKEEPER_ADMIN_PORT: '80800' }, 'TSKEEPER_ADMIN_PORT must be a port, not 80800'],
])('%j is refused', async (changed, message) => {
  const environment = new FakeEnvironment({ ...VARIABLES, ...changed })
  expect([await runCommand(['pod', 'start'], environment), environment.stderr]).toEqual([1, `${message}\n`])
})

test('a report is accepted only from the expected server of this set, and lists the voters that are pods', () => {
  const pod = podWith()
  const lines = [podServerLine(pod, 1), podServerLine(pod, 2), 'server.9=elsewhere:2888:3888:participant;0.0.0.0:2181']
  const fields = { server_id: 2, membership: [...lines, 'version=100000005'].join('\n'), reason: null }
  expect(parsePodReport(pod, 2, fields)).toEqual({
    id: 2,
    isServing: true,
    intent: 'stay',
    tree: null,
    version: 0x100000005,
    voters: [1, 2, 9],
    podVoters: [1, 2],
    lines,
  })
  expect(parsePodReport(pod, 2, { ...fields, reason: 'no leader', intent: 'go', tree: 'used' })).toMatchObject({
    tree: 'used',
    isServing: false,
    intent: 'go',
  })
  expect(parsePodReport(pod, 1, fields)).toBeNull()
  expect(parsePodReport(podWith({ TSKEEPER_POD_DOMAIN: 'other' }), 2, fields)).toBeNull()
})

test('a report of an empty disk is accepted only from the expected pod of this set', () => {
  const fields = { empty_disk_of: 'my-zk-1.pods' }
  expect(parsePodReport(podWith(), 2, fields)).toMatchObject({ id: 2, isServing: false, version: 0, voters: [] })
  expect(parsePodReport(podWith(), 1, fields)).toBeNull()
  expect(parsePodReport(podWith({ TSKEEPER_POD_DOMAIN: 'other' }), 2, fields)).toBeNull()
})

function report(id: number, changed: Partial<PodReport> = {}): PodReport {
  return {
    id,
    isServing: true,
    intent: 'stay',
    tree: null,
    version: 1,
    voters: [1, 2, 3],
    podVoters: [1, 2, 3],
    lines: [],
    ...changed,
  }
}

const NO_QUORUM = 'the other members have no quorum without it. Away or stopping: server 1'
const ENDING = { intent: 'wait' } as const
const PAIR = { voters: [2, 3], podVoters: [2, 3] }

test.each<[string, ReplicaCount, PodReport[], boolean, string | null]>([
  ['all serve', 3, [report(1), report(2), report(3)], true, null],
  ['one is away', 3, [report(2), report(3)], true, NO_QUORUM],
  ['there has been no quorum for long', 3, [report(3, { isServing: false })], false, null],
  ['it is surplus, even without a quorum', 1, [report(3, { isServing: false })], false, 'it is still a member'],
  ['the set is scaled to 0', 0, [report(2, ENDING), report(3, ENDING)], true, null],
  ['the chart is uninstalled', 'refused', [report(2, ENDING), report(3, ENDING)], true, null],
  ['the API server refuses by mistake', 'refused', [report(2), report(3, ENDING)], true, NO_QUORUM],
  ['the API server is silent', 'unknown', [report(2, ENDING), report(3, ENDING)], true, NO_QUORUM],
  ['a third member is to come', 3, [report(2, PAIR), report(3, PAIR)], true, 'the other members have no quorum without it'],
])('decides whether a terminating pod stays if %s', (_, size, reports, hasServedLately, reason) => {
  expect(reasonToDelayShutdown({ id: 3, size, reports }, hasServedLately)).toBe(reason)
})

test('a member of an ensemble of two stops without waiting for a third', () => {
  const pair = { voters: [1, 2], podVoters: [1, 2] }
  expect(reasonToDelayShutdown({ id: 2, size: 2, reports: [report(1, pair), report(2, pair)] }, true)).toBeNull()
})

test.each<[string, number, string[], number[]]>([
  ['an upgrade that goes well', 3, ['old ready', 'old ready', 'new ready'], []],
  ['a corrected image', 3, ['old waiting', 'old waiting', 'new'], [1, 2]],
  ['corrected settings', 3, ['old', 'old', 'new'], [1, 2]],
  ['a wrong image while a machine restarts', 2, ['old', 'old', 'new waiting'], []],
  ['a wrong image while a pod crashes', 1, ['old ready', 'old waiting', 'new waiting'], []],
  ['more memory for a pod that keeps crashing', 2, ['old waiting', 'old ready', 'old deleted'], [1]],
  ['a relaxed anti-affinity on one machine', 1, ['old', 'old waiting unscheduled', 'new waiting unscheduled'], [2, 1]],
  ['a machine has become free', 1, ['new', 'new waiting unscheduled', 'new waiting unscheduled younger'], [2]],
])('selects the pods to replace after %s', (_, id, descriptions, ids) => {
  const pods = descriptions.map((words, index) => ({
    id: index + 1,
    isOutdated: words.includes('old'),
    createdMs: words.includes('younger') ? 1 : 0,
    isScheduled: !words.includes('unscheduled'),
    isStarted: !words.includes('waiting'),
    isReady: words.includes('ready'),
    isDeleted: words.includes('deleted'),
  }))
  expect(podsBlockingUpgrade(id, pods).map((pod) => pod.id)).toEqual(ids)
})

test('a volume keeps its membership, and all other settings come from the chart', () => {
  const pod = podWith()
  writeFileSync(pod.settingsPath, 'tickTime=2000\n')
  writeFileSync(pod.passwordPath, 'test\n')
  expect(findDynamicConfigFile(pod)).toBeNull()
  const members = writeInitialMembership(pod, { lines: ['server.3=a:1:2'], hasData: false })
  writePodConfig(pod, members, readOrCreatePassword(pod))
  expect(findDynamicConfigFile(pod)).toBe(members)
  expect(readFileSync(join(pod.dataDir, 'conf', 'zoo.cfg'), 'utf8')).toBe(
    [
      'tickTime=2000',
      `dataDir=${pod.dataDir}`,
      'standaloneEnabled=false',
      'reconfigEnabled=true',
      'DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=',
      `dynamicConfigFile=${members}`,
      '',
    ].join('\n'),
  )
  expect(readFileSync(join(pod.dataDir, 'myid'), 'utf8')).toBe('3\n')
})

test('a missing replica count means zero, and a failed request yields no count', async () => {
  writeFileSync(join(FOLDER, 'token'), 'mine\n')
  writeFileSync(join(FOLDER, 'ca.crt'), readFileSync(`${GOLDEN}authority.pem`))
  const identity = readFileSync(`${GOLDEN}server.pem`)
  const answers = [
    [200, { spec: { replicas: 3 } }],
    [200, { spec: {} }],
    [404, {}],
    [403, {}],
    [429, {}],
    [200, {}],
  ] as const
  const asked: unknown[] = []
  const server = createServer({ key: identity, cert: identity }, ({ url, headers }, response) => {
    const [status, body] = answers[asked.push([url, headers.authorization]) - 1] ?? [500, {}]
    response.writeHead(status).end(JSON.stringify(body))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  try {
    const pod = podWith({ KUBERNETES_SERVICE_PORT: String((server.address() as AddressInfo).port) })
    const errors: unknown[] = []
    const sizes: ReplicaCount[] = []
    for (const _ of answers) sizes.push(await readReplicaCount(pod, (error) => errors.push(error)))
    expect(sizes).toEqual([3, 0, 'refused', 'refused', 'unknown', 'unknown'])
    expect(String(errors[1])).toContain('Kubernetes answers 403 to GET /apis/apps/')
    expect(asked[0]).toEqual(['/apis/apps/v1/namespaces/default/statefulsets/my-zk/scale', 'Bearer mine'])
    // The token must not reach a server that the cluster's authority does not vouch for.
    writeFileSync(join(FOLDER, 'ca.crt'), readFileSync(`${GOLDEN}stranger.pem`))
    expect([await readReplicaCount(pod, () => {}), asked.length]).toEqual(['unknown', answers.length])
  } finally {
    server.close()
  }
})

test("each pod generates and keeps a password if no Secret provides one, and a Secret's zoo.cfg lines come after the settings", () => {
  const files = { settings: 'tickTime=2000\n', 'secret-settings': 'console.password=abc\n', empty: '\n' }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(FOLDER, name), text)
  const passwords = ['missing', 'empty'].map((name) => {
    const pod = podWith({
      ZOO_DATA_DIR: join(FOLDER, `data-${name}`),
      TSKEEPER_PASSWORD_FILE: join(FOLDER, name),
      TSKEEPER_SECRET_SETTINGS: join(FOLDER, 'secret-settings'),
    })
    const password = readOrCreatePassword(pod)
    writePodConfig(pod, 'members', password)
    expect(readFileSync(join(pod.dataDir, 'conf', 'zoo.cfg'), 'utf8')).toMatch(/^tickTime=2000\nconsole.password=abc\n/)
    expect([readOrCreatePassword(pod), password.length]).toEqual([password, 32])
    return password
  })
  expect(passwords[0]).not.toBe(passwords[1])
})
