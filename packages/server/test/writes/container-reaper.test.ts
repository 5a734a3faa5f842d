import { CreateMode } from '@tskeeper/protocol/server'
import { expect, test, vi } from 'vitest'
import { Workbench } from '../../../core/test/txn/workbench.ts'
import { ManualClock, ManualTimers } from '../../../protocol/test/basics/manual-runtime.ts'
import { RecordingLogger } from '../../../protocol/test/basics/recording-logger.ts'
import { ContainerReaper } from '../../src/writes/container-reaper.ts'

test('the reaper builds one path for each deletion, because the paths of all due nodes may not fit in the heap', () => {
  const bench = new Workbench()
  bench.run(bench.create('/a', '', CreateMode.container))
  bench.run(bench.create('/b', '', CreateMode.container))
  bench.run(bench.createTtl('/c', '', 1))
  const { database } = bench
  const path = vi.spyOn(database.tree, 'path')
  const timers = new ManualTimers()
  const deletions: [path: string, builtPaths: number][] = []
  const reaper = new ContainerReaper({
    database,
    writes: { submitDeleteContainer: (bytes) => deletions.push([new TextDecoder().decode(bytes), path.mock.calls.length]) },
    runtime: { clock: new ManualClock(), timers },
    logger: new RecordingLogger(),
    config: { containerCheckIntervalMs: 60_000, containerMaxPerMinute: 10_000, containerMaxNeverUsedIntervalMs: 1 },
  })
  reaper.start()
  for (let turn = 0; turn < 20 && deletions.length < 3; turn++) timers.turn()
  reaper.stop()
  expect(deletions.map(([deleted]) => deleted).sort()).toEqual(['/a', '/b', '/c'])
  expect(deletions.map(([, builtPaths]) => builtPaths)).toEqual([1, 2, 3])
})
