import { listJournalFiles } from '@tskeeper/history/event-journal'
import { ByteWriter, ErrorCode, Op, utf8Bytes, Xid } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { bareRequest, type VirtualClient, VirtualServer } from './virtual-server.ts'

function logIn(server: VirtualServer, client: VirtualClient, user: string): number | undefined {
  const out = new ByteWriter()
  out.writeBytes(bareRequest(Xid.auth, Op.auth))
  out.writeInt(0)
  out.writeString('digest')
  out.writeBuffer(utf8Bytes(`${user}:password`))
  client.send(out.toBytes())
  server.settle()
  return client.takeReplies()[0]?.err
}

test('a connection may have 1,000 identities, and may repeat a login at that limit', async () => {
  const server = await VirtualServer.start({})
  const client = server.connect()
  // The connection's address is its first identity.
  for (let count = 1; count < 1000; count++) expect(logIn(server, client, `user${count}`)).toBe(ErrorCode.OK)
  expect(logIn(server, client, 'user1')).toBe(ErrorCode.OK)
  expect(logIn(server, client, 'one more')).toBe(ErrorCode.AUTH_FAILED)
  expect(server.logger.text('warn')).toContain(
    'a connection may have at most 1000 identities, with at most 65536 characters in total',
  )
  await server.stop()
})

test('the identities of a connection may have 65,536 characters together', async () => {
  const server = await VirtualServer.start({})
  const client = server.connect()
  expect(['a', 'b'].map((letter) => logIn(server, client, letter.repeat(40_000)))).toEqual([ErrorCode.OK, ErrorCode.AUTH_FAILED])
  expect(client.isClosed).toBe(true)
  await server.stop()
})

test('the journal records the first eight users of a connection with truncated names, and ignores a repeated login', async () => {
  const server = await VirtualServer.start({})
  const client = server.connect()
  for (let count = 0; count < 100; count++) logIn(server, client, `${count >> 1}`.padEnd(1000, 'u'))
  await server.stop()
  const [path = ''] = listJournalFiles(server.disk, '/data/version-2')
  const text = new TextDecoder().decode(server.disk.readFile(path))
  expect(text.match(/"event":"login"/g)).toHaveLength(8)
  expect(text.length).toBeLessThan(12_000)
})
