// Each row is a script: an input, then the effects that it causes. `wait N` is a timer that the input has started and left running.

import { expect, test } from 'vitest'
import type { Leader } from '../../src/zab/leader.ts'
import { LeaderTransfer } from '../../src/zab/leader-transfer.ts'
import { makeConfig } from './configs.ts'

/** Server 1 leads the followers 2 and 3 and the observer 4. */
interface Ensemble {
  readonly apache?: number
  /** The server that closes its clients' connections when the leader changes. */
  readonly closing?: number
  readonly weightless?: number
  readonly hasWrites?: boolean
  readonly isReconfiguring?: boolean
  readonly diskProblem?: string
}

type Step = readonly [input: string, ...effects: string[]]

function play(ensemble: Ensemble, script: readonly Step[]): Step[] {
  const links = [2, 3, 4].map((sid) => ({ sid, isOpen: true, round: 0 }))
  type Link = (typeof links)[number]
  const committed = makeConfig([1, 2, 3], { observers: [4] })
  committed.weightOf = (sid) => (sid === ensemble.weightless ? 0 : 1)
  let round = 0
  let isDrained = ensemble.hasWrites !== true
  let effects: string[] = []
  let timer: { readonly delayMs: number } | null = null
  const leader = {
    committed,
    lastSeen: ensemble.isReconfiguring === true ? makeConfig([1, 2], { version: 1 }) : committed,
    forwarding: links.slice(0, 2),
    observing: links.slice(2),
    isQuorumResponsive: false,
    sidOf: ({ sid }: Link) => sid,
    isInBroadcast: ({ isOpen }: Link) => isOpen,
    pingAll: () => ({ round: ++round }),
    hasReached: (link: Link, checkpoint: { round: number }) => link.round >= checkpoint.round,
  }
  const leaderTransfer = new LeaderTransfer<Link, null>(1, leader as unknown as Leader<Link>, {
    knowsLeaderTransfer: ({ sid }) => sid !== ensemble.apache,
    lastAckMs: () => 0,
    closesConnections: (link) => (link?.sid ?? 1) === ensemble.closing,
    isOpen: ({ isOpen }) => isOpen,
    isDrained: () => isDrained,
    startTimer: (delayMs) => {
      expect(timer).toBeNull()
      timer = { delayMs }
    },
    cancelTimer: () => {
      timer = null
    },
    refuse: (_requester, reason) => void effects.push(`refuse: ${reason}`),
    closeWrites: () => void effects.push('close'),
    awaitDrain: () => void effects.push('drain'),
    nameSuccessor: (id, told) => {
      effects.push(`name ${id} to ${told.map(({ sid }) => sid).join()}`)
      // A link can close while the shell writes to it.
      leaderTransfer.progressed()
    },
    resign: (reason) => void effects.push(`resign: ${reason}`),
  })
  const inputs: Record<string, (ids: number[]) => void> = {
    move: ([id]) => leaderTransfer.move(id ?? null, null, ensemble.diskProblem),
    begin: () => leaderTransfer.begin('why'),
    shutdown: () => leaderTransfer.begin('why', true),
    retire: () => leaderTransfer.retire('why', links),
    stop: () => leaderTransfer.stop(),
    timeout: () => {
      if (timer !== null) leaderTransfer.timedOut()
    },
    drained: () => {
      isDrained = true
      leaderTransfer.progressed()
    },
    answer: (ids) => {
      for (const link of links) if (ids.includes(link.sid)) link.round = round
      leaderTransfer.progressed()
    },
    leave: (ids) => {
      for (const link of links) if (ids.includes(link.sid)) link.isOpen = false
      leaderTransfer.progressed()
    },
  }
  return script.map(([input]) => {
    const [name = '', ...ids] = input.split(' ')
    const before = timer
    effects = []
    expect(inputs).toHaveProperty(name)
    inputs[name]?.(ids.map(Number))
    if (timer !== null && timer !== before) effects.push(`wait ${timer.delayMs}`)
    return [input, ...effects]
  })
}

const ASKS = ['close', 'drain', 'wait 100']
const LATE = 'not confirmed the latest transactions within 1000 ms'
const BUSY = 'refuse: the leader is already handing over'
const names = (id: number, told = '2,3,4'): string[] => [`name ${id} to ${told}`, 'close', 'wait 500']

test.for<[string, Ensemble, ...Step[]]>([
  [
    'the leader drains, names the highest id, and resigns when the learners have left',
    { hasWrites: true },
    ['begin', 'close', 'drain'],
    ['drained', 'wait 100'],
    ['answer 2 3'],
    ['answer 4', ...names(3)],
    ['leave 2 3'],
    ['leave 4', 'resign: why, and server 3 takes over'],
  ],
  [
    'a leader that cannot commit its writes resigns',
    { hasWrites: true },
    ['begin', 'close', 'drain'],
    ['leave 2'],
    ['leave 3', 'close', 'resign: why'],
  ],
  [
    'connections that will be closed get time for their replies',
    { closing: 1 },
    ['begin', 'close', 'drain', 'wait 50'],
    ['timeout', 'wait 100'],
  ],
  ['a successor that keeps connections is preferred', { closing: 3 }, ['begin', ...ASKS], ['answer 2 3 4', ...names(2)]],
  ['a voter without weight is passed over', { weightless: 3 }, ['begin', ...ASKS], ['answer 2 3 4', ...names(2)]],
  [
    'stragglers are told the successor, but not awaited',
    {},
    ['begin', ...ASKS],
    ['answer 2'],
    ['timeout', ...names(2)],
    ['leave 2', 'resign: why, and server 2 takes over'],
  ],
  [
    'a leader that stops does not count for the next quorum',
    {},
    ['begin', ...ASKS],
    ['shutdown'],
    ['answer 2'],
    ['timeout', 'wait 1000'],
    ['timeout', 'close', 'resign: why'],
  ],
  [
    "Apache's observer is awaited, but not told the successor",
    { apache: 4 },
    ['begin', 'close', 'drain', 'wait 50'],
    ['timeout', 'wait 100'],
    ['answer 2'],
    ['timeout', 'wait 1000'],
    ['answer 4', ...names(2, '2,3')],
  ],
  [
    "with Apache's voter there is no successor",
    { apache: 2 },
    ['begin', 'close', 'drain', 'wait 50'],
    ['timeout', 'wait 100'],
    ['answer 2 3 4', 'close', 'resign: why'],
  ],
  [
    "an operator's choice must answer before writes are closed",
    {},
    ['move 2', 'wait 1000'],
    ['answer 3'],
    ['answer 2', ...ASKS],
    ['answer 2 3 4', ...names(2)],
  ],
  [
    "another voter replaces an operator's choice that fails later",
    {},
    ['move 2', 'wait 1000'],
    ['answer 2', ...ASKS],
    ['leave 2'],
    ['answer 3 4', ...names(3, '3,4')],
  ],
  [
    'a refused move is forgotten',
    {},
    ['move 2', 'wait 1000'],
    ['timeout', `refuse: server 2 is behind: it has ${LATE}`],
    ['begin', ...ASKS],
    ['answer 2 3 4', ...names(3)],
  ],
  [
    'a move needs a quorum',
    {},
    ['move', 'wait 1000'],
    ['timeout', `refuse: no quorum would remain: servers 2 and 3 have ${LATE}`],
  ],
  [
    'a shutdown cuts a check short, but a second move does not',
    {},
    ['move', 'wait 1000'],
    ['move', BUSY],
    ['shutdown', ...ASKS],
    ['move', BUSY],
  ],
  ['learners that stay do not keep a retired leader', {}, ['retire', 'close', 'wait 500'], ['timeout', 'resign: why']],
  ['nothing follows the end of the role', {}, ['begin', ...ASKS], ['stop'], ['answer 2 3 4'], ['timeout'], ['begin']],
])('%s', ([, ensemble, ...script]) => {
  expect(play(ensemble, script)).toEqual(script)
})

test.for<[string, Ensemble, string[]]>([
  ['a reconfiguration is in progress', { isReconfiguring: true }, ['move']],
  ['all voters must support a leader transfer, unlike server 3', { apache: 3 }, ['move 2']],
  ['the leader has no follower that could take over', {}, ['leave 2 3', 'move']],
  ['server 4 is not a voter; the voters are 1, 2, 3', {}, ['move 4']],
  ['server 2 has the weight 0, so it must not lead', { weightless: 2 }, ['move 2']],
  ['server 2 is not connected to the leader, or is still catching up', {}, ['leave 2', 'move 2']],
  ['the disk is full', { diskProblem: 'the disk is full' }, ['move']],
])('a move is refused at once: %s', ([reason, ensemble, inputs]) => {
  const script = inputs.map((input): Step => [input])
  expect(play(ensemble, script).flatMap(([, ...effects]) => effects)).toEqual([`refuse: ${reason}`])
})
