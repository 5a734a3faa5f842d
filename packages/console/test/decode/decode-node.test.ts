import { expect, test } from 'vitest'
import { decodeWellKnownNode } from '../../src/decode/decode-node.ts'
import { timeText } from '../../src/text/quantities.ts'

const STARTED_MS = 1_700_000_000_000

function meaning(path: string, content: object | string): ReturnType<typeof decodeWellKnownNode> {
  const text = typeof content === 'string' ? content : JSON.stringify(content)
  return decodeWellKnownNode(path, new TextEncoder().encode(text), text)
}

test("decodes Kafka's nodes, also below a chroot", () => {
  const broker = { endpoints: ['PLAINTEXT://k1:9092', 'SSL://k1:9093'], rack: null, jmx_port: -1, timestamp: String(STARTED_MS) }
  expect(meaning('/kafka/brokers/ids/1', broker)).toEqual({
    what: 'Kafka broker 1',
    details: [
      ['listens at', 'PLAINTEXT://k1:9092, SSL://k1:9093'],
      ['JMX port', 'none'],
      ['since', timeText(STARTED_MS)],
    ],
  })
  expect(meaning('/controller', { version: 1, brokerid: 3 })?.details).toEqual([['broker', '3']])
  expect(meaning('/brokers/topics/orders', { partitions: { 0: [1, 2] } })).toEqual({
    what: 'Kafka topic orders',
    details: [['partition 0', 'on brokers 1, 2']],
  })
  expect(meaning('/brokers/topics/orders/partitions/0/state', { leader: 1, isr: [1, 2], leader_epoch: 7 })?.details).toEqual([
    ['leader', '1'],
    ['in sync', '1, 2'],
    ['leader epoch', '7'],
  ])
})

test.each([
  ['/brokers/topics/a/partitions/0/state', { leader: -1 }, 'leader: none'],
  ['/brokers/topics/a', { partitions: { 0: { toString: 1 } } }, 'partition 0: on brokers {"toString":1}'],
  ['/controller', { brokerid: 1, timestamp: { toString: 1 } }, 'broker: 1'],
  ['/config/topics/a', { config: { 'retention.ms': '-1' } }, 'retention.ms: -1'],
  ['/service/a/config', { loop_wait: 2, pause: true }, 'seconds between checks: 2; paused: true'],
  ['/service/a/sync', { leader: 'two', sync_standby: null }, 'primary: two; synchronous standbys: none'],
  ['/service/a/status', { optime: 2 ** 32 + 255, slots: { one: 16 } }, 'WAL position: 1/FF; slot one: 0/10'],
  ['/service/a/status', { isUp: true }, undefined],
])('%s with %j is explained as %s', (path, content, text) => {
  expect(
    meaning(path, content)
      ?.details.map((fact) => fact.join(': '))
      .join('; '),
  ).toBe(text)
})

/** Encodes one field of a protobuf message. */
function field(number: number, value: number | readonly number[] | string): number[] {
  if (typeof value === 'string') return field(number, [...new TextEncoder().encode(value)])
  if (typeof value !== 'number') return [number * 8 + 2, value.length, ...value]
  const bytes = [number * 8]
  let rest = value
  for (; rest > 127; rest = Math.floor(rest / 128)) bytes.push((rest % 128) + 128)
  return [...bytes, rest]
}

test("decodes HBase's header and protobuf message", () => {
  const server = [...field(1, 'h1'), ...field(2, 16000), ...field(3, STARTED_MS)]
  const sender = [...new TextEncoder().encode('master:16000'), 1, 2, 3, 4, 5, 6, 7, 8]
  const message = [...new TextEncoder().encode('PBUF'), ...field(1, server), ...field(2, 0), ...field(3, 16010)]
  const bytes = Uint8Array.of(0xff, 0, 0, 0, sender.length, ...sender, ...message)
  expect(decodeWellKnownNode('/hbase/master', bytes, null)).toEqual({
    what: 'HBase master',
    details: [
      ['server', 'h1:16000'],
      ['since', timeText(STARTED_MS)],
      ['web UI port', '16010'],
      ['written by', 'master:16000'],
    ],
  })
  // Data truncated at any length is decoded partly or not at all, and never throws.
  for (let length = 0; length < bytes.length; length++)
    expect(decodeWellKnownNode('/hbase/master', bytes.slice(0, length), null)?.details.length ?? 0).toBeLessThan(5)
})

test("decodes the nodes of Solr, ClickHouse, Patroni and Curator's service discovery", () => {
  const replicas = {
    core_node1: { node_name: 's1:8983_solr', state: 'active', leader: 'true' },
    core_node2: { node_name: 's2:8983_solr', state: 'down' },
  }
  expect(meaning('/collections/books/state.json', { books: { shards: { shard1: { replicas } } } })?.details).toEqual([
    ['shard1', 's1:8983_solr: active, leader; s2:8983_solr: down'],
  ])
  expect(meaning('/clickhouse/tables/1/hits/replicas/r1/host', 'host: c1\nport: 9009\ntcp_port: 9000\n')).toEqual({
    what: 'ClickHouse replica r1',
    details: [
      ['host', 'c1'],
      ['port', '9009'],
      ['tcp_port', '9000'],
    ],
  })
  const member = { conn_url: 'postgres://p1:5432/postgres', state: 'running', role: 'replica', timeline: 4 }
  expect(meaning('/service/main/members/p1', member)?.what).toBe('Patroni member p1 of the cluster main')
  const instance = { name: 'mail', id: 'x', address: '10.0.0.7', port: 25, registrationTimeUTC: STARTED_MS }
  expect(meaning('/anywhere/mail/x', instance)).toEqual({
    what: 'Instance of the service mail',
    details: [
      ['address', '10.0.0.7'],
      ['port', '25'],
      ['since', timeText(STARTED_MS)],
    ],
  })
})

test('returns null for unknown data', () => {
  expect(meaning('/app/config', { name: 'x' })).toBeNull()
  expect(meaning('/brokers/ids/1', 'no JSON')).toBeNull()
  expect(meaning('/collections/books/state.json', '[1]')).toBeNull()
})
