import { expect, test } from 'vitest'
import { parseSrvrAnswer, softwareName } from '../../../src/admin/console/srvr-parser.ts'
import { executeFourLetterWord, lookupFourLetterWord } from '../../../src/admin/four-letter-words.ts'
import { VERSION_TEXT } from '../../../src/config/version.ts'
import { FakeServerView, fullReplyText } from '../fake-server-view.ts'

test('the srvr reply of our own server is parsed', () => {
  const view = new FakeServerView()
  view.mode = 'follower'
  view.lastZxid = 0x100000007
  view.metrics.requests.latency.record(4)
  const srvr = lookupFourLetterWord(0x73727672)
  if (srvr === null) throw new Error('srvr is a word')
  expect(parseSrvrAnswer(fullReplyText(executeFourLetterWord(srvr, view, new Uint8Array(0), { mayKnow: () => true })))).toEqual({
    kind: 'report',
    report: {
      software: softwareName(VERSION_TEXT),
      mode: 'follower',
      zxid: 0x100000007,
      latencyMs: { min: 4, average: 4, max: 4 },
      connections: 1,
      outstanding: 0,
      nodeCount: 5,
    },
  })
})

test('the srvr reply of an Apache leader is parsed, despite its line of proposal sizes', () => {
  const text =
    'Zookeeper version: 3.9.3-c26634f34490bb0ea7a09cc51e05ede3b4e320ee, built on 2024-10-17 23:21 UTC\nLatency min/avg/max: 0/0.5278/10\n' +
    'Received: 37\nSent: 36\nConnections: 2\nOutstanding: 1\nZxid: 0x500000002\nMode: leader\nNode count: 12\nProposal sizes last/min/max: 48/48/118\n'
  expect(parseSrvrAnswer(text)).toMatchObject({
    kind: 'report',
    report: { software: 'ZooKeeper 3.9.3', mode: 'leader', zxid: 0x500000002, latencyMs: { average: 0.5278 }, connections: 2 },
  })
})

test.each([
  ['This ZooKeeper instance is not currently serving requests\n', 'not serving'],
  ['srvr is not executed because it is not in the whitelist.\n', 'refused'],
  ['HTTP/1.1 400 Bad Request\r\n\r\n', 'foreign'],
  ['', 'foreign'],
])('the reply %j is classified as %s', (text, kind) => {
  expect(parseSrvrAnswer(text)).toEqual({ kind })
})
