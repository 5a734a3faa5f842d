import { expect, test } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { type ClientConnection, ConnectionState } from '../../src/connections/listener/client-connection.ts'
import { Scheduler } from '../../src/runtime/scheduler.ts'
import { ConnectQueue } from '../../src/sessions/connect-queue.ts'

/** A queue whose window of one request is taken. */
function fullQueue(memberCount = 1) {
  let connectCount = 0
  const timers = new ManualTimers()
  const inProcess: (() => void)[] = []
  const started: string[] = []
  const writes = { whenApplied: (done: () => void) => void inProcess.push(done) }
  const queue = new ConnectQueue(Scheduler.of({ clock: new ManualClock(), timers }), {
    writes,
    sessionsPerCommit: memberCount,
    memberCount: () => memberCount,
    connectCount: () => connectCount,
  })
  const add = (name: string, sessionId = 0n) => {
    const connection = { isOpen: true, state: ConnectionState.CONNECTING, destroy: () => {} } as ClientConnection
    queue.add({ connection, sessionId, timeoutMs: 1000, start: () => void started.push(name) }, sessionId !== 0n)
    return connection
  }
  const commit = (othersCount = 0) => {
    connectCount += 1 + othersCount
    inProcess.shift()?.()
    while (timers.turn() > 0);
  }
  add('first')
  started.length = 0
  return { queue, add, commit, started }
}

test('the newest request goes first, but a stream of them does not starve the oldest', () => {
  const { add, commit, started } = fullQueue()
  add('patient')
  for (const name of 'abcd') {
    add(name)
    commit()
  }
  expect(started).toEqual(['a', 'b', 'c', 'patient'])
})

test('returning clients get every second turn in a flood of new sessions', () => {
  const { add, commit, started } = fullQueue()
  for (let id = 1n; id <= 3n; id++) add('returning', id)
  for (let count = 0; count < 100; count++) add('new')
  for (let count = 0; count < 4; count++) commit()
  expect(started).toEqual(['returning', 'new', 'returning', 'new'])
})

test.each([
  [0, 8],
  [1, 4],
  [20, 1],
])('if the others connect %i clients for each of its own, a member of eight gets %i shares', (othersCount, shares) => {
  const { add, commit, started } = fullQueue(8)
  for (let count = 0; count < 100; count++) add('new')
  commit(othersCount)
  expect(started).toHaveLength(shares)
})

test('half-closed requests for new sessions go last, and only a few of them', () => {
  const { queue, add, commit, started } = fullQueue()
  for (let count = 0; count < 100; count++) queue.inputEnded(add('half-closed'))
  queue.inputEnded(add('resumption', 1n))
  add('open')
  for (let count = 0; count < 100; count++) commit()
  expect(started).toEqual(['open', ...Array.from({ length: 16 }, () => 'half-closed')])
})

test("a lost leader's requests neither fill the window nor widen it", () => {
  const { queue, add, commit, started } = fullQueue()
  add('lost')
  queue.clear()
  add('a')
  add('b')
  commit()
  expect(started).toEqual(['a'])
})
