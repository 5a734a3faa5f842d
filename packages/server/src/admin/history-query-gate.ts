// Admits or refuses the history queries from the command line and the console, and queues those that it admits. A query's thread
// may need as much memory as the live tree, so only one runs at a time.

import { type Database, NodeField } from '@tskeeper/core'
import type { ListInForce } from '@tskeeper/history/change-access-filter'
import type { HistoryQuery } from '@tskeeper/history/query'
import { parentPath } from '@tskeeper/protocol/server'
import type { CallerPermissions } from '../security/auth/access-control.ts'
import { HistoryQueryQueue } from './history-query-queue.ts'
import type { HistoryOrder, LiveReader } from './history-thread.ts'
import type { AdminContext } from './http/admin-context.ts'

/** Queries that may build a past tree are refused when the server uses more than this share of its memory. */
const MEMORY_SHARE_MAX = 0.4
const NO_MEMORY =
  'the query may need a second copy of the tree, and there is not enough free memory for one: ask another member, or query the data directory'
/** The maximum number of queued queries, including the running one. */
const WAITING_MAX = 8
const BUSY = `${WAITING_MAX} history queries are already waiting at this server: try again later, or ask another member`

const NO_LEADER =
  'this server has no leader, so its ACLs may be outdated: ask another member, ask as the super user, or read its directory'

/** The reason why a query is refused. */
export interface HistoryRefusal {
  readonly status: 429 | 503
  readonly error: string
}

export interface HistoryCaller {
  readonly access: CallerPermissions
  /** True for a signed-in console user, who may read the whole journal. */
  readonly isVisitor: boolean
  /** Aborts when the caller disconnects. */
  readonly ended: AbortSignal
}

export class HistoryQueryGate {
  private readonly context: AdminContext
  private readonly queue: HistoryQueryQueue

  constructor(context: AdminContext) {
    this.context = context
    this.queue = new HistoryQueryQueue(context.runtime.timers, context.memory)
  }

  /** Returns the answer in batches of lines, or a refusal. */
  submit(historyQuery: HistoryQuery, requester: HistoryCaller): AsyncIterable<string> | HistoryRefusal {
    const { config, runtime, view, accessControl } = this.context
    const { access, ended } = requester
    const { threads } = runtime
    if (!config.admin.isHistoryAllowed) return { status: 503, error: 'admin.history.enabled=false' }
    if (threads === undefined) return { status: 503, error: 'this server cannot start a thread for history queries' }
    if (this.queue.count >= WAITING_MAX) return { status: 429, error: BUSY }
    // A restricted caller sees only the journal entries of sessions whose changes it may read, and that check may need a tree.
    const mayNeedTree =
      historyQuery.ask === 'journal' ? !requester.isVisitor && !access.isUnrestricted : historyQuery.ask !== 'ensemble'
    if (mayNeedTree && !hasMemory(this.context)) return { status: 503, error: NO_MEMORY }
    if (mayNeedTree && view.servingState === 'not serving' && !access.isUnrestricted && !accessControl.isTreeOpen())
      return { status: 503, error: NO_LEADER }
    const answer = async (stopped: AbortSignal): Promise<AsyncIterable<string>> => {
      // Wait for the local log: this member may have replied to writes that so far only the other members have logged.
      await view.awaitLogs()
      const { askInThread } = await import('./history-thread.ts')
      const order = {
        question: historyQuery,
        dataDir: config.dataDir,
        dataLogDir: config.dataLogDir,
        rights: rightsOf(requester, this.context),
      }
      return askInThread(threads, order, liveReader(historyQuery, access, accessControl.database), stopped)
    }
    return this.queue.take(answer, ended, mayNeedTree)
  }
}

function rightsOf({ access, isVisitor }: HistoryCaller, { accessControl }: AdminContext): HistoryOrder['rights'] {
  if (access.isUnrestricted) return null
  return { journal: isVisitor ? 'all' : accessControl.isTreeOpen() ? 'servers' : 'changes', readsAll: access.mayReadAll() }
}

function liveReader(historyQuery: HistoryQuery, access: CallerPermissions, database: () => Database): LiveReader {
  const requested = ('path' in historyQuery ? historyQuery.path : null) ?? '/'
  return {
    isGranted: (acl, perm) => access.isGranted(acl, perm),
    present: (path, top) => ({
      isVisible: access.maySee(path, top),
      isParentVisible: access.maySee(parentPath(path)),
      firstList: firstList(database(), path),
    }),
    mayStillSee: (paths) =>
      !('path' in historyQuery && access.isUndecidable) && paths.every((path) => access.maySee(path, requested)),
  }
}

function firstList(database: Database, path: string): ListInForce | null {
  const { nodes } = database.tree
  const node = database.find(path)
  if (node === 0 || nodes.getInt(node, NodeField.AVERSION) !== 0) return null
  return { zxid: nodes.getNumber(node, NodeField.CZXID), acl: database.acls.list(nodes.getInt(node, NodeField.ACL_ID)) }
}

/** Whether there is enough memory for a second tree. If memory ran out, the server would refuse writes that add data. */
function hasMemory({ config, runtime }: AdminContext): boolean {
  const { memoryLimitBytes } = config
  const reading = runtime.memory?.read(memoryLimitBytes > 0 ? memoryLimitBytes : null)
  return reading === undefined || reading.usedBytes < MEMORY_SHARE_MAX * reading.limitBytes
}
