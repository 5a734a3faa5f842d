import type { ControlSession } from './control-session.ts'
import { type PayloadHeader, PayloadMaker } from './payload.ts'
import { type ReplyFrame, STAT_BYTES } from './reply-frame.ts'
import { SET_DATA_FRAME_SUFFIX } from './request-frames.ts'
import type { Session } from './session.ts'
import { CONTROL_SESSION_INDEX, Violation } from './violation.ts'
import type { WorkloadParameters } from './workload.ts'

/** Writer 0 is the control session, which creates the keys. Writer i + 1 is session i. */
const FIRST_SESSION_WRITER = 1

/**
 * The nodes that a run reads and writes, with everything that its sessions know about them. It checks ZooKeeper's guarantees in
 * each reply:
 *
 * - the data is exactly one of the writes that a writer has sent for this key;
 * - a session never sees an older version of a key than before, its own writes included;
 * - the acknowledged version of a key has the data and the mzxid of the acknowledged write;
 * - a set gets a higher version than all sets that were acknowledged before it was sent, and its mzxid is the zxid of its reply.
 */
export class KeyConsistencyChecker {
  readonly count: number
  readonly payload: PayloadMaker
  private readonly root: string
  private readonly isRaw: boolean
  /** The newest acknowledged version of each key, and the write that created it. */
  private readonly version: Int32Array
  private readonly mzxid: Float64Array
  private readonly writer: Int32Array
  private readonly sequence: Int32Array
  /** The number of acknowledged sets of each key. */
  private readonly setCount: Int32Array
  /** The number of writes that each writer has sent. */
  private readonly sentCount: Int32Array
  /** The newest mzxid of each key that each session has seen. */
  private readonly seenMzxid: Float64Array
  private readonly label: PayloadHeader = { key: 0, writer: 0, sequence: 0 }

  constructor(setting: WorkloadParameters, count: number) {
    this.count = count
    this.payload = new PayloadMaker(setting.payloadBytes, setting.seed)
    this.root = setting.root
    this.isRaw = setting.isRaw
    this.version = new Int32Array(count)
    this.mzxid = new Float64Array(count)
    this.writer = new Int32Array(count)
    this.sequence = new Int32Array(count)
    this.setCount = new Int32Array(count)
    this.sentCount = new Int32Array(setting.connections + FIRST_SESSION_WRITER)
    this.seenMzxid = new Float64Array(setting.connections * count)
  }

  path(key: number): string {
    return `${this.root}/k${String(key).padStart(6, '0')}`
  }

  /** Creates the keys and reads them back. */
  async prepare(control: ControlSession): Promise<void> {
    this.sentCount[0] = 1
    await control.all(this.count, async (key) => {
      await control.create(this.path(key), this.payload.make({ key, writer: 0, sequence: 0 }))
      const state = await control.read(this.path(key), this.payload, key)
      this.mzxid[key] = state.mzxid
    })
  }

  /** The newest acknowledged version of a key. A set that starts now must get a higher one. */
  acknowledgedVersion(key: number): number {
    return this.version[key] ?? 0
  }

  /**
   * Writes the payload and the version of a session's next set of `key` at `at`. Returns the sequence number, which confirms the
   * set later.
   */
  writeSet(session: Session, at: number, key: number): number {
    const writer = session.index + FIRST_SESSION_WRITER
    const sequence = this.sentCount[writer] ?? 0
    this.sentCount[writer] = sequence + 1
    const output = session.output
    this.payload.write(output.bytes, output.view, at, key, writer, sequence)
    output.bytes.set(SET_DATA_FRAME_SUFFIX, at + this.payload.sizeBytes)
    return sequence
  }

  /** The number of bytes that `writeSet` writes. */
  get setBytes(): number {
    return this.payload.sizeBytes + SET_DATA_FRAME_SUFFIX.length
  }

  /** Checks a getData reply. */
  verifyGet(reply: ReplyFrame, key: number): void {
    const size = this.payload.sizeBytes
    reply.expectBody(4 + size + STAT_BYTES)
    const at = reply.body
    if (reply.view.getInt32(at) !== size) {
      throw reply.violation('payload', `got ${reply.view.getInt32(at)} bytes, expected ${size}`)
    }
    const label = this.label
    if (!this.payload.check(reply.bytes, reply.view, at + 4, key, label)) {
      throw reply.violation('payload', `data of ${this.path(key)} is not what any writer wrote`)
    }
    const stat = at + 4 + size
    this.verifyReadStat(reply, stat, key)
    if (size > 0 && !this.isRaw) this.verifyLabel(reply, stat, key, label)
  }

  /** Checks an exists reply. */
  verifyExists(reply: ReplyFrame, key: number): void {
    reply.expectBody(STAT_BYTES)
    this.verifyReadStat(reply, reply.body, key)
  }

  /** Checks that a read after a sync returned at least `versionMin`. */
  verifyFresh(reply: ReplyFrame, key: number, versionMin: number): void {
    const version = reply.statVersion(reply.end - STAT_BYTES)
    if (version < versionMin) {
      throw reply.violation(
        'stale read',
        `read version ${version} of ${this.path(key)} after a sync, although version ${versionMin} was acknowledged before`,
      )
    }
  }

  /** Checks the Stat in the answer of a set, and records the write as acknowledged. */
  verifySet(reply: ReplyFrame, stat: number, key: number, sequence: number, versionBefore: number): void {
    reply.expectLeafStat(stat, this.payload)
    if (this.isRaw) return
    const version = reply.statVersion(stat)
    const mzxid = reply.statMzxid(stat)
    if (version <= versionBefore) {
      throw reply.violation(
        'version order',
        `a set of ${this.path(key)} got version ${version}, although version ${versionBefore} was acknowledged before the set was sent`,
      )
    }
    if (mzxid !== reply.zxid) throw reply.violation('stat', `mzxid ${mzxid} differs from the set's zxid ${reply.zxid}`)
    this.see(reply, key, mzxid)
    this.setCount[key] = (this.setCount[key] ?? 0) + 1
    const newest = this.version[key] ?? 0
    if (version === newest) throw reply.violation('version order', `version ${version} of ${this.path(key)} was given twice`)
    if (version > newest) {
      this.version[key] = version
      this.mzxid[key] = mzxid
      this.writer[key] = reply.sessionIndex + FIRST_SESSION_WRITER
      this.sequence[key] = sequence
    }
  }

  /** Checks after the run that each key has one version for each acknowledged set, and the data of the last one. */
  async inspect(control: ControlSession): Promise<void> {
    await control.sync(this.root)
    await control.all(this.count, async (key) => {
      const state = await control.read(this.path(key), this.payload, key)
      const fail = (detail: string): Violation =>
        new Violation('final state', CONTROL_SESSION_INDEX, `${this.path(key)} has ${detail}`)
      if (state.version !== this.setCount[key])
        throw fail(`version ${state.version}, but ${this.setCount[key]} sets were acknowledged`)
      if (state.mzxid !== this.mzxid[key]) throw fail(`mzxid ${state.mzxid}, but ${this.mzxid[key]} was acknowledged`)
      if (state.label === null) return
      if (state.label.writer !== this.writer[key] || state.label.sequence !== this.sequence[key])
        throw fail('the data of another write')
    })
  }

  private verifyReadStat(reply: ReplyFrame, stat: number, key: number): void {
    reply.expectLeafStat(stat, this.payload)
    if (this.isRaw) return
    const mzxid = reply.statMzxid(stat)
    if (mzxid > reply.zxid) throw reply.violation('stat', `mzxid ${mzxid} is newer than the reply's zxid ${reply.zxid}`)
    this.see(reply, key, mzxid)
    if (reply.statVersion(stat) === this.version[key] && mzxid !== this.mzxid[key]) {
      throw reply.violation(
        'stat',
        `version ${this.version[key]} has mzxid ${mzxid}, but was acknowledged with ${this.mzxid[key]}`,
      )
    }
  }

  private verifyLabel(reply: ReplyFrame, stat: number, key: number, label: PayloadHeader): void {
    const sent = this.sentCount[label.writer] ?? 0
    if (label.sequence < 0 || label.sequence >= sent) {
      throw reply.violation(
        'payload',
        `got write ${label.sequence} of writer ${label.writer}, which has sent only ${sent} writes`,
      )
    }
    if (reply.statVersion(stat) !== this.version[key]) return
    if (label.writer !== this.writer[key] || label.sequence !== this.sequence[key]) {
      throw reply.violation('payload', `version ${this.version[key]} of ${this.path(key)} has the data of another write`)
    }
  }

  /** Records the newest version of this key that the session has seen. It must not see an older one later. */
  private see(reply: ReplyFrame, key: number, mzxid: number): void {
    const index = reply.sessionIndex * this.count + key
    const seen = this.seenMzxid[index] ?? 0
    if (mzxid < seen)
      throw reply.violation(
        'stale read',
        `mzxid ${mzxid} of ${this.path(key)} is older than ${seen}, which this session has seen`,
      )
    this.seenMzxid[index] = mzxid
  }
}
