// Queries a member about random moments and compares each answer with the model. An answer must be correct, marked as incomplete,
// or refused. If the member has undamaged files for that moment, only the correct answer passes.

import { nodeRuntime as clientRuntime } from '@tskeeper/client'
import { formatAcl } from '@tskeeper/protocol'
import { expect, vi } from 'vitest'
import { timeText } from '../../../packages/cli/src/text/time-arguments.ts'
import { type ModelNode, parentOf } from '../../../packages/simulator/src/invariants/tree-model.ts'
import type { ServerNode } from '../../../packages/simulator/src/world/server-node.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { type CliRunner, ENSEMBLE, type Outcome } from './cli-runner.ts'
import { type Committed, QUEUES, type RandomHistory } from './random-history.ts'

/** The phrases by which an answer admits that it may be incomplete. */
const DOUBT = /may be incomplete|may not be all|cannot tell why/
const EXIT_INCOMPLETE = 3
/**
 * The minimum age of a queried time. For a more recent time a command would wait for the next heartbeat, which never comes
 * because virtual time stands still.
 */
const AGE_MIN_MS = 1700
const NEAR_MS = 1500
const ROOTS = ['/app', '/app/a', '/kafka', '/kafka/app', ...QUEUES]

/** The members that a command asks, and the options that name them. */
export interface Source {
  readonly nodes: readonly ServerNode[]
  readonly words: readonly string[]
}

interface Moment {
  /** The moment as a command line argument; null for now. */
  readonly text: string | null
  /** The transactions that the moment may denote. There are several only if a clock was wrong. */
  readonly zxids: readonly number[]
  /** Whether the queried members have the data for this moment, and the moment is unambiguous. */
  readonly isHeld: boolean
}

type Subtree = Record<string, ModelNode>

export class QueryChecker {
  /** The number of answers that had to be exact. */
  dueCount = 0
  private readonly incidents: RandomHistory
  private readonly operator: CliRunner
  private readonly source: Source

  constructor(incidents: RandomHistory, operator: CliRunner, source: Source) {
    this.incidents = incidents
    this.operator = operator
    this.source = source
  }

  async tree(): Promise<void> {
    const root = this.incidents.pick(ROOTS)
    const moment = this.moment()
    const outcome = await this.run(['export', '-a', root, ...option('--at', moment)])
    const isAbsent = outcome.stderr.includes('Node does not exist')
    if (!this.isPlain(outcome, moment.isHeld, isAnswered(outcome) || isAbsent)) return
    const shown = jsonLines(outcome).map(({ path, data, kind, acl }) => ({ path, data, isEphemeral: kind === 'ephemeral', acl }))
    const due = moment.zxids.map((zxid) =>
      Object.entries(this.subtree(root, zxid)).map(([path, { data, stat, acl }]) => ({
        path: path.slice(root.length) || '/',
        data,
        isEphemeral: stat.ephemeralOwner !== 0n,
        acl: acl.split(',').map(aclText),
      })),
    )
    expectOneOf(byPath(shown), due.map(byPath))
  }

  async diff(): Promise<void> {
    const root = this.incidents.pick(ROOTS)
    const [from, to] = this.span()
    const outcome = await this.run(['diff', root, '--json', ...option('--from', from), ...option('--to', to)])
    if (
      !this.isPlain(
        outcome,
        from.isHeld && to.isHeld && this.holds(from.zxids[0], to.zxids[0]),
        isAnswered(outcome) || outcome.stdout !== '',
      )
    )
      return
    const shown = jsonLines(outcome).map(({ path, before, after }) => ({ path, before, after }))
    const facts = (node: ModelNode | null | undefined) => (node ? { data: node.data, mzxid: node.stat.mzxid } : null)
    const shownFacts = (node: { data: string; mzxid: string } | null) => node && { data: node.data, mzxid: Number(node.mzxid) }
    const fits = (first: number, second: number): boolean => {
      const before = this.subtree(root, first)
      const after = this.subtree(root, second)
      const isRight = (each: (typeof shown)[number]): boolean =>
        JSON.stringify([shownFacts(each.before), shownFacts(each.after)]) ===
        JSON.stringify([facts(before[each.path]), facts(after[each.path])])
      return shown.every(isRight) && differingPaths(before, after).every((path) => shown.some((each) => each.path === path))
    }
    expect(
      from.zxids.some((first) => to.zxids.some((second) => fits(first, second))),
      'the differences must match the model',
    ).toBe(true)
  }

  async history(): Promise<void> {
    const { incidents } = this
    const root = incidents.pick(ROOTS)
    const until = this.moment()
    const outcome = await this.run(['history', root, '-R', '--json', ...option('--until', until)])
    if (!isAnswered(outcome)) return void this.isPlain(outcome, until.isHeld, false)
    const lines = jsonLines(outcome)
    const committedZxid = Number(
      /after (0x\w+) may never have been committed/.exec(outcome.stderr)?.[1] ?? Number.POSITIVE_INFINITY,
    )
    const shown = lines.flatMap(({ change }) =>
      change && Number(change.zxid) <= committedZxid
        ? [changeText(Number(change.zxid), change.path, change.type, change.data ?? '')]
        : [],
    )
    const all = this.changes(root)
    const texts = all.map(({ text }) => text)
    expect(
      shown.filter((text) => !texts.includes(text)),
      'each listed change must be committed',
    ).toEqual([])
    expect(new Set(shown).size, 'a change must not be listed twice').toBe(shown.length)
    const zxids = shown.map((text) => Number.parseInt(text))
    expect(zxids, 'the newest change must be first').toEqual(zxids.toSorted((left, right) => right - left))
    const missing = all.filter(({ zxid, text }) => zxid <= Math.min(...until.zxids) && !shown.includes(text))
    if (until.isHeld)
      expect(
        missing.filter(({ zxid }) => this.holds(zxid, zxid, true)).map(({ text }) => text),
        'all changes that the members have must be listed',
      ).toEqual([])
    this.isPlain(outcome, until.isHeld && this.holds(0, until.zxids[0]), true)
    // Stop if the command warns that the list may be incomplete. Otherwise the list must report each of its gaps.
    if (DOUBT.test(outcome.stderr)) return
    expect(zxids[0] ?? 0, 'a listed change must not be later than the queried moment').toBeLessThanOrEqual(
      Math.max(...until.zxids),
    )
    const { reach } = lines.find((line) => 'reach' in line)
    const isAdmitted = (zxid: number): boolean =>
      reach === null ||
      zxid < Number(reach.zxid) ||
      lines.some(({ gap }) => gap && Number(gap.afterZxid) < zxid && (gap.beforeZxid === null || zxid <= Number(gap.beforeZxid)))
    expect(
      missing.filter(({ zxid }) => !isAdmitted(zxid)).map(({ text }) => text),
      'each missing change must be in a reported gap',
    ).toEqual([])
  }

  async why(): Promise<void> {
    const { incidents } = this
    const { model } = incidents
    const guests = model.paths().filter((each) => each.includes('guest'))
    const path = incidents.pick(guests.length > 0 && incidents.random.below(4) === 0 ? guests : model.paths())
    const moment = this.moment()
    const outcome = await this.run(['why', path, ...option('--at', moment)])
    const lastChange = (zxid: number) => this.changes(path).findLast((change) => change.path === path && change.zxid <= zxid)
    const [zxid = 0] = moment.zxids
    const isDue = moment.isHeld && this.holds(lastChange(zxid)?.zxid ?? 0, zxid)
    if (!this.isPlain(outcome, isDue, isAnswered(outcome))) return
    const [sentence = ''] = outcome.stdout.split('\n')
    const namesAuthor = / (by|with the) .*session 0x/.test(sentence)
    const fits = (at: number): boolean => {
      const last = lastChange(at)
      if (sentence.startsWith(`${path} exists`) !== (model.at(path, at) !== null)) return false
      if (!namesAuthor) return !isDue || last === undefined
      return last !== undefined && sentence.includes(timeText(last.timeMs)) && sentence.includes(last.sessionId.toString(16))
    }
    expect(
      moment.zxids.some(fits),
      `the explanation must match the model: ${moment.zxids.map((at) => lastChange(at)?.text).join()}`,
    ).toBe(true)
    const session = /with the session (0x\w+)/.exec(sentence)?.[1]
    if (session === undefined) return
    const lastServer = incidents.expired.get(BigInt(session))
    if (lastServer === undefined) return
    // The client fell silent on an open connection to that server.
    expect(outcome.stdout).not.toMatch(/its client closed|its connection ended, and it did not come back/)
  }

  /** Reverts a subtree, and checks that it is either fully restored or unchanged. */
  async revert(): Promise<void> {
    const { incidents } = this
    const root = incidents.pick(ROOTS)
    const chroot = root.startsWith('/kafka') ? incidents.pick(['', '/kafka']) : ''
    const [moment] = this.span()
    const before = incidents.lastZxid
    const typed = root.slice(chroot.length) || '/'
    // Only with `--include` do the sequential nodes return to their past state, too.
    const words = ['revert', typed, '--include', typed, '--yes', '--server', ENSEMBLE + chroot, ...option('--to', moment)]
    // The command waits to see the history grow, which distinguishes a member's directory from a copy.
    const sleep = vi.spyOn(FakeEnvironment.prototype, 'sleep').mockImplementation(async (timeMs) => {
      await new Promise<void>((resolve) => clientRuntime().timers.after(timeMs, resolve))
      if (!this.source.nodes.some((node) => this.operator.damaged.has(node))) this.operator.copyDisks()
    })
    const outcome = await incidents.finish(this.run(words)).finally(() => sleep.mockRestore())
    await incidents.settle()
    const written = this.changes('').filter(({ zxid }) => zxid > before)
    const isPossible = incidents.model.at(parentOf(root)) !== null || parentOf(root) === '/'
    const isDue = moment.isHeld && isPossible && this.isCurrent && this.holds(moment.zxids[0], before)
    if (outcome.code !== 0) {
      expect(isDue, 'a revert that is possible must not be refused').toBe(false)
      return expect(
        written.map(({ text }) => text),
        'a refused revert must write nothing',
      ).toEqual([])
    }
    expect(
      written.filter(({ path }) => !isIn(root, path)).map(({ text }) => text),
      'a revert must not write outside its subtree',
    ).toEqual([])
    const persistent = (zxid: number) =>
      byPath(
        Object.entries(this.subtree(root, zxid))
          .filter(([, { stat }]) => stat.ephemeralOwner === 0n)
          .map(([path, { data, acl }]) => ({ path, data, acl })),
      )
    expectOneOf(persistent(incidents.lastZxid), moment.zxids.map(persistent))
    const old = this.subtree(root, before)
    const reverted = this.subtree(root, incidents.lastZxid)
    const shown = new Set(outcome.stdout.match(/(?<=^[-+~] )\S+/gm))
    expect([...shown].sort(), 'a revert must make exactly the changes that it showed').toEqual(differingPaths(old, reverted))
    for (const queue of QUEUES.filter((path) => isIn(root, path) && incidents.model.at(path) !== null)) {
      const client = await incidents.client()
      const created = await incidents.finish(client.create(`${queue}/job-`, 'next', { mode: 'persistent-sequential' }))
      const isMarked = [`cannot tell the last sequence counter of ${queue},`, 'had sequential children'].some((text) =>
        outcome.stderr.includes(text),
      )
      if (isDue) expect(isMarked, 'a revert must not warn about a counter that it can determine').toBe(false)
      const mayMiss = isMarked || this.source.nodes.some((node) => this.operator.cutShort.has(node))
      const then = Math.min(...moment.zxids.map((zxid) => this.lastNumber(queue, zxid, mayMiss ? zxid : before)))
      expect(numberOf(created), `the next number in ${queue}`).toBeGreaterThan(
        Math.max(then, this.lastNumber(queue, before, before)),
      )
    }
    await incidents.settle()
  }

  /** Whether all queried members are running and have correct clocks. */
  private get isCurrent(): boolean {
    return this.source.nodes.every(({ machine }) => machine.isUp && machine.wallOffsetMs === 0)
  }

  private async run(words: readonly string[]): Promise<Outcome> {
    const all = [...words, ...this.source.words]
    const outcome = await this.operator.run(all)
    this.incidents.lastCommand = `tskeeper ${all.join(' ')}\n${outcome.stdout}${outcome.stderr}exit code ${outcome.code}`
    expect(outcome.stderr, 'the output must not contain a stack trace').not.toMatch(/^\s+at /m)
    return outcome
  }

  /** Returns whether the answer claims to be complete. If `isDue`, any other answer fails the test. */
  private isPlain({ code, stdout, stderr }: Outcome, isDue: boolean, hasAnswer: boolean): boolean {
    const verdict = !hasAnswer ? 'refused' : code === EXIT_INCOMPLETE || DOUBT.test(stdout + stderr) ? 'marked' : 'exact'
    if (isDue) this.dueCount++
    if (isDue) expect(verdict, 'the answer must be exact when all its data are available').toBe('exact')
    if (!hasAnswer) expect(stderr, 'a refusal must give a reason').not.toBe('')
    return verdict === 'exact'
  }

  /**
   * Whether one member of the source (each member, with `isOnEach`) has all transactions from `first` to `last`. False if any files are
   * corrupted.
   */
  private holds(first = 0, last = 0, isOnEach = false): boolean {
    const { committed, held } = this.incidents
    const range = committed.filter(({ zxid }) => zxid >= first && zxid <= last)
    const { nodes } = this.source
    if (nodes.some((node) => this.operator.damaged.has(node))) return false
    const has = (node: ServerNode): boolean => range.every(({ zxid }) => held.get(node)?.has(zxid))
    return isOnEach ? nodes.every(has) : nodes.some(has)
  }

  private moment(): Moment {
    const { incidents } = this
    if (incidents.random.below(6) > 0) return this.momentUpTo(incidents.committed.length - 1)
    const { lastZxid } = incidents
    return { text: null, zxids: [lastZxid], isHeld: this.isCurrent && this.holds(lastZxid, lastZxid) }
  }

  /** Picks two moments, the earlier one first. The earlier one is never the present. */
  private span(): [Moment, Moment] {
    const to = this.moment()
    return [this.momentUpTo(this.incidents.committed.findIndex(({ zxid }) => zxid === to.zxids[0])), to]
  }

  /** Prefers recent moments, which are less likely to have been purged or replaced by a restore. */
  private momentUpTo(lastIndex: number): Moment {
    const { random } = this.incidents
    return this.momentAt(Math.max(0, lastIndex - Math.floor((lastIndex + 1) * random.next() ** 2)))
  }

  /** The zxid of this transaction, or a time between it and the next one. */
  private momentAt(index: number): Moment {
    const { committed, random, servers } = this.incidents
    const { zxid, timeMs } = committed.at(index) as Committed
    if (random.below(2) === 0) return { text: `0x${zxid.toString(16)}`, zxids: [zxid], isHeld: this.holds(zxid, zxid) }
    const latestMs = servers.clientMachine.wallMs() - AGE_MIN_MS
    const nextMs = committed[index + 1]?.timeMs ?? latestMs
    const atMs = Math.min(latestMs, this.incidents.pick([timeMs, Math.floor((timeMs + nextMs) / 2)]))
    const isBefore = (each: Committed): boolean => each.timeMs <= atMs
    const all = [0, ...committed.map((each) => each.zxid)]
    const next = (at: number): number => all[all.indexOf(at) + 1] ?? at
    // `crossings` are the zxids at which the logged timestamps pass the queried time. `truths` are the zxids that fit this time
    // according to all transactions with a correct clock.
    const crossings = all.filter(
      (_, i) =>
        (i === 0 || isBefore(committed.at(i - 1) as Committed)) &&
        (i === committed.length || !isBefore(committed.at(i) as Committed)),
    )
    const truths = all.filter((at) => committed.every((each) => !each.isClockRight || isBefore(each) === each.zxid <= at))
    const text = new Date(atMs).toISOString()
    const [first = 0] = crossings
    if (crossings.length === 1) {
      // A server may distrust any time near a write with a wrong clock.
      const isNear = (each: Committed): boolean =>
        each.zxid === first || each.zxid === next(first) || Math.abs(each.timeMs - atMs) < NEAR_MS
      const isTrusted = committed.every((each) => each.isClockRight || !isNear(each))
      const isHeld = first > 0 && (next(first) > first || this.isCurrent) && isTrusted && this.holds(first, next(first))
      return { text, zxids: isTrusted ? crossings : [...crossings, ...truths], isHeld }
    }
    // A member can notice contradictory timestamps only if it has both transactions. So also accept the crossings for which it
    // lacks one.
    const [truth = 0] = truths
    const unseen = crossings.filter((at) => !this.holds(Math.min(at, truth), next(Math.max(at, truth)), true))
    return { text, zxids: [...truths, ...unseen], isHeld: false }
  }

  private subtree(root: string, zxid: number): Subtree {
    const { model } = this.incidents
    const paths = model.at(root, zxid) === null ? [] : [root, ...model.descendants(root, zxid)]
    return Object.fromEntries(paths.map((path) => [path, model.at(path, zxid) as ModelNode]))
  }

  /** All committed changes at and below `root`, the oldest first. */
  private changes(root: string) {
    const { committed, model } = this.incidents
    return committed.flatMap(({ zxid, timeMs, sessionId, changes, restored }) => {
      const ended =
        restored !== null || changes.length > 0
          ? []
          : model.ephemerals(sessionId, zxid - 1).filter((path) => sessionId !== 0n && model.at(path, zxid) === null)
      return [...changes, ...ended.map((path) => ({ kind: 'delete' as const, path, data: '' }))]
        .filter(({ path }) => isIn(root, path))
        .map(({ kind, path, data }) => ({ zxid, timeMs, sessionId, path, text: changeText(zxid, path, MUTATIONS[kind], data) }))
    })
  }

  /** The highest number that the queue of `zxid` has handed out up to `untilZxid`, or until a restore; -1 for none. */
  private lastNumber(queue: string, zxid: number, untilZxid: number): number {
    const { committed, model } = this.incidents
    const czxid = model.at(queue, zxid)?.stat.czxid
    const restoreCount = (at: number): number => committed.filter((each) => each.zxid <= at && each.restored !== null).length
    const life = committed
      .map((each) => each.zxid)
      .filter((at) => at <= untilZxid && model.at(queue, at)?.stat.czxid === czxid && restoreCount(at) === restoreCount(zxid))
    return Math.max(-1, ...life.flatMap((at) => model.children(queue, at).map(numberOf)))
  }
}

const MUTATIONS = { create: 'created', set: 'set', acl: 'acl-set', delete: 'deleted' }

function changeText(zxid: number, path: string, deed: string, data: string): string {
  return `${zxid} (0x${zxid.toString(16)}) ${path} ${deed} ${data}`
}

function isAnswered({ code }: Outcome): boolean {
  return code === 0 || code === EXIT_INCOMPLETE
}

function option(name: string, { text }: Moment): string[] {
  return text === null ? [] : [name, text]
}

function jsonLines({ stdout }: Outcome) {
  return stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line))
}

function isIn(root: string, path: string): boolean {
  return path === root || path.startsWith(`${root}/`)
}

function numberOf(path: string): number {
  return Number(/job-(\d+)$/.exec(path)?.[1] ?? -1)
}

/** From the model's form, `world:anyone:31`, to that of the commands. */
function aclText(entry: string): string {
  const [scheme = '', id = '', perms] = entry.split(':')
  return formatAcl({ scheme, id, perms: Number(perms) })
}

function differingPaths(before: Subtree, after: Subtree): string[] {
  const content = (node?: ModelNode): string => `${node?.data} ${node?.acl}`
  return Object.keys({ ...before, ...after })
    .filter((path) => content(before[path]) !== content(after[path]))
    .sort()
}

function byPath<Item extends { readonly path: string }>(items: readonly Item[]): Item[] {
  return items.toSorted((left, right) => (left.path < right.path ? -1 : 1))
}

function expectOneOf(actual: unknown, candidates: readonly unknown[]): void {
  expect(actual).toEqual(candidates.find((each) => JSON.stringify(each) === JSON.stringify(actual)) ?? candidates[0])
}
