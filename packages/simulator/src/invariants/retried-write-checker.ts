// Records the calls of clients with `retryWrites`, and compares their reported outcomes with the committed transactions.

import { isZooKeeperError, type Stat } from '@tskeeper/client'
import { hexText } from '@tskeeper/protocol/basics'
import type { SessionView } from './client-guarantees.ts'
import type { NodeHistory } from './node-history.ts'
import type { DecodedNodeChange, Transaction } from './transaction.ts'
import { Violation } from './violation.ts'

/** The errors that a client reports without a result from a server. */
const CLIENT_ERRORS: ReadonlySet<string> = new Set(['CONNECTION_LOSS', 'SESSION_EXPIRED', 'CLOSED', 'TIMEOUT'])

/** The result of a call for one changed node. */
export interface NodeWriteResult {
  readonly path: string
  /** Null if the reply has none. */
  readonly stat: Stat | null
}

export interface RetryableWriteCall {
  readonly session: SessionView
  /** Identifies the call's transaction: see `markOf`. No two calls have the same mark. */
  readonly mark: string
  /** The error codes that a server may give; `OK` if the call may succeed. */
  readonly codes: readonly string[]
  /** Whether the session lost a connection while the call was pending. */
  isInterrupted: boolean
  /** Null while the call is pending. */
  outcome: { readonly results: readonly NodeWriteResult[] } | { readonly error: unknown } | null
}

export interface InterruptedCallCounts {
  /** The calls that were pending when a connection was lost. */
  readonly interrupted: number
  /** The interrupted calls that were rejected with `mayHaveBeenApplied`. */
  readonly unknown: number
}

/** The value that a change writes, the ACL that it sets, or the path that it deletes. */
function markOf({ kind, data, acl, path }: DecodedNodeChange): string {
  if (kind === 'delete') return path
  return kind === 'acl' ? acl : data
}

export class RetriedWriteChecker {
  private readonly nodes: NodeHistory
  /** In the order of the calls. */
  private readonly calls: RetryableWriteCall[] = []
  /** The codes with which a server may refuse any write. */
  private readonly refusals: readonly string[]

  constructor(nodes: NodeHistory, mayLackMemory = false) {
    this.refusals = mayLackMemory ? ['SYSTEM_ERROR'] : []
    this.nodes = nodes
  }

  get counts(): InterruptedCallCounts {
    const interrupted = this.calls.filter((call) => call.isInterrupted)
    const unknown = interrupted.filter(({ outcome }) => outcome !== null && 'error' in outcome && isOutcomeUnknown(outcome.error))
    return { interrupted: interrupted.length, unknown: unknown.length }
  }

  begin(session: SessionView, mark: string, codes: readonly string[]): RetryableWriteCall {
    const call = { session, mark, codes: [...codes, ...this.refusals], isInterrupted: false, outcome: null }
    this.calls.push(call)
    return call
  }

  connectionLost(session: SessionView): void {
    for (const call of this.calls) if (call.session === session && call.outcome === null) call.isInterrupted = true
  }

  /** Checks all calls. It runs at the end, because a write may be applied long after its call has failed. */
  check(committed: readonly Transaction[]): void {
    const byMark = new Map<string, Transaction[]>()
    for (const transaction of committed) {
      for (const mark of new Set(transaction.changes.map(markOf))) byMark.set(mark, [...(byMark.get(mark) ?? []), transaction])
    }
    const lastZxids = new Map<SessionView, number>()
    for (const call of this.calls) {
      const [applied = null, again] = byMark.get(call.mark) ?? []
      if (again !== undefined) throw new Violation('writes happen once', `${nameOf(call)} is repeated by ${hexText(again.zxid)}`)
      if (applied !== null) {
        const lastZxid = lastZxids.get(call.session) ?? 0
        if (applied.zxid < lastZxid)
          throw new Violation('session order', `${nameOf(call)} is applied before the earlier call with ${hexText(lastZxid)}`)
        lastZxids.set(call.session, applied.zxid)
      }
      const fault = this.faultOf(call, applied)
      if (fault !== null) throw new Violation('outcomes are true', `${nameOf(call)} ${fault}`)
    }
  }

  /** Describes what is wrong with the call's outcome; null if it is correct. */
  private faultOf({ outcome, codes }: RetryableWriteCall, applied: Transaction | null): string | null {
    if (outcome === null) return 'has not settled'
    if ('results' in outcome) {
      if (applied === null) return 'has succeeded, but was not applied'
      return codes.includes('OK')
        ? this.faultOfResults(outcome.results, applied)
        : `has succeeded, but ${codes.join(' or ')} is due`
    }
    const { error } = outcome
    if (!isZooKeeperError(error)) return `has thrown ${String(error)}`
    if (applied !== null && !error.mayHaveBeenApplied)
      return `has failed with ${error.code}, but ${hexText(applied.zxid)} applied it`
    if (CLIENT_ERRORS.has(error.code) || codes.includes(error.code)) return null
    return `has failed with ${error.code}, but ${codes.join(' or ')} is due`
  }

  private faultOfResults(results: readonly NodeWriteResult[], { zxid, changes }: Transaction): string | null {
    const [reported, changed] = [results, changes].map((list) => list.map(({ path }) => path).join(' and '))
    if (reported !== changed) return `reports ${reported}, but ${hexText(zxid)} changed ${changed}`
    for (const { path, stat } of results) {
      if (stat === null) continue
      const due = this.nodes.model.at(path, zxid)?.stat
      if (due === undefined) return `reports a Stat of ${path}, which does not exist at ${hexText(zxid)}`
      for (const field of Object.keys(due) as (keyof typeof due)[]) {
        if (String(stat[field]) !== String(due[field]))
          return `reports ${field} ${stat[field]} of ${path} instead of ${due[field]}`
      }
    }
    return null
  }
}

export function isOutcomeUnknown(error: unknown): boolean {
  return isZooKeeperError(error) && error.mayHaveBeenApplied
}

function nameOf({ session, mark }: RetryableWriteCall): string {
  return `the call of ${session.who} for ${mark}`
}
