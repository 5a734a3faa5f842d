// The writes of clients that count with `retryWrites`. Each write can be recognised in its transaction and has a predictable
// error code, so that `RetriedWriteChecker` can check its outcome.

import { isZooKeeperError, type OperationOptions, type ZooKeeper } from '@tskeeper/client'
import type { SessionView } from '../invariants/client-guarantees.ts'
import type { NodeHistory } from '../invariants/node-history.ts'
import { isOutcomeUnknown, type NodeWriteResult, type RetriedWriteChecker } from '../invariants/retried-write-checker.ts'
import { aclText } from '../invariants/transaction.ts'
import { Violation } from '../invariants/violation.ts'
import type { CounterWriteKind } from '../scenario/scenario.ts'

const COUNTER_PATH = '/count'
const CHILD_PREFIX = `${COUNTER_PATH}/n-`
const WRONG_VERSION = 1_000_000
const SEQUENTIAL = { mode: 'persistent-sequential' } as const

export interface CounterWorkloadDeps {
  readonly nodes: NodeHistory
  readonly calls: RetriedWriteChecker
  /**
   * Whether the last of `servers` ("host:port", as used by a client during one call) can report the outcomes of all the session's writes
   * after `zxid`.
   */
  readonly knowsOutcomes: (servers: readonly string[], sessionId: bigint, zxid: number) => boolean
}

interface Write {
  readonly mark: string
  readonly code: string
  readonly start: (zk: ZooKeeper, options: OperationOptions) => Promise<NodeWriteResult[]>
}

export class CounterWorkload {
  private readonly deps: CounterWorkloadDeps
  private readonly newValue: () => string
  /** The nodes that this client has created and not tried to delete. */
  private readonly created: string[] = []
  /** For each session, a zxid that the client had seen before it sent any write that is still unanswered. */
  private readonly seenZxids = new Map<SessionView, number>()
  /** The servers that each client has connected to, oldest first. */
  private readonly visited = new WeakMap<ZooKeeper, string[]>()

  constructor(deps: CounterWorkloadDeps, newValue: () => string) {
    this.deps = deps
    this.newValue = newValue
  }

  async carryOut(zk: ZooKeeper, view: SessionView, kind: CounterWriteKind, deadlineMs: number | null): Promise<string> {
    const { nodes, calls } = this.deps
    const { mark, code, start } = this.writeOf(kind)
    const hasCounter = nodes.exists(COUNTER_PATH)
    if (!hasCounter) zk.create(COUNTER_PATH).catch(() => {})
    const call = calls.begin(view, mark, hasCounter ? [code] : [code, 'OK', 'NO_NODE'])
    const seenNow = Number(zk.lastZxid)
    const seenEarlier = this.seenZxids.get(view) ?? 0
    const servers = this.serversOf(zk)
    const firstServer = Math.max(0, servers.length - 1)
    try {
      const results = await start(zk, deadlineMs === null ? {} : { deadlineMs })
      call.outcome = { results }
      this.seenZxids.set(view, seenNow)
      return `${kind} ${mark} ${results.map(({ path }) => path).join(' ')}`
    } catch (error) {
      call.outcome = { error }
      if (isOutcomeUnknown(error) && isZooKeeperError(error, 'CONNECTION_LOSS'))
        this.checkUnknown(zk, view, mark, seenEarlier, servers.slice(firstServer))
      throw error
    }
  }

  private serversOf(zk: ZooKeeper): readonly string[] {
    const known = this.visited.get(zk)
    if (known !== undefined) return known
    const servers = zk.server === null ? [] : [zk.server]
    zk.on('state', ({ server }) => {
      if (server !== null) servers.push(server)
    })
    this.visited.set(zk, servers)
    return servers
  }

  /** Throws if a connected client reports an unknown outcome although its server knows the outcome. */
  private checkUnknown(
    { server, sessionId }: ZooKeeper,
    { who }: SessionView,
    mark: string,
    seenZxid: number,
    used: readonly string[],
  ): void {
    if (server === null || !this.deps.knowsOutcomes([...used, server], sessionId, seenZxid)) return
    throw new Violation('outcomes are known', `${who} has no outcome for ${mark}, although ${server} can know it`)
  }

  private writeOf(kind: CounterWriteKind): Write {
    const mark = this.newValue()
    const set = (code: string, version: number): Write => ({
      mark,
      code,
      start: async (zk, options) => [{ path: COUNTER_PATH, stat: await zk.set(COUNTER_PATH, mark, { ...options, version }) }],
    })
    switch (kind) {
      case 'set':
        return set('OK', -1)
      case 'set-wrong-version':
        return set('BAD_VERSION', WRONG_VERSION)
      case 'create':
        return { mark, code: 'OK', start: (zk, options) => this.create(zk, mark, options) }
      case 'create-existing':
        return { mark, code: 'NODE_EXISTS', start: async (zk, options) => [await zk.createWithStat(COUNTER_PATH, mark, options)] }
      case 'delete':
        return deletion(this.created.shift(), mark)
      case 'acl':
        return aclChange(mark)
      case 'multi':
        return multi(mark, 'OK', -1)
      case 'multi-wrong-version':
        return multi(mark, 'BAD_VERSION', WRONG_VERSION)
    }
  }

  private async create(zk: ZooKeeper, value: string, options: OperationOptions): Promise<NodeWriteResult[]> {
    const created = await zk.createWithStat(CHILD_PREFIX, value, { ...options, ...SEQUENTIAL })
    this.created.push(created.path)
    return [created]
  }
}

/** A write that deletes `existing`. If that is undefined, it targets a path that never existed, and expects NO_NODE. */
function deletion(existing: string | undefined, value: string): Write {
  const path = existing ?? `${COUNTER_PATH}/${value}`
  const start: Write['start'] = async (zk, options) => {
    await zk.delete(path, options)
    return [{ path, stat: null }]
  }
  return { mark: path, code: existing === undefined ? 'NO_NODE' : 'OK', start }
}

function aclChange(value: string): Write {
  const acl = [
    { perms: 31, scheme: 'world', id: 'anyone' },
    { perms: 1, scheme: 'digest', id: `${value}:hash` },
  ]
  const start: Write['start'] = async (zk, options) => [{ path: COUNTER_PATH, stat: await zk.setAcl(COUNTER_PATH, acl, options) }]
  return { mark: aclText(acl), code: 'OK', start }
}

/** A multi with a create and a set. The set comes last, because the model knows a node's Stat only at the end of a transaction. */
function multi(mark: string, code: string, version: number): Write {
  const start: Write['start'] = async (zk, options) => {
    const create = { type: 'create', path: CHILD_PREFIX, data: mark, ...SEQUENTIAL } as const
    const results = await zk.multi([create, { type: 'set', path: COUNTER_PATH, data: mark, version }], options)
    return results.map((result) => ({
      path: result.type === 'create' ? result.path : COUNTER_PATH,
      stat: 'stat' in result ? result.stat : null,
    }))
  }
  return { mark, code, start }
}
