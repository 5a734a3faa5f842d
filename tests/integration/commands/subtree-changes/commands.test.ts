// Runs the commands that change subtrees on random trees. Each scenario runs once undisturbed, and then again for each request
// that changed the tree and for one other: just before it, the command is interrupted or another client writes.
// Before the last such request, each kind of fault is tried. In further runs, the output fails from some call on.
// TSKEEPER_SEED and TSKEEPER_SCENARIOS choose other and more scenarios.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ZooKeeper } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/core'
import { formatAcl, Op, PIN_NAME } from '@tskeeper/protocol'
import { generateDigest } from '@tskeeper/server/internal/tools'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../../packages/cli/src/run-command.ts'
import { FailingEnvironment } from '../../../support/fake-environment.ts'
import { ServerFixture } from '../../server-fixture.ts'
import { type Entered, ShellStage } from '../../shell-stage.ts'
import {
  ACLS,
  accessTo,
  createNodes,
  dataOf,
  isTemporary,
  type ModelNode,
  pick,
  randomTree,
  readTree,
  SEALED,
  type Tree,
  textOf,
} from './model.ts'
import { RequestGate } from './request-gate.ts'

const SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SCENARIO_COUNT = Number(process.env['TSKEEPER_SCENARIOS'] ?? 1)
const COMMANDS = ['cp', 'mv', 'import', 'deleteall', 'setAcl', 'revert'] as const
const FAULTS = ['interrupt', 'set', 'replace', 'create', 'setAcl'] as const

interface Scenario {
  readonly command: (typeof COMMANDS)[number]
  readonly line: string
  /** The tree that `revert` returns to, or that `import` reads. */
  readonly past: Tree
  readonly start: Tree
  readonly goal: Tree
  readonly isInheriting: boolean
  /** A hard limit on `/to` that both the start and the goal just meet. */
  readonly quota: string | null
}

interface Fault {
  readonly type: (typeof FAULTS)[number] | 'output'
  /** The number of requests before it, or of output calls. */
  readonly at: number
  /** The other client prefers these paths, which that request changes. */
  readonly paths: readonly string[]
  readonly random: SeededRandom
}

function scenarioOf(command: Scenario['command'], random: SeededRandom): Scenario {
  const acls = command === 'revert' || command === 'deleteall' ? ACLS : [...ACLS, SEALED]
  const from = randomTree(random, '/from', 'new', acls)
  const old = randomTree(random, '/to', 'old', acls)
  const past: Tree = new Map([...from].map(([path, node]) => [path.replace('/from', '/to'), node]))
  // Some targets already have the data of their source.
  if (command === 'cp' || command === 'import')
    for (const [path, { value, size }] of past) {
      const node = old.get(path)
      if (node !== undefined && random.below(3) === 0) old.set(path, { ...node, value, size })
    }
  const isForced = random.below(3) > 0
  const there: Tree = isForced ? old : new Map()
  const flag = isForced ? '-f ' : ''
  const acl = pick(random, ACLS)
  const [line, start, goal] = (
    {
      cp: [`cp ${flag}-r -a /from /to`, [...from, ...there], [...from, ...there, ...past]],
      mv: ['mv -a /from /to', from, past],
      import: [`import -a ${flag}nodes.jsonl /to`, there, [...there, ...past]],
      deleteall: [`deleteall /to -b ${1 + random.below(3)}`, old, []],
      setAcl: [
        `setAcl -R /to ${acl.map(formatAcl).join()}`,
        old,
        [...old].map(([path, node]) => [path, { ...node, acl }] as const),
      ],
      revert: ['revert', old, past],
    } as const
  )[command]
  const trees = { start: new Map(start), goal: new Map(goal) }
  const limit = (measure: (node: ModelNode) => number): number =>
    Math.max(
      ...Object.values(trees).map((tree) =>
        [...tree].reduce((sum, [path, node]) => sum + (path.startsWith('/to') ? measure(node) : 0), 0),
      ),
    )
  // Pins count as nodes.
  const hasPins = [...old.values()].some(({ isContainer }) => isContainer)
  const quotas = [`-B ${limit(({ size }) => size)}`, hasPins ? null : `-N ${limit(() => 1)}`]
  const quota = trees.start.has('/to') && command !== 'deleteall' ? pick(random, quotas) : null
  return { command, line, past, ...trees, isInheriting: random.below(2) === 0, quota }
}

function login(servers: string, name: string): Promise<ZooKeeper> {
  return new ZooKeeper(servers, { auth: [{ scheme: 'digest', auth: `${name}:pw` }] }).connect()
}

/** Returns the violations, the requests that changed the tree, and the output calls. */
async function play(server: ServerFixture, name: string, scenario: Scenario, fault: Fault | null) {
  const { command, line, past, start, goal, quota } = scenario
  const chroot = `/${scenario.isInheriting ? 'inheriting' : 'plain'}/${name}`
  await using root = await login(`127.0.0.1:${server.port}`, 'super')
  await root.create(chroot, '', { withParents: true })
  await root.setAcl(chroot, ACLS[1] ?? [])
  await using other = await login(`127.0.0.1:${server.port}${chroot}`, 'super')
  if (command === 'revert') await createNodes(other, past)
  const moment = `0x${other.lastZxid.toString(16)}`
  if (command === 'revert') await other.delete('/to', { recursive: true })
  await createNodes(other, start)
  const lines = [...past].map(([path, node]) => ({
    path: path.slice(3) || '/',
    data: dataOf(node),
    acl: node.acl.map(formatAcl),
  }))
  if (command === 'import')
    writeFileSync(join(server.directory, 'nodes.jsonl'), lines.map((each) => JSON.stringify(each)).join('\n'))
  if (quota !== null) {
    await using admin = await ShellStage.connect(`127.0.0.1:${server.port}`)
    for (const each of ['addauth digest super:pw', `setquota ${quota} ${chroot}/to`]) await admin.ask(each)
  }
  const liftQuota = () => root.delete(`/zookeeper/quota${chroot}`, { recursive: true }).catch(() => undefined)

  await using gate = await new RequestGate(server.port).listen()
  await using stage = await ShellStage.connect(gate.address + chroot, { workingDirectory: server.directory })
  await stage.ask('addauth digest ops:pw')
  let environment = new FailingEnvironment()
  const enter = async (words: string): Promise<Entered> => {
    const isProgram = words === 'revert' || (words === line && (fault === null || fault.type === 'output'))
    if (!isProgram) return stage.enter(words)
    environment = new FailingEnvironment({ TSKEEPER_AUTH: 'digest ops:pw' }, server.directory)
    if (fault?.type === 'output') environment.goodCount = fault.at
    const [name = '', ...rest] =
      words === 'revert'
        ? ['revert', '/to', '--to', moment, '--yes', '--data', join(server.directory, 'data')]
        : ['shell', ...words.split(' ')]
    const exitCode = await runCommand([name, '--server', gate.address + chroot, ...rest], environment).catch(() => -1)
    return { exitCode, out: environment.stdout, err: environment.stderr }
  }

  const problems = new Set<string>()
  const allowed = new Set([...start, ...goal].flatMap(([path, node]) => accessTo(path, node)))
  const events = new Map<string, string>()
  for (const path of start.keys()) await other.exists(path, { watch: ({ type }) => void events.set(path, type) })
  let tree = await readTree(other)
  let count = 0
  let changesSinceInterrupt = -1
  const changing: Pick<Fault, 'at' | 'paths'>[] = []
  const write = { path: '', node: undefined as ModelNode | undefined, mayLoseAcl: false }

  const disturb = async ({ type, random, paths: preferred }: Fault, op: number): Promise<void> => {
    if (type === 'interrupt') {
      changesSinceInterrupt = 0
      // `revert` defers the signal only once it has shown its plan. Before that, it has changed nothing and ends at once.
      if (command !== 'revert') stage.shell.interrupt()
      else if (environment.stdout === '') changesSinceInterrupt = -1
      else process.emit('SIGINT', 'SIGINT')
      return
    }
    const paths = [...tree.keys()].filter(
      (path) => type !== 'replace' || ![...tree.keys()].some((each) => each.startsWith(`${path}/`)),
    )
    if (paths.length === 0) return
    await liftQuota()
    const likely = paths.filter((path) => preferred.includes(path))
    const path = pick(random, likely.length > 0 && random.below(4) > 0 ? likely : paths) + (type === 'create' ? '/other' : '')
    const node = { value: 'other', size: 20, acl: pick(random, ACLS) }
    if (type === 'replace') await other.delete(path)
    if (type === 'set') await other.set(path, dataOf(node))
    else if (type === 'setAcl') await other.setAcl(path, node.acl)
    else await createNodes(other, new Map([[path, node]]))
    tree = await readTree(other)
    const written = tree.get(path) ?? node
    // No transaction can hold an ACL, so a node that changes just before that request gets it. The manual states this race.
    const isRace = op === Op.setACL && type !== 'setAcl'
    const isAsked = command === 'setAcl' || (line.includes('-f') && path.startsWith('/to'))
    const isShown = command === 'revert' && environment.stdout === ''
    Object.assign(write, { path, node: written, mayLoseAcl: type === 'set' || isRace || isAsked || isShown })
    const acls = [written.acl, ...(write.mayLoseAcl ? [start, goal].map((each) => each.get(path)?.acl ?? []) : [])]
    if (command === 'setAcl') acls.push(goal.get('/to')?.acl ?? [])
    for (const acl of acls) for (const access of accessTo(path, { ...written, acl })) allowed.add(access)
  }
  gate.before = async (op) => {
    if (count++ === fault?.at && fault.type !== 'output') await disturb(fault, op)
  }
  gate.afterWrite = async () => {
    const before = tree
    tree = await readTree(other)
    const paths = differences(before, tree)
    if (paths.length > 0) changing.push({ at: count - 1, paths })
    const hasOtherData = [...before.keys(), ...tree.keys()].some((path) => before.get(path)?.value !== tree.get(path)?.value)
    if (hasOtherData && changesSinceInterrupt >= 0) changesSinceInterrupt++
    for (const [path, node] of tree)
      for (const access of accessTo(path, node)) if (!allowed.has(access)) problems.add(`opened: ${access} at ${path}`)
  }

  const { exitCode, out, err } = await enter(line)
  await stage.enter('sync /')
  await gate.idle
  gate.before = async () => undefined
  const requestCount = count - 1
  const said = `${err}${out.split('\n').at(-2) ?? ''}`
  const isInterrupted = changesSinceInterrupt >= 0

  for (const [path, { acl }] of tree)
    if (acl.some(isTemporary) && !write.node?.acl.some(isTemporary)) problems.add(`a temporary entry stays on ${path}`)
  // Only the requests that were already sent may complete. `deleteall` sends several small batches at once.
  if (changesSinceInterrupt > 1 && command !== 'deleteall') problems.add('the command went on after Ctrl-C')
  if (write.node !== undefined && command !== 'deleteall') {
    const places = [write.path, ...(command === 'mv' ? [write.path.replace('/from', '/to')] : [])].map((path) => tree.get(path))
    const isReplaced = (line.includes('-f') && past.has(write.path)) || (command === 'revert' && out.includes('"other'))
    if (write.node.value === 'other' && !isReplaced && !places.some((node) => node?.value === 'other'))
      problems.add(`the other client's value at ${write.path} is lost`)
    const lasting = (node?: ModelNode) =>
      node?.acl
        .filter((entry) => !isTemporary(entry))
        .map(formatAcl)
        .join()
    if (!write.mayLoseAcl && !isReplaced && !places.some((node) => lasting(node) === lasting(write.node)))
      problems.add(`the other client's ACL at ${write.path} is lost`)
  }

  const result = () => {
    const where = `${line.slice(0, 30)}, ${fault?.type ?? 'no fault'} ${write.path} at ${fault?.at}`
    return { problems: [...problems].map((problem) => `${problem} (${where}): ${said}`), changing, requestCount, calls }
  }
  const isTouched = (path: string): boolean =>
    write.path !== '' && path.replace('/from', '/to') === write.path.replace('/from', '/to')
  const missing = () => differences(tree, goal).filter((path) => !isTouched(path))
  const { calls, hasLostStdout } = environment
  if (fault?.type === 'output') {
    if (missing().length > 0) problems.add(`a failure of output leaves ${missing().join()}`)
    if (exitCode !== Number(hasLostStdout)) problems.add(`exit code ${exitCode}`)
    return result()
  }
  if (exitCode === 0 && missing().length > 0) problems.add(`exit code 0, but not done: ${missing().join()}`)
  if (exitCode !== 0 && !isInterrupted && write.node === undefined) problems.add('the command failed without a cause')
  if (exitCode === 0 && fault === null) {
    for (const path of start.keys())
      if (!goal.has(path) && !/deleted/i.test(events.get(path) ?? ''))
        problems.add(`the watch on ${path} got ${events.get(path)}`)
    for (const [path, node] of past) {
      const isValueInContainer =
        start.get(path)?.isContainer && goal.get(path) === node && !(command === 'revert' && node.isContainer)
      if (!isValueInContainer) continue
      const needsPin = start.get(path)?.value !== node.value
      const hasPin = (await other.exists(`${path}/${PIN_NAME}`)) !== null
      if (hasPin !== needsPin) problems.add(needsPin ? `the value of ${path} may vanish` : `${path} is pinned for no new value`)
    }
  }
  const isOutdated =
    write.path.startsWith('/from') && textOf(tree.get(write.path.replace('/from', '/to'))) !== textOf(tree.get(write.path))
  if (isOutdated && said.includes('copy is complete')) problems.add('an outdated copy is called complete')
  const deleted = /deleted (\d+) of/.exec(said)?.[1] ?? '0'
  if (command === 'deleteall' && isInterrupted && exitCode !== 0 && Number(deleted) !== start.size - tree.size)
    problems.add(`${start.size - tree.size} nodes were deleted`)

  if (exitCode !== 0 && differences(start, tree).some((path) => !isTouched(path))) {
    const named = /run (cp .*), and then (deleteall [/\w]+)/.exec(said)?.slice(1) ?? /run (deleteall [/\w]+)/.exec(said)?.slice(1)
    const again = /run it again with -f/.test(said) ? line.replace(/ (-f )?/, ' -f ') : line
    if (named === undefined && !/run it again|Skipped, since/i.test(said)) problems.add('the message names no next step')
    // Repeating a command replaces what the other client wrote, as it is asked to.
    gate.afterWrite = async () => undefined
    await stage.ask('addauth digest super:pw')
    for (const step of named ?? [again]) await enter(step)
    tree = await readTree(other)
    if (missing().length > 0) problems.add(`the next step leaves ${missing().join()}`)
  }
  return result()
}

function differences(left: Tree, right: Tree): string[] {
  return [...new Set([...left.keys(), ...right.keys()])].filter((path) => textOf(left.get(path)) !== textOf(right.get(path)))
}

const SCENARIOS = COMMANDS.flatMap((command) =>
  Array.from({ length: SCENARIO_COUNT }, (_, index) => [command, SEED + index] as const),
)

test.each(SCENARIOS)(
  '%s opens nothing, loses no write and tells the truth (seed %i)',
  { timeout: 120_000 },
  async (command, seed) => {
    await using server = await ServerFixture.start({
      'acl.inherit': '/inheriting',
      enforceQuota: true,
      forceSync: 'no',
      'DigestAuthenticationProvider.superDigest': generateDigest('super:pw', 'SHA1'),
    })
    // With another listener, a command leaves the end of the process to that one. Those of earlier test files would end this worker.
    const earlier = process.rawListeners('SIGINT') as (() => void)[]
    process.removeAllListeners('SIGINT').on('SIGINT', () => undefined)
    onTestFinished(() => {
      process.removeAllListeners('SIGINT')
      for (const listener of earlier) process.on('SIGINT', listener)
    })
    const random = new SeededRandom(seed * COMMANDS.length + COMMANDS.indexOf(command))
    const scenario = scenarioOf(command, random)
    const { problems, changing, requestCount, calls } = await play(server, 'calm', scenario, null)
    // A progress line comes between two transactions.
    const outputs = new Set([
      Math.max(
        0,
        calls.findIndex((text) => /^\d+ of \d+ nodes$/.test(text)),
      ),
      random.below(calls.length),
    ])
    const faults = [
      ...[...changing, { at: random.below(requestCount), paths: [] }].map((place) => ({ ...place, type: pick(random, FAULTS) })),
      ...changing.slice(-1).flatMap((place) => FAULTS.map((type) => ({ ...place, type }))),
      ...[...outputs].map((at) => ({ at, paths: [], type: 'output' as const })),
    ]
    for (const [index, fault] of faults.entries())
      problems.push(...(await play(server, `run${index}`, scenario, { ...fault, random })).problems)
    expect(problems).toEqual([])
  },
)
