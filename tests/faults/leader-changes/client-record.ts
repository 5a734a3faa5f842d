// Checks the reports of one client. The client stays with one member, and writes a node of its own. Each report is a line that starts
// with the client's name:
//
//   written CALL VERSION ZXID   the result of a write; calls are numbered from 1
//   unknown CALL                a write ended with a lost connection
//   event ZXID                  the persistent watch on the nodes of all writers has fired
//   disconnected REASON
//   latch-held, latch-lost
//   failed REASON               any other error

export type ClientKind = 'java' | 'curator' | 'kazoo' | 'ours'

export class ClientRecord {
  readonly name: string
  readonly kind: ClientKind
  readonly member: number
  /** True from the stop of the member until this client works again. Only then may it lose its connection. */
  isMemberStopped = false
  readonly violations: string[] = []
  /** The zxids of the acknowledged writes. */
  readonly written: number[] = []
  unknownCount = 0
  /** The zxids of the watch events, with one list for each connection. */
  readonly events: number[][] = [[]]
  private holdsLatch = false
  private call = 0
  /** The call and the version of the latest acknowledged write. */
  private acknowledged = { call: 0, version: 0 }

  constructor(kind: ClientKind, member: number) {
    this.name = `${kind}-${member}`
    this.kind = kind
    this.member = member
  }

  add(report: string): void {
    const [word, ...fields] = report.split(' ')
    const [first = 0, version = 0, zxid = 0] = fields.map(Number)
    if (word === 'written') this.addResult(first, version, zxid)
    else if (word === 'event') this.events.at(-1)?.push(first)
    else if (word === 'latch-held') this.holdsLatch = true
    else if (!this.isMemberStopped) this.violate(`"${report}" while its member was running`)
    else if (word === 'unknown') {
      this.call = first
      this.unknownCount++
    } else if (word === 'disconnected') this.events.push([])
    else if (word === 'latch-lost') this.holdsLatch = false
    else this.violate(report)
  }

  private addResult(call: number, version: number, zxid: number): void {
    const previous = this.acknowledged
    if (call !== this.call + 1) this.violate(`write ${call} was answered after write ${this.call}`)
    // This write adds one version. Each write without a result since the previous one adds one at most.
    if (version <= previous.version || version - previous.version > call - previous.call)
      this.violate(`write ${call} made version ${version}, after write ${previous.call} made version ${previous.version}`)
    this.call = call
    this.acknowledged = { call, version }
    this.written.push(zxid)
  }

  /** Whether the client holds its latch, or has written and watched beyond `zxid` on its current connection. */
  hasPassed(zxid: number): boolean {
    if (this.kind === 'curator') return this.holdsLatch
    const hasWatched = this.kind === 'kazoo' || (this.events.at(-1)?.at(-1) ?? 0) > zxid
    return hasWatched && (this.written.at(-1) ?? 0) > zxid
  }

  /** `changes` has the zxids of all acknowledged writes and of all clients' events, in order. Each connection must get a run of them. */
  checkEvents(changes: readonly number[]): void {
    for (const events of this.events) {
      const start = changes.indexOf(events[0] ?? 0)
      const wrong = events.findIndex((zxid, index) => zxid !== changes[start + index])
      if (wrong < 0) continue
      const [previous, found, expected] = [events[wrong - 1], events[wrong], changes[start + wrong]].map((zxid) =>
        zxid?.toString(16),
      )
      this.violate(`the event after 0x${previous} has the zxid 0x${found}, expected 0x${expected}`)
    }
  }

  private violate(text: string): void {
    this.violations.push(`${this.name}: ${text}`)
  }
}
