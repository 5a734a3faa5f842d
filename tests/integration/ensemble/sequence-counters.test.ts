// A sequence counter near its end shows on every member, also after a restart.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beginSnapshot } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { PreparerFixture } from '../../../packages/core/test/txn/preparer-fixture.ts'
import { NodeDisk } from '../../../packages/storage/src/disk/node-disk.ts'
import { writeSnapshotNow } from '../../../packages/storage/src/snapshot/snapshot-writer.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { ManualClock } from '../../support/manual-runtime.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'

const HALF = 2 ** 30

/** A backup in which one more create takes the counter of /queue to half of its range. */
function backupBelowHalf(directory: string): Buffer {
  const bench = new PreparerFixture()
  bench.run(bench.create('/queue'))
  const { tree } = bench.database
  const node = tree.expand(tree.findPath('/queue'))
  tree.nodes.setChildren(node, HALF - 1, 0)
  tree.refreshDigest(node)
  const sections = { format: 'plain', isDigestWritten: true, isLastZxidWritten: true } as const
  const runtime = { disk: new NodeDisk(), clock: new ManualClock(), logger: silentLogger }
  return readFileSync(writeSnapshotNow({ ...sections, ...runtime, directory, source: beginSnapshot(bench.database) }))
}

test('a counter at half of its range shows in the metric of each member and in the doctor, until its node is deleted', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'tskeeper-sequence-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN, tellsClientPorts: true })
  const request = { method: 'POST', headers: { authorization: 'ip' }, body: backupBelowHalf(folder) }
  expect((await fetch(`${ensemble.adminUrl(await ensemble.whenServing())}/commands/restore`, request)).status).toBe(200)
  const leader = await ensemble.whenServing()
  const metrics = (): Promise<number[]> => Promise.all(ensemble.ids.map((id) => ensemble.metric(id, 'sequence_counter_max')))
  const expectMetrics = (value: number): Promise<void> => expect.poll(metrics, { timeout: 20_000 }).toEqual([value, value, value])
  await expectMetrics(0)

  const client = await ensemble.connect(leader)
  await client.create('/queue/entry')
  await expectMetrics(HALF)
  const follower = leader === 1 ? 2 : 1
  await fetch(`${ensemble.adminUrl(follower)}/commands/snapshot?streaming=false`, { headers: { authorization: 'ip' } })
  await ensemble.stopServer(follower)
  await ensemble.startServer(follower)
  await ensemble.whenServing()
  await expectMetrics(HALF)

  const environment = new FakeEnvironment({}, folder)
  await runCommand(['doctor', '--admin', ensemble.adminUrl(follower)], environment)
  expect(environment.stdout).toContain('The sequence counter of /queue has used 50 % of its range')

  await client.setAcl('/queue', [{ perms: 30, scheme: 'world', id: 'anyone' }])
  const diagnosis = await (await fetch(`${ensemble.adminUrl(leader)}/commands/diagnosis`)).text()
  expect(diagnosis).toContain('a closed node')
  expect(diagnosis).not.toContain('/queue')

  await client.delete('/queue/entry')
  await client.delete('/queue')
  await expectMetrics(0)
})
