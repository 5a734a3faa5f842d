// When a session expires whose answers the leader may have missed. Names begin with the rule of models/sessions.pml that they test.

import { ServerJoinTimes } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { silentLogger } from '@tskeeper/server'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { exists, RawClient } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const TIMEOUT_MS = 12_000
const TICK_MS = 500
const SETTINGS = { tickTime: `${TICK_MS}`, maxSessionTimeout: `${TIMEOUT_MS}`, syncLimit: '50' }
const VOTERS = [1, 2, 3]

async function expiryMs(ensemble: ThreeVoterEnsemble, sessionId: bigint) {
  await ensemble.until(() => ensemble.log.some((line) => line.startsWith(`Expiring session ${hexText(sessionId)}`)))
  return ensemble.world.nowMs
}

async function restart(ensemble: ThreeVoterEnsemble, ids: readonly number[]) {
  for (const id of ids) ensemble.node(id).crash()
  for (const id of ids) ensemble.node(id).start()
  await ensemble.until(() => ids.every((id) => ensemble.node(id).server?.mode != null))
}

function cutOff({ network }: ThreeVoterEnsemble, serverId: number) {
  for (const id of VOTERS) {
    network.cut(serverAddress(id), serverAddress(serverId))
    network.cut(serverAddress(serverId), serverAddress(id))
  }
}

test.each([
  ['all voters', SETTINGS, VOTERS, 0],
  ['all voters with reconfigEnabled', { ...SETTINGS, reconfigEnabled: 'true' }, VOTERS, 0],
  ['all voters and an observer', SETTINGS, [...VOTERS, 4], 1],
  ['its own follower', SETTINGS, [1], 0],
])('all-joined: a dead session ends one timeout after a restart of %s', async (_, settings, ids, observerCount) => {
  const ensemble = await ThreeVoterEnsemble.start(settings, observerCount)
  const { sessionId } = await ensemble.openSession(1, TIMEOUT_MS)
  await restart(ensemble, ids)
  const joinedMs = ensemble.world.nowMs
  const lifeMs = (await expiryMs(ensemble, sessionId)) - joinedMs
  expect(lifeMs).toBeGreaterThan(TIMEOUT_MS)
  expect(lifeMs).toBeLessThan(TIMEOUT_MS + TICK_MS + 50)
})

interface Scenario {
  /** The client's server. Server 4 is an observer, and 5 is one that only its own configuration lists. */
  readonly id: number
  readonly creatorId?: number
  readonly settings?: Readonly<Record<string, string>>
  /** Takes the leader away from the client's server. */
  readonly before: (ensemble: ThreeVoterEnsemble) => Promise<void>
  readonly after?: (ensemble: ThreeVoterEnsemble) => Promise<void>
}

function startUnlisted({ world, network }: ThreeVoterEnsemble) {
  const properties = new Map(Object.entries({ ...SETTINGS, initLimit: '10', 'admin.enableServer': 'false', preAllocSize: '16' }))
  for (const id of [...VOTERS, 5])
    properties.set(`server.${id}`, `${serverAddress(id)}:2888:3888:${id === 5 ? 'observer' : 'participant'}`)
  const options = { id: 5, properties, systemProperties: new Map(), hasConfigFile: false, hasId: true, logger: silentLogger }
  new ServerNode(world, network, options).start()
}

/** Returns how long the session outlives a read that its server answers late in its lease, and never reports. */
async function lifeAfterAnswer({ id, creatorId = id, settings, before, after }: Scenario) {
  const ensemble = await ThreeVoterEnsemble.start({ ...SETTINGS, ...settings }, id === 4 ? 1 : 0)
  const { world } = ensemble
  if (id === 5) startUnlisted(ensemble)
  await ensemble.pass(2000)
  const { old, sessionId } = await ensemble.openSession(creatorId, TIMEOUT_MS)
  const client = creatorId === id ? old : new RawClient(ensemble.network, ensemble.machine, id, sessionId, [], TIMEOUT_MS)
  const askedMs = world.nowMs + TIMEOUT_MS / 3 - 100
  await ensemble.pass(300)
  await before(ensemble)
  await world.runUntil(askedMs)
  client.send(exists(1, '/'))
  await ensemble.until(() => client.replies.length === 1)
  await after?.(ensemble)
  return (await expiryMs(ensemble, sessionId)) - askedMs
}

const missing = (id: number, restarted: readonly number[]): Scenario => ({
  id,
  before: (ensemble) => {
    cutOff(ensemble, id)
    return restart(ensemble, restarted)
  },
})

const returning = (id: number, restarted: readonly number[]): Scenario => ({
  ...missing(id, restarted),
  after: (ensemble) => {
    ensemble.node(id).crash()
    ensemble.network.mendAll()
    return restart(ensemble, [id])
  },
})

async function joinAndVanish(ensemble: ThreeVoterEnsemble) {
  await restart(ensemble, [2, 3])
  await ensemble.pass(500)
  cutOff(ensemble, 1)
}

/** A planted bug changes the time of a server's join, which is Infinity for a missing server. */
type Bug = (joinMs: number) => number
const forgetsAnswers: Bug = (joinMs) => (Number.isFinite(joinMs) ? 0 : joinMs)
const ignoresMissing: Bug = (joinMs) => (Number.isFinite(joinMs) ? joinMs : 0)

test.each<[string, string, Scenario, Bug]>([
  ['timeout-after-join', 'a voter that joins the next leader', returning(1, [2, 3]), forgetsAnswers],
  ['timeout-after-join', 'a voter that rejoins its leader', returning(1, []), forgetsAnswers],
  ['timeout-after-join', 'an observer that joins the next leader', returning(4, VOTERS), forgetsAnswers],
  ['still-reporting', 'a voter that is cut off after its join', { id: 1, before: joinAndVanish }, ignoresMissing],
  ['await-observers', 'an observer', missing(4, VOTERS), ignoresMissing],
  ['await-observers', 'one behind a master', { ...missing(4, VOTERS), settings: { observerMasterPort: '2191' } }, ignoresMissing],
  ['await-observers', 'an unlisted one that has created it', missing(5, VOTERS), ignoresMissing],
])(
  '%s: a session outlasts the answer of %s by its timeout, but not with a planted bug',
  async (_rule, _server, scenario, bug) => {
    expect(await lifeAfterAnswer(scenario)).toBeGreaterThan(TIMEOUT_MS)
    onTestFinished(
      patchMethod(
        ServerJoinTimes,
        'joinMs',
        (original) =>
          function (this: object, id: number) {
            return bug(original.call(this, id) as number)
          },
      ),
    )
    expect(await lifeAfterAnswer(scenario)).toBeLessThan(TIMEOUT_MS)
  },
)

test('third-in-log: a session that has moved to an unlisted server outlasts its answer, but not with a planted bug', async () => {
  const scenario = { ...missing(5, VOTERS), creatorId: 1 }
  expect(await lifeAfterAnswer(scenario)).toBeGreaterThan(TIMEOUT_MS)
  onTestFinished(patchMethod(ServerJoinTimes, 'timeoutToLog', () => (_id: number, timeoutMs: number) => timeoutMs))
  expect(await lifeAfterAnswer(scenario)).toBeLessThan(TIMEOUT_MS)
})

test('await-observers: a leader awaits an unlisted server that it knows only from an election', async () => {
  const ensemble = await ThreeVoterEnsemble.start(SETTINGS)
  startUnlisted(ensemble)
  await ensemble.pass(2000)
  const { leaderId } = ensemble
  const { sessionId } = await ensemble.openSession(leaderId, TIMEOUT_MS)
  cutOff(ensemble, 5)
  ensemble.node(leaderId).crash()
  await ensemble.until(() => ensemble.leaderId !== leaderId)
  const electedMs = ensemble.world.nowMs
  ensemble.node(leaderId).start()
  expect((await expiryMs(ensemble, sessionId)) - electedMs).toBeGreaterThan((TIMEOUT_MS * 4) / 3)
})
