// Writes that reach the leader just before or just after the end of their session.

import { hexText } from '@tskeeper/protocol/basics'
import { ErrorCode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { create, exists, sync, TIMEOUT_MS } from './raw-client.ts'
import { ARRIVAL_MS, Trio } from './trio.ts'

const LOCAL = { localSessionsEnabled: 'true', localSessionsUpgradingEnabled: 'true' }

const ephemeral = (xid: number, path: string) => ({ ...create(xid, path), isEphemeral: true })

function isExpired({ log }: Trio, sessionId: bigint) {
  return log.some((line) => line.startsWith(`Expiring session ${hexText(sessionId)}`))
}

test('with local sessions, a create that arrives after the expiry of its session leaves no ephemeral node', async () => {
  const ensemble = await Trio.start({ ...LOCAL, syncLimit: '100' })
  const [followerId] = ensemble.followerIds
  const { old, sessionId } = await ensemble.openSession(followerId)
  old.send(ephemeral(1, '/first'))
  await ensemble.until(() => old.replies.length === 1)
  const { machine } = ensemble.node(followerId)
  machine.pause()
  old.send(ephemeral(2, '/lock'))
  await ensemble.until(() => isExpired(ensemble, sessionId))
  await ensemble.pass(100)
  machine.resume()
  await ensemble.pass(500)
  const witness = ensemble.connect(ensemble.leaderId, 0n, sync(1), exists(2, '/first'), exists(3, '/lock'))
  await ensemble.until(() => witness.replies.length === 3)
  expect(witness.replies.map(({ err }) => err)).toEqual([ErrorCode.OK, ErrorCode.NO_NODE, ErrorCode.NO_NODE])
})

test('a session lives for a whole timeout after an answered write, even if its follower has not reported it yet', async () => {
  async function open() {
    const ensemble = await Trio.start({ tickTime: '1000' })
    return { ensemble, ...(await ensemble.openSession(ensemble.followerIds[0])) }
  }
  // The world is deterministic, so the first run tells when the silent session of the second run is due.
  const first = await open()
  await first.ensemble.until(() => isExpired(first.ensemble, first.sessionId))
  const { ensemble, old, sessionId } = await open()
  await ensemble.pass(first.ensemble.world.nowMs - ensemble.world.nowMs - 4 * ARRIVAL_MS)
  const sentMs = ensemble.world.nowMs
  old.send(create(1, '/late'))
  await ensemble.until(() => isExpired(ensemble, sessionId) && old.isClosed)
  expect(old.replies).toEqual([{ xid: 1, err: ErrorCode.OK, path: '/late' }])
  expect(ensemble.world.nowMs - sentMs).toBeGreaterThan(TIMEOUT_MS)
})
