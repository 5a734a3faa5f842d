import { SeededRandom } from '@tskeeper/protocol/basics'
import type { ControlSession } from '../control-session.ts'
import { KeyConsistencyChecker } from '../key-consistency-checker.ts'
import { type ReplyFrame, STAT_BYTES } from '../reply-frame.ts'
import { encodeReadRequestFrame, RequestType, setDataFramePrefix } from '../request-frames.ts'
import type { Session } from '../session.ts'
import type { Workload, WorkloadParameters } from '../workload.ts'

/** The kind of reads and their share: 1 is only reads, 0 only sets. */
export interface ReadWriteMix {
  readonly read: 'getData' | 'exists'
  readonly readShare: number
}

const READ = 0
const SET = 1

/** getData, exists and setData on a set of keys, alone or mixed. Each operation uses a random key. */
export class RandomKeyWorkload implements Workload {
  readonly requestsPerOperation = 1
  private readonly keys: KeyConsistencyChecker
  private readonly mix: ReadWriteMix
  private readonly isRaw: boolean
  private readonly chooser: SeededRandom
  private readonly readFrames: Buffer[] = []
  private readonly setPrefixes: Buffer[] = []
  private readonly slotKind: Uint8Array
  private readonly slotKey: Int32Array
  private readonly slotSequence: Int32Array
  private readonly slotVersion: Int32Array

  constructor(setting: WorkloadParameters, keyCount: number, mix: ReadWriteMix) {
    this.keys = new KeyConsistencyChecker(setting, setting.isRaw ? 1 : keyCount)
    this.mix = mix
    this.isRaw = setting.isRaw
    this.chooser = new SeededRandom(setting.seed)
    for (let key = 0; key < this.keys.count; key++) {
      this.readFrames.push(encodeReadRequestFrame(RequestType[mix.read], this.keys.path(key), false))
      this.setPrefixes.push(setDataFramePrefix(this.keys.path(key), setting.payloadBytes))
    }
    const slots = setting.connections * setting.window
    this.slotKind = new Uint8Array(slots)
    this.slotKey = new Int32Array(slots)
    this.slotSequence = new Int32Array(slots)
    this.slotVersion = new Int32Array(slots)
  }

  async prepare(control: ControlSession): Promise<void> {
    await this.keys.prepare(control)
  }

  issue(session: Session, slot: number): void {
    const key = this.chooser.below(this.keys.count)
    this.slotKey[slot] = key
    if (this.isRead()) {
      this.slotKind[slot] = READ
      session.send(this.readFrames[key] as Buffer, 0)
      return
    }
    this.slotKind[slot] = SET
    this.slotVersion[slot] = this.keys.acknowledgedVersion(key)
    const at = session.send(this.setPrefixes[key] as Buffer, this.keys.setBytes)
    this.slotSequence[slot] = this.keys.writeSet(session, at, key)
  }

  isWrite(slot: number): boolean {
    return this.slotKind[slot] === SET
  }

  verify(_session: Session, slot: number, _part: number, reply: ReplyFrame): void {
    reply.expectSuccess()
    const key = this.slotKey[slot] as number
    if (this.slotKind[slot] === SET) {
      reply.expectBody(STAT_BYTES)
      this.keys.verifySet(reply, reply.body, key, this.slotSequence[slot] as number, this.slotVersion[slot] as number)
    } else if (this.mix.read === 'getData') {
      this.keys.verifyGet(reply, key)
    } else {
      this.keys.verifyExists(reply, key)
    }
  }

  async inspect(control: ControlSession): Promise<void> {
    if (!this.isRaw) await this.keys.inspect(control)
  }

  async inspectAfterClose(): Promise<void> {}

  private isRead(): boolean {
    const share = this.mix.readShare
    return share === 1 || (share > 0 && this.chooser.below(1000) < share * 1000)
  }
}
