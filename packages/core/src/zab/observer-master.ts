import { bareHexText, epochStart, isEpochStart } from '@tskeeper/protocol/basics'
import { DecodeError, QuorumPacketType, quorumPacketName, readLearnerInfoData } from '@tskeeper/protocol/server'
import { type LearnerHistory, readLearnerHistory } from './history-comparison.ts'
import type { LeaderConfigs, LeaderEffects, LeaderOptions } from './leader-effects.ts'
import { LearnerLinks } from './learner-links.ts'
import type { LearnerState } from './learner-state.ts'
import type { LearnerSyncKind } from './learner-sync.ts'
import { packetReaderOf } from './packet-data.ts'

/** The actions that the server performs for an observer master, in call order. See the methods of the same names in `LeaderEffects`. */
export interface ObserverMasterEffects<Link extends object>
  extends Pick<
    LeaderEffects<Link>,
    'localHistory' | 'sendLeaderInfo' | 'synchronising' | 'sendNewLeader' | 'sendUpToDate' | 'closeLink'
  > {
  /** Runs `LearnerSync` as a leader does, but from this follower's `CommittedWindow`. An observer gets only committed transactions. */
  synchronise(link: Link, learner: LearnerHistory): void
  sendPing(link: Link, zxid: number): void
}

/** The facts that an observer master needs. */
export interface ObserverMasterOptions
  extends Pick<
    LeaderOptions,
    'tickTimeMs' | 'initLimitTicks' | 'syncLimitTicks' | 'snapshotSyncsMax' | 'diffSyncsMax' | 'neighbours'
  > {
  /** The epoch of the follower's leader. */
  readonly epoch: number
  /** The follower's present configurations. */
  readonly configs: Readonly<LeaderConfigs>
}

/**
 * A follower that serves observers in place of the leader, so that the leader needs no link to each observer. It makes no
 * decisions and only passes on committed transactions. An observer gets the same packets as from a leader. The object lives as
 * long as the follower is synchronised.
 */
export class ObserverMaster<Link extends object> {
  private readonly options: ObserverMasterOptions
  private readonly effects: ObserverMasterEffects<Link>
  private readonly observers: LearnerLinks<Link>
  private anonymousSid = 0
  private lastForwarded = 0

  constructor(options: ObserverMasterOptions, effects: ObserverMasterEffects<Link>) {
    this.options = options
    this.effects = effects
    this.observers = new LearnerLinks(options, effects)
  }

  /** Observers, which get INFORM or INFORMANDACTIVATE for each commit of the follower. */
  get observing(): readonly Link[] {
    return this.observers.observing
  }

  /** The synchronised observers that have not missed a heartbeat. */
  heardSids(): number[] {
    return [...this.observers].flatMap(([, { phase, isHeard, sid }]) => (phase === 'broadcast' && isHeard ? (sid ?? []) : []))
  }

  /** The observer at the other end; null while it is unknown. */
  sidOf(link: Link): number | null {
    return this.observers.get(link)?.sid ?? null
  }

  linkOpened(link: Link): void {
    this.observers.open(link, 0)
  }

  linkClosed(link: Link): void {
    this.observers.forget(link)
  }

  /** Handles a packet whose data is `bytes[start, end)`. Returns true if the caller must handle it: a REQUEST, REVALIDATE or PING. */
  packet(link: Link, type: number, zxid: number, bytes: Uint8Array, start: number, end: number): boolean {
    const observer = this.observers.get(link)
    if (observer === undefined) return false
    observer.silentBeats = 0
    if (observer.phase === 'broadcast') return this.livePacket(link, type, zxid)
    try {
      this.handshakePacket(link, observer, type, zxid, bytes, start, end)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.close(link, `its ${quorumPacketName(type)} cannot be read: ${error.message}`)
    }
    return false
  }

  /** Call before synchronising an observer. If too many synchronisations of this kind are running, closes the link and returns false. */
  beginSync(link: Link, kind: LearnerSyncKind): boolean {
    if (this.observers.takeSlot(link, kind)) return true
    const limit = this.observers.slotLimit(kind)
    this.close(link, `${limit} observers are being synchronised already: this observer must try again later`)
    return false
  }

  /** A part of a synchronisation was sent. */
  progressed(link: Link): void {
    this.observers.progressed(link)
  }

  /** Closes the link. The server calls this when an observer's synchronisation has failed. */
  close(link: Link, reason: string): void {
    this.observers.close(link, reason)
  }

  /** All missing transactions are queued. NEWLEADER follows, and INFORM packets from now on. */
  syncQueued(link: Link): void {
    if (!this.observers.startForwarding(link)) return
    this.effects.sendNewLeader(link, epochStart(this.options.epoch), this.options.configs.lastSeen)
  }

  /** Call when all transactions up to `zxid` have been forwarded to the observers. */
  forwarded(zxid: number): void {
    this.lastForwarded = zxid
  }

  /** Half a tick has passed. */
  heartbeat(): void {
    for (const [link, observer] of this.observers) {
      observer.beat()
      const limitTicks = observer.phase === 'broadcast' ? this.options.syncLimitTicks : this.options.initLimitTicks
      if (observer.silentBeats > limitTicks * 2) {
        this.close(link, `it has been silent for ${(observer.silentBeats * this.options.tickTimeMs) / 2} ms`)
      } else if (observer.isPinged) this.effects.sendPing(link, this.lastForwarded)
    }
  }

  private handshakePacket(
    link: Link,
    observer: LearnerState,
    type: number,
    zxid: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void {
    if (observer.phase === 'greeting') this.greeting(link, observer, type, bytes, start, end)
    else if (observer.phase === 'epochAck' && type === QuorumPacketType.ackEpoch) {
      observer.phase = 'syncing'
      const data = packetReaderOf(bytes, start, end)
      data.readInt()
      observer.history = readLearnerHistory(zxid, data, this.effects.localHistory)
      this.effects.synchronise(link, observer.history)
    } else if (observer.phase === 'newLeader' && type === QuorumPacketType.ack) this.acknowledged(link, observer, zxid)
    else this.close(link, `it sent an unexpected ${quorumPacketName(type)} in the phase ${observer.phase}`)
  }

  private greeting(link: Link, observer: LearnerState, type: number, bytes: Uint8Array, start: number, end: number): void {
    if (type !== QuorumPacketType.observerInfo) {
      this.close(link, `its first packet is ${quorumPacketName(type)}, but only observers are served here`)
      return
    }
    const info = readLearnerInfoData(packetReaderOf(bytes, start, end))
    const refusal = this.options.neighbours?.whyLearnerRefused(info.identity) ?? null
    if (refusal !== null) return this.close(link, refusal)
    const { version } = this.options.configs.committed
    if (info.configVersion > version) {
      this.close(
        link,
        `its configuration version ${bareHexText(info.configVersion)} is newer than this server's version ${bareHexText(version)}`,
      )
      return
    }
    observer.sid = info.serverId ?? --this.anonymousSid
    observer.isObserver = true
    observer.phase = 'epochAck'
    this.effects.sendLeaderInfo(link, epochStart(this.options.epoch))
  }

  private acknowledged(link: Link, observer: LearnerState, zxid: number): void {
    if (zxid !== epochStart(this.options.epoch)) {
      this.close(link, `it acknowledged ${bareHexText(zxid)} instead of NEWLEADER ${bareHexText(epochStart(this.options.epoch))}`)
      return
    }
    this.observers.releaseSlot(observer)
    observer.phase = 'broadcast'
    this.effects.sendUpToDate(link, observer.history)
  }

  private livePacket(link: Link, type: number, zxid: number): boolean {
    if (type === QuorumPacketType.ack) {
      // An observer acknowledges only UPTODATE, with the zxid of the epoch's beginning.
      if (!isEpochStart(zxid))
        this.close(link, `it acknowledged ${bareHexText(zxid)}, but observers must not acknowledge transactions`)
      return false
    }
    return type === QuorumPacketType.request || type === QuorumPacketType.revalidate || type === QuorumPacketType.ping
  }
}
