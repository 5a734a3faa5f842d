// Tests the life cycle of an installation: first install, upgrades and failures. The tests check only what clients see, and that
// the pods end up as one ensemble.

import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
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

const MEMBERS_SECRET = `${SET}-members`
const secrets = () => cluster.kubectl('get', 'secrets', '--output=name')
const configOf = (ordinal: number) => cluster.exec(ordinal, 'cat', '/data/conf/zoo.cfg')
const dataMark = () => cluster.kubectl('get', 'configmap', `${SET}-state`, '--output=jsonpath={.data.has-data}')
const untilMarked = () => cluster.until(async () => expect(await dataMark()).toBe('true'))

async function membersPassword(): Promise<string> {
  return atob(await cluster.kubectl('get', 'secret', MEMBERS_SECRET, '--output=jsonpath={.data.password}'))
}

async function uninstall(): Promise<void> {
  await cluster.helm('uninstall', 'zk')
  await cluster.until(async () => expect(await cluster.kubectl('get', 'pods', '--output=name')).toBe(''))
}

/** The folder that holds a pod's data volume. */
async function volumeOf(ordinal: number): Promise<string> {
  return join(cluster.folder, await cluster.kubectl('get', 'pvc', `data-${SET}-${ordinal}`, '--output=jsonpath={.metadata.uid}'))
}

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
  await uninstall()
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
    const volume = await volumeOf(ordinal)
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
  const volume = await volumeOf(2)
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
  expect(await secrets()).not.toContain(MEMBERS_SECRET)
  expect(await configOf(0)).not.toContain('quorum.auth')
  await untilMarked()
  await cluster.helm('rollback', 'zk')
  await cluster.untilConverged(3)
  expectWritesWentOn()
})

test("the members' generated password keeps others out, and survives an upgrade, a rollback and a reinstall", async () => {
  await install(3)
  const shared = await membersPassword()
  expect(shared).toMatch(/^\w{32}$/)
  const line = `quorum.auth.password=${shared}\n`
  for (const ordinal of [0, 1, 2]) expect(await configOf(ordinal)).toContain(line)

  await cluster.kubectl('create', 'secret', 'generic', 'other', '--from-literal=password=not-the-password-of-the-others')
  await untilMarked()
  await upgrade('members.existingSecret=other')
  await cluster.until(() => expect(cluster.kubelet.log.join('\n')).toContain('it has another quorum.auth.password'))
  expect(cluster.pod(2).isReady).toBe(false)
  await cluster.helm('rollback', 'zk')
  await cluster.untilConverged(3)
  await upgrade('networkPolicy.enabled=false')
  expect(await dataMark()).toBe('true')
  expect(await findings(2)).toEqual(['3 examined'])
  expectWritesWentOn()

  await uninstall()
  await cluster.helm('install', 'zk', CHART, '--set', CURRENT)
  await cluster.untilConverged(3)
  expect(await configOf(0)).toContain(line)

  await cluster.kubectl('delete', 'statefulset', SET, '--cascade=orphan')
  await upgrade('networkPolicy.enabled=false')
  expect(await cluster.kubectl('get', 'statefulset', SET, '--output=yaml')).toContain(`secretName: ${MEMBERS_SECRET}`)
  expect(await membersPassword()).toBe(shared)
  await cluster.kubectl('delete', 'secret', MEMBERS_SECRET)
  await expect(upgrade('networkPolicy.enabled=true')).rejects.toThrow(`the Secret ${MEMBERS_SECRET} is missing`)
})

test("no members' password is generated if the settings configure one", async () => {
  await cluster.start(1)
  const line = 'quorum.auth.password=chosen-by-the-operator'
  await cluster.kubectl('create', 'secret', 'generic', 'more', `--from-literal=zoo.cfg=${line}`)
  const render = (values: string) => cluster.helm('install', 'zk', CHART, '--dry-run=server', '--set', values)
  const flag = `environment[0].name=JVMFLAGS,environment[0].value=-Dzookeeper.${line}`
  for (const values of [`settings=${line}`, 'settings=quorum.auth.enableSasl=false', 'settingsSecret=more', flag])
    expect(await render(values), values).not.toContain('members-password')
  expect(await render(`settings=# ${line}`)).toContain('members-password')
})

test("an upgrade keeps the members' password that the pods have, and only an ensemble without pods gets a new one", async () => {
  // Without machines no pod starts, and the StatefulSet shows the result at once.
  await cluster.start(0)
  const deploy = (values: string) => cluster.helm('upgrade', '--install', 'zk', CHART, '--reset-values', '--set', values)
  const path = '{.spec.template.spec.volumes[?(@.name=="members-password")].secret.secretName}'
  const secretInUse = () => cluster.kubectl('get', 'statefulset', SET, `--output=jsonpath=${path}`)
  const orphanPods = async () => {
    await cluster.until(() => cluster.kubectl('get', 'pod', `${SET}-2`))
    await cluster.kubectl('delete', 'statefulset', SET, '--cascade=orphan')
  }
  await expect(deploy('commonLabels.team=not a label')).rejects.toThrow('not a label')
  await deploy(CURRENT)
  expect(await secretInUse()).toBe(MEMBERS_SECRET)
  await orphanPods()
  await cluster.kubectl('delete', 'secret', MEMBERS_SECRET)
  await expect(deploy(CURRENT)).rejects.toThrow(`the Secret ${MEMBERS_SECRET} is missing`)
  await deploy(`${CURRENT},members.existingSecret=mine`)
  await deploy(CURRENT)
  expect(await secretInUse()).toBe('mine')
  await cluster.kubectl('create', 'secret', 'generic', 'more', '--from-literal=zoo.cfg=quorum.auth.enableSasl=false')
  await expect(deploy('settingsSecret=more,members.existingSecret=mine')).rejects.toThrow('would let anybody join')
  expect(await deploy('settingsSecret=more')).toContain('The members have no password')
  expect(await secretInUse()).toBe('')

  await uninstall()
  await deploy(`${CURRENT},settings=quorum.auth.enableSasl=false`)
  await cluster.kubectl('create', 'secret', 'generic', MEMBERS_SECRET, '--from-literal=password=of-an-earlier-installation')
  await orphanPods()
  await deploy(CURRENT)
  expect(await secretInUse()).toBe('')
})

test("a running ensemble gets a members' password in three upgrades", async () => {
  await cluster.start(3)
  const timing = 'settings=tickTime=2000\ninitLimit=30\nsyncLimit=5'
  await cluster.helm('install', 'zk', CHART, '--set', `${CURRENT},${timing}\nquorum.auth.enableSasl=false`)
  await cluster.untilConverged(3)
  await cluster.kubectl('create', 'secret', 'generic', 'mine', '--from-literal=password=chosen-by-the-operator')
  for (const step of ['quorum.auth.learnerRequireSasl=false', 'quorum.auth.serverRequireSasl=false', '']) {
    await upgrade(`members.existingSecret=mine,${timing}\n${step}`)
    await cluster.untilConverged(3)
  }
  expect(await configOf(0)).toContain('quorum.auth.password=chosen-by-the-operator')
  expectWritesWentOn()
})

/** Deletes the pods and their volumes, and waits until pod 0 of the new ones prints its two commands. */
async function loseAllVolumes(replicas: number): Promise<{ readonly restore: string; readonly startEmpty: string }> {
  await cluster.stopWriting()
  await scale(0)
  await cluster.untilRolledOut(0)
  await cluster.kubectl('delete', 'pvc', '--all')
  const firstLine = cluster.kubelet.log.length
  await scale(replicas)
  const pattern = new RegExp(`${SET}-0: The ensemble awaits a restore.*?\`(.+?)\`.*?\`(.+?)\``)
  const findAdvice = () => pattern.exec(cluster.kubelet.log.slice(firstLine).join('\n'))
  await cluster.until(() => expect(findAdvice()).not.toBeNull())
  const [, restore = '', startEmpty = ''] = findAdvice() ?? []
  return { restore, startEmpty }
}

/** Takes a backup, loses all volumes, and restores the backup with the printed command. */
async function recoverFromBackup(replicas: number, passwordPath: string): Promise<void> {
  await cluster.stopWriting()
  const login = `TSKEEPER_AUTH="digest super:$(cat ${passwordPath})"`
  const output = await cluster.exec(0, 'sh', '-c', `${login} tskeeper backup /data/backup.snap`)
  const backup = join(cluster.folder, 'backup.snap')
  expect(existsSync(join(await volumeOf(0), 'backup.snap')), output).toBe(true)
  cpSync(join(await volumeOf(0), 'backup.snap'), backup)
  const { restore } = await loseAllVolumes(replicas)
  // A pod that restarts keeps waiting, even without the API server.
  await cluster.withoutApi(async () => {
    cluster.pod(0).sandbox?.signal('SIGKILL')
    await cluster.until(() => expect(cluster.pod(0).startCount).toBe(2))
    await cluster.until(async () => expect(await cluster.exec(0, 'tskeeper', 'status')).toContain('until the data is restored'))
  })
  for (const ordinal of [0, 1, 2]) await expect(cluster.connect(ordinal)).rejects.toThrow()
  cpSync(backup, join(await volumeOf(0), 'backup.snap'))
  chmodSync(join(await volumeOf(0), 'backup.snap'), 0o644)
  // The simulated kubelet does not serve `kubectl exec`.
  const inPod = restore.replace(`kubectl -n default exec -i ${SET}-0 -- `, '')
  await cluster.until(async () =>
    expect(await cluster.exec(0, 'sh', '-c', `cd /data && ${inPod} && echo succeeded`)).toContain('succeeded'),
  )
  await cluster.untilConverged(replicas)
}

test('after losing all volumes, five pods await a restore, which the printed command completes', async () => {
  await install(5)
  await recoverFromBackup(5, '/etc/tskeeper-admin/password')
})

test('after losing all volumes, the output of helm template awaits a restore, even if it is applied again', async () => {
  await cluster.start(3)
  await cluster.kubectl('create', 'secret', 'generic', 'mine', '--from-literal=password=chosen-by-the-operator')
  const manifests = await cluster.helm('template', 'zk', CHART, '--set', `${CURRENT},members.existingSecret=mine`)
  const apply = () => cluster.plane.run('kubectl', ['apply', '--filename=-'], manifests)
  await apply()
  await cluster.untilConverged(3)
  await untilMarked()
  await apply()
  expect(await dataMark()).toBe('true')
  await recoverFromBackup(3, '/data/conf/password')
})

test('after losing its volume, a single pod starts empty with the printed commands, or after a reinstall', async () => {
  await install(1)
  const { startEmpty } = await loseAllVolumes(1)
  await expect(cluster.connect(0)).rejects.toThrow()
  for (const step of startEmpty.split(' && ')) await cluster.kubectl(...step.replaceAll("'", '').split(' ').slice(1))
  await cluster.untilRolledOut(1)
  expect(await cluster.exec(0, 'tskeeper', 'shell', 'create', '/again')).toContain('Created /again')
  await untilMarked()
  await uninstall()
  await cluster.kubectl('delete', 'pvc', '--all')
  await cluster.helm('install', 'zk', CHART, '--set', `${CURRENT},replicas=1`)
  await cluster.untilRolledOut(1)
  expect(await cluster.exec(0, 'tskeeper', 'shell', 'create', '/again')).toContain('Created /again')
})

test('an installation without data never awaits a restore, and a failed mark stops nothing', async () => {
  await cluster.start(3)
  await cluster.helm('install', 'zk', CHART, '--set', `${CURRENT},replicas=1`)
  await cluster.untilRolledOut(1)
  await scale(3)
  await cluster.untilRolledOut(3)
  await cluster.kubectl('delete', 'pod', `${SET}-0`)
  await cluster.untilRolledOut(3)
  expect(await dataMark()).toBe('')
  await cluster.kubectl('delete', 'configmap', `${SET}-state`)
  await cluster.untilConverged(3)
  await cluster.until(() => expect(cluster.kubelet.log.join('\n')).toContain('Cannot record that the ensemble has data'))
  await scale(1)
  await cluster.untilConverged(1)
  expectWritesWentOn()
})

test("a pod that has lost its volume rejoins without the API server, and an archive gets the members' password", async () => {
  await install(3)
  await untilMarked()
  const machine = cluster.pod(0).pod.spec.nodeName ?? ''
  await cluster.loseMachineOf(0)
  const volume = await volumeOf(0)
  for (const name of readdirSync(volume)) rmSync(join(volume, name), { recursive: true })
  await cluster.withoutApi(async () => {
    cluster.kubelet.down.delete(machine)
    await cluster.until(() => expect(cluster.pod(0).isReady).toBe(true))
  })
  await cluster.untilConverged(3)
  expectWritesWentOn()
  // Only the pod that started after the mark has `awaitRestore`, which must not count as a difference between the members.
  expect(await configOf(0)).toContain('awaitRestore=true')
  expect(await cluster.exec(0, 'tskeeper', 'doctor')).not.toContain('awaitRestore')
  const login = 'TSKEEPER_AUTH="digest super:$(cat /etc/tskeeper-admin/password)"'
  const add = `tskeeper member add 10 archive.${DOMAIN} --archive --no-wait --config /data/conf/zoo.cfg --dir /tmp/archive`
  const output = await cluster.exec(0, 'sh', '-c', `${login} ${add}; cat $(find /tmp/archive -name zoo.cfg)`)
  expect(output).toContain(`quorum.auth.password=${await membersPassword()}`)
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
