// A leader with leaderServes=no serves no clients, so only its role shows whether it still leads.

import type { RunningServer } from '@tskeeper/server'
import { expect, test } from 'vitest'
import { backupCommandsOf } from '../../../packages/simulator/src/run/backup-operator.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

test('a leader with leaderServes=no reports a restore only when a quorum has the restored data', async () => {
  const trio = await ThreeVoterEnsemble.start({ leaderServes: 'no' })
  await trio.openSession(trio.followerIds[0])
  const data = backupCommandsOf(trio.node(trio.leaderId).server as RunningServer)
  let epochsAtReport = 0
  const restoring = data.takeSnapshot().then(async (backup) => {
    await data.restore(backup.read(), { isAnew: true, ending: 'changed' })
    epochsAtReport = trio.log.filter((line) => line.startsWith('LEADING in epoch')).length
  })
  await Promise.all([restoring, trio.until(() => epochsAtReport > 0)])
  expect(epochsAtReport).toBe(2)
})
