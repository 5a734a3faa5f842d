import { expect, test } from 'vitest'
import { type LeaderTerm, type RetainedConnection, RetainedConnections } from '../../src/zab/retained-connections.ts'

const TERM: LeaderTerm = { epoch: 5, unloggedEpoch: 0, isBehindObserverMaster: false, hasKeeper: false }
const SESSION = { id: 1n, isLocal: false, isClosing: false }
const CONNECTION = {
  session: SESSION,
  isCloseRequested: false,
  hasKeeperFlags: null,
  localResumptionZxid: 0,
  lastResumptionZxid: 0,
}
const PLAIN = { isServing: true, hasKeeper: false }

interface Facts extends Partial<RetainedConnection> {
  readonly served?: Partial<LeaderTerm>
  readonly isEnabled?: boolean
  readonly isConnecting?: boolean
  readonly hasClients?: boolean
}

/** A member that serves one connection in epoch 5. `effects` collects its timers and its reasons to close that connection. */
function serving(info: Facts = {}) {
  const effects: string[] = []
  const retained = new RetainedConnections(
    {
      hasClients: () => info.hasClients ?? true,
      isLogSyncing: () => false,
      hasSession: (id) => id === SESSION.id,
      closeAll: (reason) => effects.push(reason),
      closeEach: (reasonOf) => effects.push(reasonOf({ ...CONNECTION, ...info }, info.isConnecting ?? false) ?? 'kept'),
      startTimer: () => effects.push('timer'),
    },
    info.isEnabled ?? true,
  )
  retained.attach({ ...TERM, ...info.served }, PLAIN)
  return { retained, effects }
}

function leaderless(info: Facts = {}) {
  const member = serving(info)
  member.retained.detach(false)
  member.effects.length = 0
  return member
}

test.each<[string, string, Facts]>([
  ['an ordinary session', 'kept', {}],
  ['keepConnections=false', 'off', { isEnabled: false }],
  ['a leader without the rule log-resumptions', 'unlogged', { served: { unloggedEpoch: 5 } }],
  ['no session yet', 'opening', { session: null }],
  ['a handshake in progress', 'opening', { isConnecting: true }],
  ['an uncommitted upgrade', 'opening', { session: { ...SESSION, id: 2n } }],
  ['a local session', 'local', { session: { ...SESSION, id: 2n, isLocal: true } }],
  ['an expiry', 'expiring', { session: { ...SESSION, isClosing: true } }],
  ["the client's closeSession", 'kept', { session: { ...SESSION, isClosing: true }, isCloseRequested: true }],
  ['its own resumption', 'kept', { localResumptionZxid: 7, lastResumptionZxid: 7 }],
  ['a later resumption (rule close-at-resumption)', 'moved', { localResumptionZxid: 7, lastResumptionZxid: 8 }],
])('at the loss of the leader, a connection with %s counts as %s', (_, reason, info) => {
  const { retained, effects } = serving(info)
  retained.detach(false)
  expect(effects).toEqual([reason, 'timer'])
})

test('a member that stops does not wait for a leader', () => {
  const { retained, effects } = serving()
  retained.detach(true)
  expect(effects).toEqual([])
})

test.each<[Partial<LeaderTerm>, Facts, string[]]>([
  [{ epoch: 5 }, {}, []],
  [{ epoch: 7, unloggedEpoch: 5 }, {}, []],
  [{ epoch: 7, unloggedEpoch: 6 }, {}, ['unlogged']],
  [{ epoch: 7, unloggedEpoch: 6 }, { hasClients: false }, []],
  [{ epoch: 5, unloggedEpoch: 5 }, {}, ['unlogged']],
  [{ epoch: 5, isBehindObserverMaster: true }, {}, ['master']],
  [{ epoch: 5 }, { served: { isBehindObserverMaster: true } }, ['master']],
  [{ epoch: 6, isBehindObserverMaster: true }, {}, []],
])('adopting %j after epoch 5 with %j closes for %j', (term, info, reasons) => {
  const { retained, effects } = leaderless(info)
  retained.adopt({ ...TERM, ...term })
  expect(effects).toEqual(reasons)
})

test.each([
  ['fire', 'leaderless'],
  ['catchUp fire fire fire', 'timer timer leaderless'],
  ['catchUp fire detach fire', 'timer leaderless'],
  ['catchUp fire fire detach catchUp fire', 'timer timer leaderless'],
  ['catchUp fire fire attach detach catchUp fire', 'timer timer kept timer timer'],
])('only a member that catches up waits longer, at most three periods: %s', (script, expected) => {
  const { retained, effects } = leaderless()
  const steps = {
    fire: () => retained.timerFired(),
    catchUp: () => retained.catchUp(),
    attach: () => retained.attach(TERM, PLAIN),
    detach: () => retained.detach(false),
  }
  for (const step of script.split(' ')) steps[step as keyof typeof steps]()
  expect(effects.join(' ')).toBe(expected)
})

test.each([
  [{ isServing: false }, false, null, 'notServing'],
  [{ hasKeeper: true }, false, true, 'keeper'],
  [{ hasKeeper: true }, true, false, 'keeper'],
  [{ hasKeeper: true }, true, true, 'kept'],
  [{ hasKeeper: true }, true, null, 'kept'],
])(
  'a member with %j attaches, hasKeeper=%s in the leader and %s for the client: %s',
  (own, hasKeeper, hasKeeperFlags, reason) => {
    const { retained, effects } = leaderless({ hasKeeperFlags })
    retained.attach({ ...TERM, epoch: 6, hasKeeper }, { ...PLAIN, ...own })
    expect(effects).toEqual([reason])
  },
)

test.each([
  [true, 6, 2],
  [true, 7, 7],
  [false, 6, undefined],
])('a leader vouches only for a history that it has adopted: keepConnections=%s, epoch %i', (isEnabled, epoch, announced) => {
  const { retained } = leaderless({ isEnabled })
  retained.adopt({ ...TERM, epoch: 6, unloggedEpoch: 2 })
  expect(retained.unloggedEpochAfter(epoch)).toBe(announced)
})
