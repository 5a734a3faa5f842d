// A bug in a state machine must not reach the disk. Each test makes one faulty call of an effect.

import { LeaderController, LearnerController } from '@tskeeper/core'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

test.each([
  ['a leader that accepts an old epoch', LeaderController, 'persistAcceptedEpoch', 'persistAcceptedEpoch'],
  ['a leader that adopts an epoch that it has not accepted', LeaderController, 'persistCurrentEpoch', 'persistCurrentEpoch'],
  ['a follower that accepts an old epoch', LearnerController, 'persistAcceptedEpoch', 'persistAcceptedEpoch'],
  ['a follower that adopts an epoch before it has the history', LearnerController, 'persistAcceptedEpoch', 'persistCurrentEpoch'],
] as const)('%s logs an error, stores nothing, and joins again', async (_, role, due, called) => {
  const trio = await ThreeVoterEnsemble.start()
  const epochFiles = () =>
    trio.nodes.flatMap(({ disk }) =>
      ['accepted', 'current'].map((name) => String(disk.disk.readFile(`/data/version-2/${name}Epoch`))),
    )
  const seen: string[][] = []
  const spy = vi.spyOn(role.prototype, due).mockImplementationOnce(function (this: LeaderController<object> | LearnerController) {
    seen.push(epochFiles())
    this[called](0)
    seen.push(epochFiles())
  })
  onTestFinished(() => spy.mockRestore())
  const survivors = trio.followerIds

  trio.node(trio.leaderId).killProcess()
  await trio.until(() => seen.length === 2 && survivors.every((id) => typeof trio.node(id).server?.mode === 'string'))

  expect(seen[1]).toEqual(seen[0])
  expect(trio.errors).toEqual([expect.stringMatching(/^An invariant does not hold: /)])
})
