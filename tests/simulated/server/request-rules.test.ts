// The counterexamples of `models/requests.pml`, on the real servers. Each test runs with its rule, and then with the rule switched
// off. The tests of the other rules are in `failover.test.ts` and `peers/observer-master.test.ts`.

import { SessionCheckResult, SessionTracker, UnansweredRequests } from '@tskeeper/core'
import { ErrorCode } from '@tskeeper/protocol/server'
import { ForwardedRequests, ProposingPipeline, SessionHandshakeHandler } from '@tskeeper/server/internals'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create, exists, sync } from '../raw-client.ts'
import { ARRIVAL_MS, ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

/** Long enough for an election, and for the writes that follow it. */
const SETTLE_MS = 3000
/** Long enough for a commit, and too short for a member to give up a silent link. */
const COMMIT_MS = 50

function plant(...call: Parameters<typeof patchMethod>): void {
  onTestFinished(patchMethod(...call))
}

/** An ensemble with a session on the follower `from`. */
async function start() {
  const ensemble = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  const [from, to] = ensemble.followerIds
  const leader = ensemble.node(ensemble.leaderId)
  const setLink = (id: number, action: 'cut' | 'mend'): void => {
    ensemble.network[action](serverAddress(id), serverAddress(leader.id))
    ensemble.network[action](serverAddress(leader.id), serverAddress(id))
  }
  const existsInTheEnd = async (path: string): Promise<boolean> => {
    await ensemble.pass(SETTLE_MS)
    const reader = ensemble.connect(to, 0n, sync(1), exists(2, path))
    await ensemble.until(() => reader.replies.length === 2)
    return reader.replies[1]?.err === ErrorCode.OK
  }
  return { ensemble, leader, from, to, setLink, existsInTheEnd, ...(await ensemble.openSession(from, 30_000)) }
}

/** The session moves to the follower `to`, while `from` is cut off from the leader and keeps the old connection. */
async function startMoved() {
  const stage = await start()
  stage.setLink(stage.from, 'cut')
  const moved = stage.ensemble.connect(stage.to, stage.sessionId)
  await stage.ensemble.until(() => moved.sessionId !== null)
  return { ...stage, moved }
}

async function writesUnderNextLeader(): Promise<boolean> {
  const { ensemble, leader, to, old, existsInTheEnd } = await startMoved()
  leader.killProcess()
  // The new connection breaks, so that its member does not claim the session from the next leader.
  ensemble.network.reset(ensemble.machine.address, serverAddress(to))
  ensemble.network.mendAll()
  await ensemble.pass(SETTLE_MS)
  if (!old.isClosed) old.send(create(1, '/old'))
  return await existsInTheEnd('/old')
}

test('the next leader executes no write of an abandoned connection (rule log-resumptions)', async () => {
  expect(await writesUnderNextLeader()).toBe(false)
  plant(ProposingPipeline, 'submitResumption', () => () => {})
  expect(await writesUnderNextLeader()).toBe(true)
})

test('a member forwards no write of a connection that the log shows as abandoned (rule close-at-resumption)', async () => {
  expect(await writesUnderNextLeader()).toBe(false)
  plant(SessionHandshakeHandler, 'resumptionApplied', () => () => null)
  expect(await writesUnderNextLeader()).toBe(true)
})

/** A write of the old connection reaches the leader just before one of the new connection with the same xid. */
async function raceOfWrites() {
  const { ensemble, from, to, old, moved, setLink, existsInTheEnd } = await startMoved()
  setLink(to, 'cut')
  old.send(create(1, '/old'))
  moved.send(create(1, '/new'))
  await ensemble.pass(ARRIVAL_MS)
  setLink(from, 'mend')
  await ensemble.pass(COMMIT_MS)
  setLink(to, 'mend')
  return { isOldWritten: await existsInTheEnd('/old'), answers: moved.replies.map(({ path }) => path) }
}

test('a leader refuses a late write from the member that the session has left (rule owner-only)', async () => {
  expect(await raceOfWrites()).toEqual({ isOldWritten: false, answers: ['/new'] })
  plant(SessionTracker, 'check', () => () => SessionCheckResult.OK)
  expect(await raceOfWrites()).toEqual({ isOldWritten: true, answers: ['/old'] })
})

test("the refusal of an old connection's write does not fail a write of the new one (rule doubt-session-moved)", async () => {
  expect((await raceOfWrites()).answers).toEqual(['/new'])
  plant(
    UnansweredRequests,
    'doubt',
    () =>
      function (this: { dropOldest(): void }): void {
        this.dropOldest()
      },
  )
  expect((await raceOfWrites()).answers).toEqual([])
})

/** The child comes before its parent, so only a second execution can create it. */
const CHILD_FIRST = [create(1, '/parent/child'), create(2, '/parent')]

async function repeatsUnderNextLeader(): Promise<boolean> {
  const { ensemble, leader, old, existsInTheEnd } = await start()
  ensemble.slowDown()
  old.send(...CHILD_FIRST)
  await ensemble.pass(ARRIVAL_MS)
  leader.killProcess()
  await ensemble.until(() => old.replies.length === 2)
  return await existsInTheEnd('/parent/child')
}

test("a write in the next leader's history is not sent again (rule resend-after-history)", async () => {
  expect(await repeatsUnderNextLeader()).toBe(false)
  plant(
    ForwardedRequests,
    'takeAnswered',
    (original) =>
      function (this: { readonly sender: object | null }, ...call: never[]): unknown {
        return this.sender === null ? null : original.apply(this, call)
      },
  )
  expect(await repeatsUnderNextLeader()).toBe(true)
})

async function repeatsUnderSameLeader(): Promise<boolean> {
  const { ensemble, from, old, existsInTheEnd } = await start()
  // The leader commits long after the follower has returned.
  ensemble.slowDown(800, from)
  old.send(...CHILD_FIRST)
  await ensemble.pass(ARRIVAL_MS)
  await ensemble.followAgain(from)
  await ensemble.until(() => old.replies.length === 2)
  return await existsInTheEnd('/parent/child')
}

test('a member that rejoins its leader does not repeat a write that the leader still has (rule sync-before-resend)', async () => {
  expect(await repeatsUnderSameLeader()).toBe(false)
  plant(UnansweredRequests, 'hasWritesAt', () => () => false)
  expect(await repeatsUnderSameLeader()).toBe(true)
})
