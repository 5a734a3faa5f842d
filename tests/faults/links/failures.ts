// The failures that `npm run bench -- links` can inject, and the syntax of a scenario. No failure depends on the kind of server.

import { rmSync } from 'node:fs'
import { UsageError } from '@tskeeper/harness/command-line'
import { delay } from '../suite.ts'
import type { FailingEnsemble } from './failing-ensemble.ts'

/** The member that fails. */
interface Victim {
  readonly id: number
  /** The other members: the original leader, `follower` and `other`, in this order. */
  readonly peers: readonly number[]
}

interface Failure {
  readonly name: string
  readonly meaning: string
  inject(ensemble: FailingEnsemble, victim: Victim): Promise<void> | void
}

export const TARGETS = {
  leader: 'the leader before the first failure',
  follower: 'its follower with the lower id',
  other: 'its other follower',
  all: 'all three members',
  same: 'the target of the previous failure',
  successor: 'the next leader; waits for its election',
}

export type Target = keyof typeof TARGETS

export interface Step {
  readonly failure: Failure
  readonly target: Target
  /** Counts from the start of the previous step. */
  readonly offsetMs: number
}

export interface Scenario {
  readonly name: string
  readonly steps: readonly Step[]
}

const PAUSE_MS = 5000
/** After a second without a quorum, a member considers a leader that no other member follows. */
const NO_QUORUM_MS = 2000
const SLOW_SYNC_MS = 1000
const HUNG_SYNC_MS = 86_400_000

export const FAILURES: readonly Failure[] = [
  { name: 'kill', meaning: 'SIGKILL', inject: ({ members }, { id }) => members.kill(id) },
  { name: 'stop', meaning: 'SIGTERM', inject: ({ members }, { id }) => members.stop(id) },
  { name: 'restart', meaning: 'SIGTERM, and a new start', inject: restartAfter(({ members }, { id }) => members.stop(id)) },
  { name: 'kill-restart', meaning: 'SIGKILL, and a new start', inject: restartAfter(({ members }, { id }) => members.kill(id)) },
  {
    name: 'power-failure',
    meaning: 'all its packets are dropped, then SIGKILL',
    inject(ensemble, { id }) {
      ensemble.unplug(id)
      return ensemble.members.kill(id)
    },
  },
  { name: 'freeze', meaning: 'SIGSTOP for good', inject: ({ members }, { id }) => members.process(id).freeze() },
  {
    name: 'pause',
    meaning: `SIGSTOP for ${PAUSE_MS} ms`,
    async inject({ members }, { id }) {
      const server = members.process(id)
      await server.freeze()
      await delay(PAUSE_MS)
      server.thaw()
    },
  },
  { name: 'hung-disk', meaning: 'no sync returns', inject: (ensemble, { id }) => ensemble.delayDisk(id, HUNG_SYNC_MS) },
  {
    name: 'slow-disk',
    meaning: `each sync takes ${SLOW_SYNC_MS} ms`,
    inject: (ensemble, { id }) => ensemble.delayDisk(id, SLOW_SYNC_MS),
  },
  {
    name: 'full-disk',
    meaning: 'another file takes all free space',
    inject: (ensemble, { id }) => ensemble.disk(id).fill(),
  },
  {
    name: 'emptied-disk',
    meaning: 'SIGKILL, and a new start with only myid',
    inject: restartAfter(async (ensemble, { id }) => {
      await ensemble.members.kill(id)
      rmSync(ensemble.dataDirectory(id), { recursive: true })
    }),
  },
  {
    name: 'partition',
    meaning: 'no packet passes to or from the other members; clients still reach it',
    inject: (ensemble, { id, peers }) => ensemble.partition([id], peers),
  },
  {
    name: 'partial-partition',
    meaning: 'the same for one link: from a follower to the leader, or from the leader to `follower`',
    inject: (ensemble, { id, peers }) => ensemble.partition([id], peers.slice(0, 1)),
  },
  {
    name: 'cannot-send',
    meaning: 'its packets to the other members are dropped',
    inject: (ensemble, { id, peers }) => ensemble.drop([id], peers),
  },
  {
    name: 'cannot-receive',
    meaning: 'their packets to it are dropped',
    inject: (ensemble, { id, peers }) => ensemble.drop(peers, [id]),
  },
  ...(['quorum', 'election'] as const).flatMap((port): Failure[] => [
    {
      name: `blocked-${port}-port`,
      meaning: 'packets to that port are dropped',
      inject: (ensemble, { id }) => ensemble.blockPort(id, port, 'drop'),
    },
    {
      name: `reset-${port}-port`,
      meaning: 'packets to that port are answered with a reset',
      inject: (ensemble, { id }) => ensemble.blockPort(id, port, 'reject with tcp reset'),
    },
  ]),
  {
    name: 'dns-down',
    meaning: "its lookups of members' names fail after 10 s",
    inject: (ensemble, { id }) => ensemble.stopDns(id),
  },
  {
    name: 'neighbour',
    meaning: `SIGKILL; another ensemble's server takes its address and ports; then a follower stops for ${NO_QUORUM_MS} ms`,
    async inject(ensemble, { id, peers }) {
      const { members } = ensemble
      await members.kill(id)
      await ensemble.startNeighbour(id)
      for (const peer of peers.slice(-1)) {
        await members.stop(peer)
        await delay(NO_QUORUM_MS)
        await members.launch(peer)
      }
    },
  },
]

/** The rows of docs/operating/what-happens-if.md. */
export const DOCUMENTED_SCENARIOS: readonly string[] = [
  'kill:leader',
  'restart:leader',
  'power-failure:leader',
  'pause:leader',
  'kill:follower',
  'kill-restart:all',
  'hung-disk:leader',
  'hung-disk:follower',
  'slow-disk:leader',
  'full-disk:leader',
  'emptied-disk:leader',
  'partition:leader',
  'partition:follower',
  'partial-partition:follower',
  'cannot-receive:leader',
  'blocked-quorum-port:leader',
  'dns-down:all',
  'neighbour:other',
]

function restartAfter(end: Failure['inject']): Failure['inject'] {
  return async (ensemble, victim) => {
    await end(ensemble, victim)
    await ensemble.members.launch(victim.id)
  }
}

/** Parses a text such as `hung-disk:follower,kill:leader@1500`. */
export function parseScenario(name: string): Scenario {
  const steps = name.split(',').map((text, index) => {
    const [, kind, target = '', offset = '0'] = /^([^:]+):([^@]+)(?:@(\d{1,7}))?$/.exec(text.trim()) ?? []
    if (kind === undefined) throw new UsageError(`--fail ${name}: FAILURE:TARGET or FAILURE:TARGET@MS is expected`)
    const failure = FAILURES.find((each) => each.name === kind)
    if (failure === undefined) throw new UsageError(`--fail ${name}: there is no failure '${kind}'`)
    if (!isTarget(target)) throw new UsageError(`--fail ${name}: there is no target '${target}'`)
    if (index === 0 && (target === 'same' || target === 'successor'))
      throw new UsageError(`--fail ${name}: '${target}' needs an earlier failure`)
    return { failure, target, offsetMs: Number(offset) }
  })
  return { name, steps }
}

function isTarget(text: string): text is Target {
  return Object.hasOwn(TARGETS, text)
}
