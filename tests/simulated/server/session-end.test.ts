// Requests that reach the leader just before or just after the end of their session.

import { SessionTracker } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { ErrorCode, Op } from '@tskeeper/protocol/server'
import { expect, onTestFinished, test } from 'vitest'
import { LearnerRequestHandler } from '../../../packages/server/src/ensemble/leader/learner-requests.ts'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create, exists, RawClient, sync, TIMEOUT_MS } from '../raw-client.ts'
import { ARRIVAL_MS, ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const LOCAL = { localSessionsEnabled: 'true', localSessionsUpgradingEnabled: 'true' }

const ephemeral = (xid: number, path: string) => ({ ...create(xid, path), isEphemeral: true })

function isExpired({ log }: ThreeVoterEnsemble, sessionId: bigint) {
  return log.some((line) => line.startsWith(`Expiring session ${hexText(sessionId)}`))
}

test('a session stays alive while a follower hears from its client', async () => {
  const ensemble = await ThreeVoterEnsemble.start()
  const { old, sessionId } = await ensemble.openSession(ensemble.followerIds[0])
  old.send(ephemeral(1, '/alive'))
  for (let ms = 0; ms < 5 * TIMEOUT_MS; ms += TIMEOUT_MS / 3) {
    await ensemble.pass(TIMEOUT_MS / 3)
    old.send({ xid: -2, op: Op.ping, path: '' })
  }
  old.send(exists(2, '/alive'))
  await ensemble.pass(ARRIVAL_MS)
  expect(old.replies.at(-1)).toMatchObject({ xid: 2, err: ErrorCode.OK })
  await ensemble.pass(2 * TIMEOUT_MS)
  expect(isExpired(ensemble, sessionId)).toBe(true)
})

test('with local sessions, a create that arrives after the expiry of its session leaves no ephemeral node', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ ...LOCAL, syncLimit: '100' })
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

/** The leaders of Apache and of earlier releases do not renew a session when they get its write. */
function renewOnlyByReports() {
  const restore = patchMethod(
    LearnerRequestHandler,
    'submit',
    (original) =>
      function (this: object, ...call: Parameters<LearnerRequestHandler['submit']>) {
        const restoreTouch = call[1].op === Op.create ? patchMethod(SessionTracker, 'touch', () => () => true) : null
        original.apply(this, call)
        restoreTouch?.()
      },
  )
  onTestFinished(restore)
}

/** A follower, or an observer behind a master. */
async function startWithLearner(isBehindMaster: boolean) {
  const settings = { tickTime: '1000', ...(isBehindMaster ? { observerMasterPort: '2191' } : {}) }
  const ensemble = await ThreeVoterEnsemble.start(settings, isBehindMaster ? 1 : 0)
  if (isBehindMaster) await ensemble.until(() => ensemble.log.some((line) => line.startsWith('OBSERVING in epoch')))
  return { ensemble, learnerId: isBehindMaster ? 4 : ensemble.followerIds[0] }
}

test.each([
  { isEarlierLeader: false, isBehindMaster: false },
  { isEarlierLeader: true, isBehindMaster: false },
  { isEarlierLeader: true, isBehindMaster: true },
])('a session lives for a whole timeout after an answered write that precedes the next report: %o', async (kind) => {
  if (kind.isEarlierLeader) renewOnlyByReports()
  async function open() {
    const { ensemble, learnerId } = await startWithLearner(kind.isBehindMaster)
    return { ensemble, ...(await ensemble.openSession(learnerId)) }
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

test.each([{ isBehindMaster: false }, { isBehindMaster: true }])(
  'a late report of the old connection does not shorten the timeout of a session that is resumed on the same server: %o',
  async ({ isBehindMaster }) => {
    const { ensemble, learnerId } = await startWithLearner(isBehindMaster)
    const { network, machine } = ensemble
    const { old, sessionId } = await ensemble.openSession(learnerId)
    old.send(exists(1, '/'))
    await ensemble.until(() => old.replies.length === 1)
    network.reset(machine.address, serverAddress(learnerId))
    await ensemble.pass(ARRIVAL_MS)
    const resumedMs = ensemble.world.nowMs
    const next = new RawClient(network, machine, learnerId, sessionId, [], 5 * TIMEOUT_MS)
    await ensemble.until(() => isExpired(ensemble, sessionId))
    expect(next.sessionId).toBe(sessionId)
    expect(ensemble.world.nowMs - resumedMs).toBeGreaterThan(5 * TIMEOUT_MS)
  },
)

/** Reads until the server stops answering. Returns how long the session has lived after the last answered read was sent. */
async function lifeAfterLastAnswer(ensemble: ThreeVoterEnsemble, client: RawClient, sessionId: bigint) {
  let answeredMs = Number.NaN
  while (!isExpired(ensemble, sessionId)) {
    const sentMs = ensemble.world.nowMs
    const count = client.replies.length
    if (!client.isClosed) client.send(exists(count + 1, '/'))
    await ensemble.pass(20)
    if (client.replies.length > count) answeredMs = sentMs
  }
  return ensemble.world.nowMs - answeredMs
}

test('a session outlasts the answers of a cut-off server, although an abandoned connection has moved it', async () => {
  const ensemble = await ThreeVoterEnsemble.start()
  const [cutId, otherId] = ensemble.followerIds
  const { old, sessionId } = await ensemble.openSession(cutId)
  ensemble.network.cut(serverAddress(cutId), serverAddress(ensemble.leaderId))
  ensemble.network.cut(serverAddress(ensemble.leaderId), serverAddress(cutId))
  // An earlier attempt of the client, which this server reads only now.
  ensemble.connect(otherId, sessionId)
  expect(await lifeAfterLastAnswer(ensemble, old, sessionId)).toBeGreaterThan(TIMEOUT_MS)
})

test('a session outlasts the answers of an observer whose reports wait behind writes on a slow link', async () => {
  const ensemble = await ThreeVoterEnsemble.start({}, 1)
  await ensemble.until(() => ensemble.log.some((line) => line.startsWith('OBSERVING in epoch')))
  const writer = await ensemble.openSession(4)
  const { old, sessionId } = await ensemble.openSession(4)
  ensemble.network.narrow(serverAddress(4), serverAddress(ensemble.leaderId), 10)
  writer.old.send(...Array.from({ length: 400 }, (_, i) => ({ ...create(i + 1, `/n${i}`), data: new Uint8Array(100) })))
  expect(await lifeAfterLastAnswer(ensemble, old, sessionId)).toBeGreaterThan(TIMEOUT_MS)
})

test.each([{ isObserver: false }, { isObserver: true }])(
  'a session outlasts the answers of a server whose reports keep arriving but fall behind: %o',
  async ({ isObserver }) => {
    // With this minimum, a learner that has a busy client reports every 5 ms.
    const ensemble = await ThreeVoterEnsemble.start({ syncLimit: '100', minSessionTimeout: '40' }, 1)
    await ensemble.until(() => ensemble.log.some((line) => line.startsWith('OBSERVING in epoch')))
    const learnerId = isObserver ? 4 : ensemble.followerIds[0]
    const busy = await ensemble.openSession(learnerId, TIMEOUT_MS)
    const { old, sessionId } = await ensemble.openSession(learnerId)
    const { world, network } = ensemble
    const fromMs = world.nowMs
    // The delay grows so evenly that a PING still arrives in every heartbeat.
    const step = (xid: number) => {
      network.delay(serverAddress(learnerId), serverAddress(ensemble.leaderId), 4 * (world.nowMs - fromMs))
      if (!busy.old.isClosed) busy.old.send(exists(xid, '/'))
      world.after(4, () => step(xid + 1))
    }
    step(1)
    await ensemble.pass(TIMEOUT_MS / 4)
    expect(await lifeAfterLastAnswer(ensemble, old, sessionId)).toBeGreaterThan(TIMEOUT_MS)
  },
)

test.each([{ isObserver: false }, { isObserver: true }])(
  'a silent session gets no extra third on a healthy link, although rounds are in flight at every heartbeat: %o',
  async ({ isObserver }) => {
    const ensemble = await ThreeVoterEnsemble.start({}, 1)
    await ensemble.until(() => ensemble.log.some((line) => line.startsWith('OBSERVING in epoch')))
    for (const id of ensemble.followerIds) ensemble.network.delay(serverAddress(id), serverAddress(ensemble.leaderId), 10)
    const busy = await ensemble.openSession(ensemble.leaderId)
    const { sessionId } = await ensemble.openSession(isObserver ? 4 : ensemble.followerIds[0])
    const fromMs = ensemble.world.nowMs
    for (let xid = 1; !isExpired(ensemble, sessionId); xid++) {
      busy.old.send(sync(xid))
      await ensemble.pass(8)
    }
    expect(ensemble.world.nowMs - fromMs).toBeLessThan(TIMEOUT_MS + TIMEOUT_MS / 6)
  },
)
