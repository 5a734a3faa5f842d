import { silentLogger } from '@tskeeper/protocol/basics'
import { expect, test, vi } from 'vitest'
import { ManualTime } from '../../../../../tests/support/manual-time.ts'
import { TreeEditor } from '../../../src/admin/console/tree-editor.ts'
import { SampleTree } from './sample-tree.ts'

test('counting a subtree skips no node if the current node is deleted during a pause', async () => {
  const tree = new SampleTree().add('/p')
  for (let index = 0; index < 2500; index++) tree.add(`/p/n${index}`)
  const editor = new TreeEditor({
    config: { juteMaxBuffer: 0xfffff },
    acceptClient: vi.fn(),
    database: () => tree.database,
    timers: new ManualTime(),
    logger: silentLogger,
    // The walk goes from the newest child to the oldest, and pauses after 2,000 nodes.
    pause: async () => tree.delete('/p/n501'),
  })
  expect(await editor.forecastDeletion(tree.readBy(), '/p')).toEqual({ count: 2501, ephemeralCount: 0 })
})
