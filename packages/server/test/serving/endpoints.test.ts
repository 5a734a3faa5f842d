import { DiskError } from '@tskeeper/storage/disk/disk'
import { expect, test, vi } from 'vitest'
import { VirtualServer } from '../requests/virtual-server.ts'

test('a four-letter word that cannot read a directory fails alone', async () => {
  const server = await VirtualServer.start({ '4lw.commands.whitelist': '*' })
  server.settle()
  vi.spyOn(server.disk, 'list').mockImplementationOnce((path) => {
    throw new DiskError('open', path, Object.assign(new Error('EMFILE'), { code: 'EMFILE' }))
  })
  expect(server.ask('dirs')).toBe("dirs failed: see the server's log\n")
  expect(server.ask('dirs')).toContain('datadir_size')
  await server.stop()
})
