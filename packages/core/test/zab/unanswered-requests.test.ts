// Each row is a script for a follower in epoch 1, and its effects. `a1` is the request of session a with the xid 1.

import { ByteWriter, ErrorCode, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { type UnansweredRequest, UnansweredRequests } from '../../src/zab/unanswered-requests.ts'

const sessionOf = (name: string): bigint => BigInt(`0x${name[0]}`)
const nameOf = ({ sessionId, xid }: UnansweredRequest): string => `${sessionId.toString(16)}${xid}`

function transactionOf(name: string, type: number, code: number): DataView {
  const out = new ByteWriter()
  out.writeLong(sessionOf(name))
  out.writeInt(Number(name[1]))
  out.writeNumber(1)
  out.writeNumber(0)
  out.writeInt(type)
  out.writeInt(code)
  return out.view
}

function effectsOf(script: string): string {
  const effects: string[] = []
  const connections = { a: { isOpen: true }, b: { isOpen: true } }
  let isBusy = false
  const queue = (request: UnansweredRequest): void => (request.op === Op.sync ? requests.syncs : requests.writes).push(request)
  const requests: UnansweredRequests<UnansweredRequest> = new UnansweredRequests({
    sendSync: () => effects.push('sync'),
    sendAgain: (request) => {
      effects.push(`send ${nameOf(request)}`)
      queue(request)
    },
    mayReply: () => !isBusy,
    replyToSync: (sync) => effects.push(`answer ${nameOf(sync)}`),
    removed: () => {},
    disconnect: (write) => effects.push(`disconnect ${nameOf(write)}`),
  })
  const accept = (name: string, op: number): void => {
    const connection = connections[name[0] as 'a' | 'b']
    queue({ serial: requests.nextSerial(), sessionId: sessionOf(name), xid: Number(name[1]), op, connection, isDoubted: false })
  }
  const take = (): number => effects.push(`answer ${nameOf(requests.takeOldest())}`)
  const apply = (name: string, type: number, code = 0): void => {
    if (requests.applyWrite(transactionOf(name, type, code), 0) !== null) take()
  }
  const steps = {
    write: (name: string) => accept(name, Op.setData),
    sync: (name: string) => accept(name, Op.sync),
    close: (name: string) => accept(name, Op.closeSession),
    commit: (name: string) => apply(name, Op.setData),
    closed: (name: string) => apply(name, Op.closeSession),
    failed: (name: string) => apply(name, Op.error, ErrorCode.NO_NODE),
    moved: (name: string) => apply(name, Op.error, ErrorCode.SESSION_MOVED),
    resumed: (name: string) => requests.forgetWritesOf(sessionOf(name)),
    arrive: (name: string) => requests.awaitOlderRequests(sessionOf(name)),
    break: (name: string) => Object.assign(connections[name as 'a' | 'b'], { isOpen: false }),
    release: () => requests.releaseSync() || effects.push('unexpected'),
    busy: (answer: string) => {
      isBusy = answer === 'yes'
      requests.replyToReleased()
    },
    take,
    detach: () => requests.detach(),
    follow: (epoch: string) =>
      requests.hasWritesAt(Number(epoch)) ? effects.push('wait') : requests.attach('following', Number(epoch)),
    lead: (epoch: string) => requests.attach('leading', Number(epoch)),
  }
  for (const step of `follow 1, ${script}`.split(', ')) {
    const [verb, argument] = step.split(' ') as [keyof typeof steps, string]
    steps[verb](argument)
  }
  return effects.join(', ')
}

const RULES: Record<string, [script: string, effects: string][]> = {
  'a transaction answers only the oldest write, by session, xid and type': [
    ['write a1, write b1, commit a1, failed b1', 'answer a1, answer b1'],
    ['write a1, write b1, commit b1, commit a2, closed a1', ''],
    ['close a0, closed a0', 'answer a0'],
  ],
  'syncs are answered in order, and not during a long transaction': [
    ['sync a1, sync b1, release, release, release', 'answer a1, answer b1, unexpected'],
    ['arrive a, sync b1, release', 'sync'],
    ['sync a1, busy yes, release', ''],
    ['sync a1, busy yes, release, busy no', 'answer a1'],
  ],
  'only without a leader does a commit answer earlier syncs': [
    ['sync b1, write a1, commit a1', 'answer a1'],
    ['sync b1, write a1, sync b2, detach, commit a1', 'answer b1, answer a1'],
    ['sync b1, close a0, detach, closed a0', 'disconnect a0'],
  ],
  'rule unsent-is-unanswered': [['detach, write a1, commit a1, follow 2', 'send a1']],
  'rule doubt-session-moved': [
    ['write a1, moved a1, commit a1, release', 'sync, answer a1'],
    ['write a1, write a2, moved a1, moved a2, release', 'sync, disconnect a1, disconnect a2'],
    ['write a1, moved a1, write a2, moved a2, release', 'sync, sync, disconnect a1'],
    ['write a1, write b1, moved a1, commit b1', 'sync, disconnect a1, answer b1'],
    ['write a1, write b1, detach, moved a1, follow 2, commit b1', 'send a1, send b1'],
  ],
  'rule forget-at-resumption': [
    ['sync b1, write a1, detach, resumed a, commit a1, follow 2', 'send b1'],
    ['write b1, write a1, resumed a, write a2, commit b1, commit a1, commit a2', 'answer b1, answer a2'],
    ['detach, lead 2, write a1, resumed a, take', 'answer a1'],
    ['detach, lead 2, write a1, resumed a, detach, follow 3', ''],
  ],
  'rule resend-after-history': [
    ['write a1, write a2, sync b1, detach, write a3, commit a1, follow 2', 'answer a1, send a2, send b1, send a3'],
    ['write a1, write b1, detach, break a, lead 2', 'send b1'],
    ['arrive a, detach, follow 2, release', 'sync, unexpected'],
  ],
  'rule sync-before-resend': [
    ['write a1, detach, follow 1', 'wait'],
    ['write a1, detach, commit a1, follow 1', 'answer a1'],
    ['sync a1, detach, write a2, follow 1', 'send a1, send a2'],
  ],
}

test.each(Object.entries(RULES).flatMap(([rule, rows]) => rows.map((row) => [rule, ...row] as const)))(
  '%s: %s',
  (_, script, effects) => {
    expect(effectsOf(script)).toBe(effects)
  },
)
