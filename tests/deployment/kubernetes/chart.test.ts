// Tests the life cycle of an installation: first install, upgrades and failures. The tests check only what clients see, and that
// the pods end up as one ensemble.

import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { PREVIOUS, previousCheckout } from '../../compat/upgrade/previous-release.ts'
import { serveAlone } from '../../faults/operators/foreign-disks.ts'
import { LOAD_ROOT } from '../../support/ensemble-load.ts'
import { REPOSITORY } from '../release/released.ts'
import { Cluster, SET } from './cluster.ts'
import { DOMAIN } from './name-server.ts'

const CHART = join(REPOSITORY, 'conf/kubernetes/tskeeper')
const IMAGE = 'registry.example.org/tskeeper'
const CURRENT = `image.repository=${IMAGE},image.tag=current`
/** Noticing a silent leader takes `syncLimit` ticks, 10 s. An election and a readiness probe follow. */
const MAX_PAUSE_MS = 40_000
/** The duration of an injected failure. It exceeds `MAX_PAUSE_MS`, so a quorum lost during it fails the test. */
const MISHAP_MS = 50_000

let cluster: Cluster

beforeEach(({ onTestFailed }) => {
  cluster = new Cluster()
  cluster.kubelet.images.set(`${IMAGE}:current`, REPOSITORY)
  onTestFailed(() => console.log(cluster.kubelet.log.join('\n')))
})

afterEach(async () => {
  console.log(cluster.summary)
  await cluster[Symbol.asyncDispose]()
})

async function install(replicas: number, machineCount = replicas): Promise<void> {
  await cluster.start(machineCount)
  await cluster.helm('install', 'zk', CHART, '--set', `${CURRENT},replicas=${replicas}`)
  await cluster.untilConverged(replicas)
}

const upgrade = (values: string) => cluster.helm('upgrade', 'zk', CHART, '--reuse-values', '--set', values)
const scale = (replicas: number) => cluster.kubectl('scale', 'statefulset', SET, `--replicas=${replicas}`)
const password = async () => atob(await cluster.kubectl('get', 'secret', `${SET}-admin`, '--output=jsonpath={.data.password}'))

function expectWritesWentOn(): void {
  expect(cluster.longestPauseMs, 'the longest pause between writes').toBeLessThan(MAX_PAUSE_MS)
}

/** Checks that the password is the super user's, by reading a node whose ACL allows no other user. */
async function expectAdministrator(ordinal: number, secret: string): Promise<void> {
  await using client = await cluster.connect(ordinal)
  const acl = [{ perms: 31, scheme: 'digest', id: 'nobody:none' }]
  const path = await client.create('/closed', 'x', { acl })
  await expect(client.get(path)).rejects.toThrow('NO_AUTH')
  await client.addAuth('digest', `super:${secret}`)
  expect((await client.get(path)).text()).toBe('x')
}

/** The findings of `tskeeper doctor`, except those caused by the test machine. */
async function findings(ordinal: number): Promise<readonly string[]> {
  const { members, findings: all } = JSON.parse(await cluster.exec(ordinal, 'tskeeper', 'doctor', '--json')) as {
    readonly members: readonly { readonly isExamined: boolean }[]
    readonly findings: readonly { readonly check: string; readonly problem: string }[]
  }
  const ofMembers = all.filter(({ check }) => ['quorum', 'members', 'ports', 'limits', 'admin ports'].includes(check))
  return [`${members.filter(({ isExamined }) => isExamined).length} examined`, ...ofMembers.map(({ problem }) => problem)]
}

test('the default values work on one machine, and uninstalling stops all pods', async () => {
  await install(3, 1)
  expect(await findings(0)).toEqual(['3 examined'])
  const secret = await password()
  expect(secret).toMatch(/^\w{32}$/)
  await expectAdministrator(2, secret)
  await cluster.helm('uninstall', 'zk')
  await cluster.until(async () => expect(await cluster.kubectl('get', 'pods', '--output=name')).toBe(''))
})

test('an upgrade corrects a first installation whose pods have too few machines', async () => {
  await cluster.start(1)
  await cluster.helm('install', 'zk', CHART, '--set', `${CURRENT},antiAffinity=required`)
  await cluster.until(() => expect(cluster.kubelet.pods.size).toBe(1))
  await upgrade('antiAffinity=preferred')
  await cluster.untilConverged(3)
})

test('an upgrade corrects a first installation with a wrong image', async () => {
  await cluster.start(3)
  await cluster.helm('install', 'zk', CHART, '--set', 'image.repository=misspelt')
  await cluster.until(() => expect(cluster.kubelet.pods.size).toBe(3))
  await upgrade(CURRENT)
  await cluster.untilConverged(3)
})

test('a set grows, shrinks and reuses old volumes, and Helm accepts a size set with kubectl', async () => {
  await install(3, 5)
  await upgrade('replicas=5')
  await cluster.untilConverged(5)
  await scale(3)
  await cluster.untilConverged(3)
  await upgrade('networkPolicy.enabled=false')
  expect(await cluster.kubectl('get', 'statefulset', SET, '--output=jsonpath={.spec.replicas}')).toBe('3')
  await scale(5)
  await cluster.untilConverged(5)
  expectWritesWentOn()
})

test('pods added while the only member is down do not found a second ensemble', async () => {
  await install(1, 3)
  await cluster.loseMachineOf(0)
  await scale(3)
  await sleep(MISHAP_MS)
  cluster.kubelet.down.clear()
  await cluster.untilConverged(3)
})

test('a set shrinks while the API server does not answer its pods', async () => {
  await install(3)
  await cluster.withoutApi(async () => {
    await scale(1)
    await sleep(MISHAP_MS)
  })
  await cluster.untilConverged(1)
  expectWritesWentOn()
})

test('a set shrinks while the machine of a leaving pod is down', async () => {
  await install(3)
  await cluster.loseMachineOf(1)
  await scale(1)
  await sleep(MISHAP_MS)
  expectWritesWentOn()
  cluster.kubelet.down.clear()
  await cluster.untilConverged(1)
  expectWritesWentOn()
})

test('an upgrade with a wrong image while a machine is down keeps the quorum, and can be corrected', async () => {
  await install(3)
  await cluster.loseMachineOf(0)
  await upgrade('image.tag=misspelt')
  await sleep(MISHAP_MS)
  expectWritesWentOn()
  await upgrade(CURRENT)
  cluster.kubelet.down.clear()
  await cluster.untilConverged(3)
  expectWritesWentOn()
})

test('a hung server is restarted within minutes', async () => {
  await install(3)
  cluster.pod(2).sandbox?.signal('SIGSTOP')
  await cluster.until(() => expect(cluster.pod(2).startCount).toBe(2))
  await cluster.untilConverged(3)
  expectWritesWentOn()
})

test('the ensemble recovers when all pods are deleted at once and a replacement is deleted as it starts, with a 30 s DNS cache', async () => {
  await install(3)
  cluster.names.cacheMs = 30_000
  const { uid } = cluster.pod(2).pod.metadata
  await cluster.kubectl('delete', 'pods', '--all', '--wait=false')
  await cluster.until(() => expect(cluster.pod(2).pod.metadata.uid).not.toBe(uid))
  await cluster.kubectl('delete', 'pod', `${SET}-2`, '--wait=false')
  await cluster.untilConverged(3)
  expectWritesWentOn()
})

test('a set is scaled to zero and back, and recovers when its first pod loses its volume', async () => {
  await install(3)
  await scale(0)
  await cluster.untilRolledOut(0)
  await cluster.kubectl('delete', 'persistentvolumeclaim', `data-${SET}-0`)
  await scale(3)
  await cluster.untilConverged(3)
})

/** Waits until the pod reports that it is waiting for these pods, and then for as long as an election would take. */
async function expectWaiting(ordinal: number, ...awaited: number[]): Promise<void> {
  const names = awaited.map((other) => `${SET}-${other}`).join(', ')
  const line = new RegExp(`${SET}-${ordinal}: .* waits for ${names}, whose volumes may have data`)
  await cluster.until(() => expect(cluster.kubelet.log.join('\n')).toMatch(line))
  await sleep(5000)
  await expect(cluster.connect(ordinal)).rejects.toThrow()
}

test('two of five pods, with emptied volumes under their old claims, wait for the other volumes', async () => {
  await install(5)
  const machines = [0, 1, 2, 3, 4].map((ordinal) => cluster.pod(ordinal).pod.spec.nodeName ?? '')
  for (const machine of machines) cluster.kubelet.down.add(machine)
  await cluster.kubectl('wait', 'pods', '--all', '--for=condition=Ready=false', '--timeout=2m')
  for (const ordinal of [0, 1]) {
    const volume = join(
      cluster.folder,
      await cluster.kubectl('get', 'pvc', `data-${SET}-${ordinal}`, '--output=jsonpath={.metadata.uid}'),
    )
    for (const name of readdirSync(volume)) rmSync(join(volume, name), { recursive: true })
    cluster.kubelet.down.delete(machines[ordinal] ?? '')
  }
  await expectWaiting(0, 2, 3, 4)
  cluster.kubelet.down.clear()
  await cluster.untilConverged(5)
})

test('two of three pods, with new empty volumes, wait for the only copy of the data', async () => {
  await install(3)
  // A write during the shutdown might not reach the one volume that is kept.
  await cluster.stopWriting()
  await scale(0)
  await cluster.untilRolledOut(0)
  await cluster.kubectl('delete', 'pvc', `data-${SET}-0`, `data-${SET}-1`)
  await scale(2)
  await expectWaiting(0, 2)
  await expectWaiting(1, 2)
  await scale(3)
  await cluster.untilConverged(3)
})

/** Gives pod 2 the files of a standalone server, and runs the command that its log prints after these words. */
async function decideOnForeignVolume(words: string): Promise<void> {
  const foreign = await serveAlone(mkdtempSync(join(cluster.folder, 'alone-')), 'alone')
  await cluster.stopWriting()
  await scale(0)
  await cluster.untilRolledOut(0)
  const volume = join(cluster.folder, await cluster.kubectl('get', 'pvc', `data-${SET}-2`, '--output=jsonpath={.metadata.uid}'))
  rmSync(join(volume, 'version-2'), { recursive: true })
  cpSync(foreign, join(volume, 'version-2'), { recursive: true })
  execFileSync('chown', ['-R', `--reference=${join(volume, 'myid')}`, join(volume, 'version-2')])
  await scale(3)
  const pattern = new RegExp(`${SET}-2: .*${words}, run \`([^\`]+)\``)
  await cluster.until(() => expect(cluster.kubelet.log.join('\n')).toMatch(pattern))
  await cluster.until(() => expect([0, 1].map((ordinal) => cluster.pod(ordinal).isReady)).toEqual([true, true]))
  const [, advice = ''] = pattern.exec(cluster.kubelet.log.join('\n')) ?? []
  for (const tool of ['status', 'doctor']) expect(await cluster.exec(2, 'tskeeper', tool)).toContain(advice)
  for (const step of advice.split(' && ')) {
    // The simulated kubelet does not serve `kubectl exec`.
    const [, inPod] = new RegExp(`^kubectl -n default exec (?:-i )?${SET}-2 -- (.*)`).exec(step) ?? []
    if (inPod === undefined) await cluster.kubectl(...step.split(' ').slice(1))
    else expect(await cluster.exec(2, 'sh', '-c', `cd /tmp && echo y | ${inPod} && echo succeeded`)).toContain('succeeded')
  }
}

test("a pod with another cluster's volume takes the others' data with the printed commands", async () => {
  await install(3)
  await decideOnForeignVolume("To take the others' data")
  await cluster.untilConverged(3)
})

test("a pod with another cluster's volume gives the others its data with the printed commands", async () => {
  await install(3)
  await decideOnForeignVolume("with this server's instead")
  await cluster.untilRolledOut(3)
  for (const ordinal of [0, 1, 2]) {
    await using client = await cluster.connect(ordinal)
    expect(await client.children(LOAD_ROOT)).toContain('foreign-alone-0')
  }
})

test('the pods of a first installation wait for a pod that cannot start, until the operator overrides that', async () => {
  await cluster.start(3)
  await cluster.helm('install', 'zk', CHART, '--set', 'image.repository=misspelt')
  await cluster.until(() => expect(cluster.kubelet.pods.size).toBe(3))
  cluster.kubelet.down.add(cluster.pod(2).pod.spec.nodeName ?? '')
  cluster.kubelet.images.set(cluster.pod(2).pod.spec.containers[0].image, REPOSITORY)
  for (const ordinal of [0, 1]) await expectWaiting(ordinal, 2)
  for (const ordinal of [0, 1]) await cluster.exec(ordinal, 'touch', '/data/initialize')
  await cluster.until(() => expect(cluster.pod(1).isReady).toBe(true))
  cluster.kubelet.down.clear()
  await cluster.untilConverged(3)
})

test('an upgrade corrects a first installation with a wrong cluster domain', async () => {
  await cluster.start(1)
  await cluster.helm('install', 'zk', CHART, '--set', `${CURRENT},replicas=1,clusterDomain=wrong.local`)
  await cluster.until(() => expect(cluster.kubelet.log.join('\n')).toContain('correct the value clusterDomain'))
  await upgrade('clusterDomain=cluster.local')
  await cluster.untilConverged(1)
})

test('a set grows and shrinks after the password has changed', async () => {
  await install(1, 3)
  await cluster.kubectl('patch', 'secret', `${SET}-admin`, '--patch', JSON.stringify({ stringData: { password: 'changed' } }))
  await cluster.until(async () => expect(await cluster.exec(0, 'cat', '/etc/tskeeper-admin/password')).toBe('changed'))
  await scale(3)
  await cluster.untilConverged(3)
  await expectAdministrator(2, 'changed')
  await scale(1)
  await cluster.untilConverged(1)
  expectWritesWentOn()
})

test('an installation of the previous release is upgraded, and keeps its data and passwords', async () => {
  const previous = previousCheckout()
  cluster.kubelet.images.set(`${IMAGE}:${PREVIOUS.version}`, previous)
  await cluster.start(3)
  const settings = 'settings=tickTime=2000\ninitLimit=30\nsyncLimit=5\nconsole.password=opensesame'
  await cluster.helm(
    'install',
    'zk',
    join(previous, 'conf/kubernetes/tskeeper'),
    '--set',
    `image.repository=${IMAGE},${settings}`,
  )
  await cluster.untilConverged(3)
  const secret = await password()
  await upgrade(CURRENT)
  await cluster.untilConverged(3)
  expect(await password()).toBe(secret)
  await expectAdministrator(0, secret)
  expect(await cluster.exec(0, 'cat', '/data/conf/zoo.cfg')).toContain('console.password=opensesame')
  expect(await cluster.kubectl('get', 'configmaps', '--output=yaml')).not.toContain('opensesame')
  expectWritesWentOn()
})

/** Creates the Secrets that cert-manager would issue for the chart's Certificates. */
async function issueCertificates(): Promise<void> {
  const openssl = (line: string) => execFileSync('openssl', line.split(' '), { cwd: cluster.folder, stdio: 'pipe' })
  const read = (name: string) => readFileSync(join(cluster.folder, name), 'utf8')
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc'
  openssl(`${request} -subj /CN=issuer -addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.crt`)
  openssl(
    `${request} -subj /CN= -addext subjectAltName=DNS:*.${SET}-members.${DOMAIN} -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt`,
  )
  const files = [
    `--from-literal=ca.crt=${read('ca.crt')}`,
    `--from-literal=tls-combined.pem=${read('tls.key')}${read('tls.crt')}`,
  ]
  for (const use of ['client', 'member'])
    await cluster.plane.run('kubectl', ['create', 'secret', 'generic', `${SET}-${use}-tls`, ...files])
}

test('the output of helm template serves and grows with TLS, an assigned user and no password in a Secret', async () => {
  await cluster.start(3)
  await issueCertificates()
  await cluster.kubectl('create', 'secret', 'generic', 'more', '--from-literal=zoo.cfg=console.password=opensesame')
  const apply = async (replicas: number): Promise<void> => {
    const values = `${CURRENT},replicas=${replicas},openShift=true,settingsSecret=more,tls.clientIssuer.name=a,tls.memberIssuer.name=b`
    const objects = parseAllDocuments(await cluster.helm('template', 'zk', CHART, '--set', values))
    const manifests = objects.filter((object) => object.get('kind') !== 'Certificate').join('\n---\n')
    await cluster.plane.run('kubectl', ['apply', '--filename=-'], manifests)
    await cluster.untilRolledOut(replicas)
  }
  await apply(1)
  expect(await cluster.exec(0, 'tskeeper', 'shell', 'create', '/sealed', 'kept')).toContain('Created /sealed')
  await apply(3)
  // The plain port is bound to loopback, but the doctor still finds the other members.
  await cluster.until(async () =>
    expect((await cluster.exec(2, 'tskeeper', 'shell', 'config')).match(/:participant/g)).toHaveLength(3),
  )
  await cluster.until(async () => expect(await findings(1)).toEqual(['3 examined']))
  expect(await cluster.exec(2, 'tskeeper', 'shell', 'get', '/sealed')).toContain('kept')
  expect(await cluster.exec(2, 'cat', '/data/conf/zoo.cfg')).toContain('console.password=opensesame')
  await expect(cluster.connect(2)).rejects.toThrow()
})
