import { assert } from '@tskeeper/protocol/basics'
import { QuorumPacketType, utf8Bytes } from '@tskeeper/protocol/server'
import type { QuorumVerifier } from '../../src/membership/quorum-verifier.ts'
import type { LeaderEffects } from '../../src/zab/leader-effects.ts'
import { LearnerSync, type SyncSink } from '../../src/zab/learner-sync.ts'
import type { LearnerLineage } from '../../src/zab/lineage-marks.ts'
import { type EnsembleLink, type LinkedNode, type Packet, packetOf } from './ensemble-link.ts'
import { sidBytes } from './transactions.ts'

/** How many entries of the log a leader reads at a time. */
const LOG_SLICE = 2

/** The shell of a leader. */
export function leaderEffectsOf(node: LinkedNode): LeaderEffects<EnsembleLink> {
  const { invariants, random } = node.environment
  const send = (link: EnsembleLink, packet: Packet): void => link.send('toLearner', packet)
  return {
    persistAcceptedEpoch(epoch) {
      invariants.acceptedEpoch(node, epoch)
      node.disk.acceptedEpoch = epoch
    },
    persistCurrentEpoch(epoch) {
      invariants.currentEpoch(node, epoch)
      invariants.beginsWith(node, epoch)
      node.disk.currentEpoch = epoch
    },
    adoptLastSeen(config) {
      node.disk.lastSeen = config
    },
    sendLeaderInfo: (link, zxid) => send(link, packetOf(QuorumPacketType.leaderInfo, zxid)),
    synchronise: (link, learner) => synchronise(node, link, learner),
    lineage: { id: 0, transactionAt: (zxid) => node.transactionAt(zxid) },
    adoptedEpochOf: () => -1,
    reportOutsider() {},
    outvoted: (sids) =>
      assert(false, `unexpected conflict between the histories of server ${node.sid} and servers ${sids.join()}`),
    synchronising() {},
    sendNewLeader(link, zxid, config) {
      const isTold = node.environment.isReconfigEnabled
      send(link, { ...packetOf(QuorumPacketType.newLeader, zxid, isTold ? configText(config) : undefined), config })
    },
    sendUpToDate: (link) => send(link, packetOf(QuorumPacketType.upToDate, -1)),
    sendPing: (link, zxid) => send(link, packetOf(QuorumPacketType.ping, zxid)),
    activate: (config, designatedLeader) => node.activate(config, designatedLeader, config.version),
    established(zxid) {
      invariants.established(node, Math.floor(zxid / 4294967296))
      node.treeZxid = zxid
    },
    commit: (zxid) => commit(node, zxid, null),
    commitReconfig(zxid, config, designatedLeader) {
      node.activate(config, designatedLeader, zxid)
      commit(node, zxid, designatedLeader)
    },
    closeRoot: () => assert(false, 'no member of these tests has a closed root'),
    askOracle: () => false,
    answerSync: () => assert(false, 'unexpected sync: these tests send none'),
    roundDue() {},
    roundConfirmed() {},
    report() {},
    closeLink: (link) => link.cut((limit) => random.below(limit)),
    resign: () => node.endRole(false),
  }
}

/** The version line of a configuration's text. The configuration itself is passed separately. */
function configText(config: QuorumVerifier): Uint8Array {
  return utf8Bytes(`version=${config.version.toString(16)}`)
}

/** `designatedLeader` is not null for a reconfiguration. */
function commit(node: LinkedNode, zxid: number, designatedLeader: number | null): void {
  const { window, leader } = node
  assert(leader !== null, 'a server must lead to commit')
  for (let index = window.indexAfter(node.treeZxid); index < window.size && window.zxidAt(index) <= zxid; ) {
    const next = window.zxidAt(index)
    const bytes = window.chunkAt(index).slice(window.startAt(index), window.endAt(index))
    const transaction = node.environment.invariants.received(next, bytes, 0, bytes.length)
    node.environment.invariants.commit(node, transaction)
    for (const link of leader.forwarding) link.send('toLearner', commitPacket(next, designatedLeader))
    for (const link of leader.observing) link.send('toLearner', informPacket(next, bytes, designatedLeader))
    node.apply(transaction)
    index = window.indexAfter(next)
  }
}

function commitPacket(zxid: number, designatedLeader: number | null): Packet {
  if (designatedLeader === null) return packetOf(QuorumPacketType.commit, zxid)
  return packetOf(QuorumPacketType.commitAndActivate, zxid, sidBytes(designatedLeader))
}

function informPacket(zxid: number, bytes: Uint8Array, designatedLeader: number | null): Packet {
  if (designatedLeader === null) return packetOf(QuorumPacketType.inform, zxid, bytes)
  const data = new Uint8Array([...sidBytes(designatedLeader), ...bytes])
  return packetOf(QuorumPacketType.informAndActivate, zxid, data)
}

function synchronise(node: LinkedNode, link: EnsembleLink, { zxid: learnerZxid, relation }: LearnerLineage): void {
  assert(relation !== 'other', 'all histories must belong to one ensemble')
  const { random } = node.environment
  const packets: Packet[] = []
  const sync = new LearnerSync(node.window, learnerZxid, sinkInto(packets))
  const options = { lastProcessed: node.treeZxid, isSnapshotForced: random.below(8) === 0, isLogAllowed: true }
  if (sync.start(options) === 'planned') finish(node, link, sync, packets)
  else {
    node.environment.invariants.syncs.log++
    node.later(() => readLog(node, link, sync, packets, firstEntry(node, learnerZxid)))
  }
}

/** The index of the last log entry at or before the zxid, which stands for the start of a log file. */
function firstEntry(node: LinkedNode, zxid: number): number {
  let first = 0
  for (const [index, entry] of node.disk.log.entries()) if (entry.zxid <= zxid) first = index
  return first
}

function readLog(node: LinkedNode, link: EnsembleLink, sync: LearnerSync, packets: Packet[], from: number): void {
  for (let index = from; index < from + LOG_SLICE; index++) {
    const entry = node.disk.log[index]
    if (entry === undefined || !sync.offerLogEntry(entry.zxid, entry.bytes.length)) {
      sync.endOfLog(true, node.treeZxid)
      finish(node, link, sync, packets)
      return
    }
  }
  node.later(() => readLog(node, link, sync, packets, from + LOG_SLICE))
}

function finish(node: LinkedNode, link: EnsembleLink, sync: LearnerSync, packets: Packet[]): void {
  const { leader } = node
  assert(leader !== null && sync.kind !== null, 'a server must lead, and have planned the synchronisation')
  if (!leader.beginSync(link, sync.kind)) return
  node.environment.invariants.syncs[sync.kind]++
  if (sync.kind === 'snap') node.later(() => endSnapshot(node, link, sync, packets))
  else follow(node, link, sync, packets)
}

/** The snapshot is fuzzy: it holds what was applied while it was sent. */
function endSnapshot(node: LinkedNode, link: EnsembleLink, sync: LearnerSync, packets: Packet[]): void {
  for (const packet of packets) if (packet.type === QuorumPacketType.snap) packet.history = [...node.tree]
  follow(node, link, sync, packets)
}

/** Transactions that were committed since, and have left the window, are read from the log a few at a time. */
function follow(node: LinkedNode, link: EnsembleLink, sync: LearnerSync, packets: Packet[]): void {
  const following = node.disk.log.filter(({ zxid }) => zxid > sync.lastQueued).slice(0, LOG_SLICE)
  for (const { zxid, bytes } of following) {
    if (!sync.isBehindWindow) break
    assert(sync.offerFollowing(zxid, bytes, 0, bytes.length), 'the log must have no gap')
  }
  if (sync.isBehindWindow) {
    node.environment.invariants.syncs.following++
    node.later(() => follow(node, link, sync, packets))
  } else handOver(node, link, sync, packets)
}

function handOver(node: LinkedNode, link: EnsembleLink, sync: LearnerSync, packets: Packet[]): void {
  sync.handOver()
  for (const packet of packets.splice(0)) link.send('toLearner', packet)
  node.leader?.handedOver(link)
  if (!link.isObserver) sync.forwardProposed()
  for (const packet of packets) link.send('toLearner', packet)
}

function sinkInto(packets: Packet[]): SyncSink {
  return {
    begin: (kind, zxid) => packets.push(packetOf(QuorumPacketType[kind], zxid)),
    planned() {},
    committed(zxid, bytes, start, end) {
      packets.push(packetOf(QuorumPacketType.proposal, zxid, bytes.slice(start, end)), packetOf(QuorumPacketType.commit, zxid))
    },
    proposed: (zxid, bytes, start, end) => packets.push(packetOf(QuorumPacketType.proposal, zxid, bytes.slice(start, end))),
    discard() {
      packets.length = 0
    },
  }
}
