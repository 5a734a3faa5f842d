// A member's I/O thread answers a read just before the member pauses, and reports it only afterwards. The client counts its session's
// timeout from that read.

import { hexText } from '@tskeeper/protocol/basics'
import { IoThread } from '@tskeeper/server/internals'
import { expect, onTestFinished, test, vi } from 'vitest'
import { exists } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

/** Returns how long the session has lived after the read was sent. The pause ends `earlyMs` before the unrenewed session is due. */
async function lifeAfterRead(ensemble: ThreeVoterEnsemble, id: number, tickMs: number, timeoutMs: number, earlyMs: number) {
  const { world } = ensemble
  // The session is due at the first tick after its timeout, so it begins just before a tick.
  await ensemble.pass(2 * tickMs - (world.nowMs % tickMs) - 40)
  const dueMs = world.nowMs + 40 + timeoutMs
  const { old, sessionId } = await ensemble.openSession(id, timeoutMs)
  await ensemble.pass(timeoutMs / 3 - 40)
  const sentMs = world.nowMs
  old.send(exists(1, '/'))
  await ensemble.until(() => old.replies.length === 1)
  const { machine } = ensemble.node(id)
  machine.pause()
  await ensemble.pass(dueMs - earlyMs - world.nowMs)
  machine.resume()
  await ensemble.until(() => ensemble.log.some((line) => line.startsWith(`Expiring session ${hexText(sessionId)}`)))
  return world.nowMs - sentMs
}

test.each([20, 400])('a session outlasts the last answer of a follower that wakes %i ms before it is due', async (earlyMs) => {
  const ensemble = await ThreeVoterEnsemble.start({ ioThreads: '1', tickTime: '2000' })
  expect(await lifeAfterRead(ensemble, ensemble.followerIds[0], 2000, 8000, earlyMs)).toBeGreaterThan(8000)
})

test('a session outlasts the last answer of a leader whose main thread wakes first from a short pause', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ ioThreads: '1', tickTime: '500' })
  const prototype = IoThread.prototype as unknown as { report(): void }
  const report = Reflect.get(prototype, 'report')
  const late = vi.spyOn(prototype, 'report').mockImplementationOnce(function (this: object) {
    ensemble.node(ensemble.leaderId).machine.after(30, () => report.call(this))
  })
  onTestFinished(() => late.mockRestore())
  expect(await lifeAfterRead(ensemble, ensemble.leaderId, 500, 1000, 0)).toBeGreaterThan(1000)
})
