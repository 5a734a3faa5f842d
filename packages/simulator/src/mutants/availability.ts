// Bugs that stop a healthy quorum, or cost a live client its session. Only the oracles find them.

import {
  ElectionBackoff,
  type FastHeartbeats,
  FastLeaderElection,
  Leader,
  MemberLifecycle,
  ReplacedDiskFence,
} from '@tskeeper/core'
import type { NetworkConnection, Runtime } from '@tskeeper/server'
import { PauseReason, SocketPauseState } from '@tskeeper/server/internal/connections/listener/socket-pause-state'
import { ClientFrontend, LeaderRole } from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import { SessionHolder } from '../workload/session-holder.ts'
import { DATA_DIRECTORY } from '../world/server-node.ts'
import { type Mutant, methodMutant, OUTAGE } from './mutant.ts'

const nothing = (): (() => void) => () => {}

/** Disables two rules that each end a silent winner's outage, too: its repeated announcements, and the bound on the wait for it. */
function prolongSilentWinners(): () => void {
  const undoAnnouncements = patchMethod(
    MemberLifecycle,
    'announceWin',
    (original) =>
      function (this: MemberLifecycle, options: { readonly probesLinks: boolean }): void {
        if (options.probesLinks) original.call(this, options)
      },
  )
  const undoBound = patchMethod(
    ElectionBackoff,
    'leaderAbandoned',
    (original) =>
      function (this: ElectionBackoff, leaderId: number): void {
        original.call(this, leaderId, true)
      },
  )
  return () => {
    undoBound()
    undoAnnouncements()
  }
}

export const AVAILABILITY_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'fence-needs-quorum',
    'a new disk gets its data only from a leader that serves',
    OUTAGE,
    ReplacedDiskFence,
    'repliedSince',
    () => () => [],
  ),
  methodMutant(
    'backoff-ignores-new-disk',
    'a full follower keeps a new disk waiting for its answer',
    OUTAGE,
    MemberLifecycle,
    'voterIsLooking',
    nothing,
  ),
  methodMutant(
    'move-suspends-failover',
    'a leader forbids failover, and blocks to test its disk',
    OUTAGE,
    LeaderRole,
    'moveLeader',
    (original) =>
      function (this: { fastHeartbeats: FastHeartbeats<object>; deps: { runtime: Runtime } }, ...args: unknown[]) {
        this.fastHeartbeats.forbidFailover()
        this.deps.runtime.disk.syncDirectory(DATA_DIRECTORY)
        return original.apply(this, args)
      },
  ),
  methodMutant(
    'server-ahead-shuns-winner',
    'a server with a longer log never joins a winner that has lost its follower',
    OUTAGE,
    FastLeaderElection,
    'lateSupporters',
    (original) =>
      function (this: FastLeaderElection, vote: { zxid: number }, nowMs: number) {
        return this['initialVote'].zxid > vote.zxid ? null : original.call(this, vote, nowMs)
      },
  ),
  methodMutant(
    'winner-awaits-hung-follower',
    'a winner does not resign for a server that is ahead',
    OUTAGE,
    Leader,
    'yieldLeadership',
    nothing,
  ),
  {
    name: 'resigned-winner-misses-vote',
    description: 'a winner that resigns hears no rival before its exclusion ends',
    breaks: OUTAGE,
    plantControl: prolongSilentWinners,
    plant() {
      const undos = [prolongSilentWinners(), patchMethod(FastLeaderElection, 'hasJustResigned', () => () => false)]
      return () => {
        for (const undo of undos) undo()
      }
    },
  },
  {
    name: 'silent-winner-gets-more-time',
    description: 'a waiting winner stays silent, and the wait for one that never answers keeps doubling',
    breaks: OUTAGE,
    plant: prolongSilentWinners,
  },
  methodMutant(
    'reply-before-activation',
    'a member answers reconfig before it has stored the list',
    OUTAGE,
    ClientFrontend,
    'holdReply',
    nothing,
  ),
  methodMutant(
    'replies-hide-pings',
    'a server reads no ping while replies back up',
    ['live clients keep their sessions'],
    SocketPauseState,
    'apply',
    (original) =>
      function (this: SocketPauseState, socket: NetworkConnection, inputBytes: number) {
        original.call(this, socket, this.has(PauseReason.REPLIES_UNREAD) ? Number.POSITIVE_INFINITY : inputBytes)
      },
  ),
  // Patch the socket that the client passes to its transport, because the client's bundle exports no internal classes.
  methodMutant(
    'handshake-ends-with-attempt',
    'a client drops a slow handshake',
    ['live clients keep their sessions'],
    SessionHolder,
    'connect',
    (original) =>
      function (this: SessionHolder, target: unknown, socket: { destroy?: unknown; discard?: unknown }) {
        if (socket.discard !== undefined) socket.destroy = socket.discard
        return original.call(this, target, socket)
      },
  ),
]
