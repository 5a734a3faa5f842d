import { OPEN_ACL, ZooKeeperError } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { ManualTime } from '../../../../tests/support/manual-time.ts'
import { Lock } from '../../src/lock/lock.ts'
import { ensureDirectory } from '../../src/nodes/directory.ts'
import { manualClient } from '../support/manual-client.ts'
import { World } from '../support/test-world.ts'

test('missing ancestors are created as containers, and existing ones are unchanged', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/app', 'mine')
  await Promise.all([ensureDirectory(zk, '/app/a/b', OPEN_ACL, null), ensureDirectory(zk, '/app/a/b', OPEN_ACL, null)])
  await ensureDirectory(zk, '/app/a/b', OPEN_ACL, null)
  expect(await zk.children('/app/a')).toEqual(['b'])
  expect((await zk.get('/app')).stat.version).toBe(0)
})

test('directories are persistent on a server without containers', async () => {
  const created: string[] = []
  const zk = manualClient(new ManualTime(), {
    create: (path, _data, options) => {
      if (options?.mode === 'container') return Promise.reject(new ZooKeeperError('UNIMPLEMENTED', 'no containers'))
      created.push(path)
      return Promise.resolve(path)
    },
  })
  await ensureDirectory(zk, '/a', OPEN_ACL, null)
  expect(created).toEqual(['/a'])
})

test('the error for a missing chroot names it', async () => {
  await using world = await World.start()
  const zk = await world.client({}, '/nowhere')
  await expect(new Lock(zk, '/lock').acquire()).rejects.toThrow(/root .*\/nowhere does not exist/)
})
