/** Tests the guarantees of the service: order, atomicity, a consistent view, and no lost update. */
import { addByCompareAndSet } from '../../../support/add-by-compare-and-set.ts'
import { type RawClient, RawCreateMode } from '../../../support/raw-client.ts'
import { check, checkEqual } from '../../suite.ts'
import type { ProtocolCase } from './stage.ts'

const PATTERN_BYTES = 65_536

export const promiseCases: readonly ProtocolCase[] = [
  {
    name: '10,000 pipelined requests of one session take effect in the order sent',
    play: async (stage) => {
      const client = await stage.client()
      await client.create('/n')
      await client.create('/q')
      const zxids: Promise<number>[] = []
      for (let round = 0; round < 2500; round++) {
        zxids.push(client.setData('/n', `${round}`, round).then((stat) => stat.mzxid))
        zxids.push(client.create2('/q/c', null).then(({ stat }) => stat.czxid))
        zxids.push(client.setData('/q/c', 'x').then((stat) => stat.mzxid))
        zxids.push(
          client
            .request(2, (writer) => {
              writer.writeString('/q/c')
              writer.writeInt(1)
            })
            .then((reply) => (reply.err === 0 ? reply.zxid : Number.NaN)),
        )
      }
      const all = await Promise.all(zxids)
      // The header of a delete's reply may have a later zxid; those of other replies have their own.
      const own = all.filter((_, index) => index % 4 !== 3)
      check(
        all.every((zxid) => zxid > 0),
        'a request failed',
      )
      check(
        own.every((zxid, index) => index === 0 || zxid > (own[index - 1] ?? 0)),
        'the zxids of the replies do not rise',
      )
      stage.note('requests', all.length, 'last version', (await client.exists('/n'))?.version)
    },
  },
  {
    name: 'sync, then a read sees what was written through another session',
    play: async (stage) => {
      const writer = await stage.client()
      const reader = await stage.client()
      await writer.create('/n')
      for (let round = 0; round < 1000; round++) {
        await writer.setData('/n', `${round}`)
        const [, { data }] = await Promise.all([reader.sync('/n'), reader.getData('/n')])
        checkEqual(Buffer.from(data ?? []).toString(), `${round}`, 'the value read')
      }
      stage.note('rounds', 1000)
    },
  },
  {
    name: 'reads concurrent with two writers never return mixed data',
    play: async (stage) => {
      const first = await stage.client()
      const second = await stage.client()
      const reader = await stage.client()
      const pattern = (byte: number): Uint8Array => new Uint8Array(PATTERN_BYTES).fill(byte)
      await first.create('/n', pattern(1))
      const write = async (client: RawClient, byte: number): Promise<void> => {
        for (let round = 0; round < 150; round++) await client.setData('/n', pattern(byte))
      }
      let isWriting = true
      const writing = Promise.all([write(first, 1), write(second, 2)]).finally(() => {
        isWriting = false
      })
      let reads = 0
      while (isWriting) {
        const { data, stat } = await reader.getData('/n')
        check(
          data !== null && data.length === PATTERN_BYTES && stat.dataLength === PATTERN_BYTES,
          'a read returned the wrong length',
        )
        check(
          data.every((byte) => byte === data[0]),
          'a mixture of two writes',
        )
        reads++
      }
      await writing
      check(reads > 0, 'nothing was read')
      stage.note('version', (await reader.exists('/n'))?.version)
    },
  },
  {
    name: '20 clients increment a counter 100 times each and lose no update',
    play: async (stage) => {
      const clients = await Promise.all(Array.from({ length: 20 }, () => stage.client()))
      const [first] = clients
      check(first !== undefined, 'there are no clients')
      await first.create('/counter', '0')
      await Promise.all(clients.map((client) => addByCompareAndSet(client, '/counter', 100)))
      const { data, stat } = await first.getData('/counter')
      stage.note('value', Buffer.from(data ?? []).toString(), 'version', stat.version)
    },
  },
  {
    name: 'sequence numbers are distinct and give the order of creation over all clients',
    play: async (stage) => {
      const clients = await Promise.all(Array.from({ length: 10 }, () => stage.client()))
      await clients[0]?.create('/q')
      const created = await Promise.all(
        clients.flatMap((client) =>
          Array.from({ length: 1000 }, () => client.create2('/q/n-', null, RawCreateMode.persistentSequential)),
        ),
      )
      const byNumber = [...created].sort((left, right) => (left.path < right.path ? -1 : 1))
      check(
        byNumber.every(({ stat }, index) => index === 0 || stat.czxid > (byNumber[index - 1]?.stat.czxid ?? 0)),
        'order of creation',
      )
      stage.note('created', new Set(created.map(({ path }) => path)).size, 'last', byNumber.at(-1)?.path)
    },
  },
  {
    name: 'data is read back byte for byte, with the matching Stat',
    play: async (stage) => {
      const client = await stage.client()
      const everyByte = Uint8Array.from({ length: 256 }, (_, value) => value)
      await client.create('/bytes', everyByte)
      const { data } = await client.getData('/bytes')
      checkEqual(data, everyByte, 'the data')
      await client.create('/null', null)
      await client.create('/empty', '')
      stage.note('null and empty', (await client.getData('/null')).data, (await client.getData('/empty')).data?.length)
    },
  },
  {
    name: 'the server pushes an event without any request from the client',
    play: async (stage) => {
      const watcher = await stage.client({ pingIntervalMs: 0 })
      const changer = await stage.client()
      await changer.create('/n')
      await watcher.getData('/n', true)
      const before = watcher.connection.socket.bytesWritten
      await changer.setData('/n', 'x')
      await watcher.waitForEvents(1)
      stage.note('bytes sent', watcher.connection.socket.bytesWritten - before)
    },
  },
  {
    name: 'a one-shot watch reports only the first of two changes',
    play: async (stage) => {
      const watcher = await stage.client()
      const changer = await stage.client()
      await changer.create('/n', '0')
      await watcher.getData('/n', true)
      await changer.setData('/n', '1')
      await changer.setData('/n', '2')
      await watcher.sync('/')
      stage.note('events', watcher.events.length, 'value', await watcher.getText('/n'))
    },
  },
]
