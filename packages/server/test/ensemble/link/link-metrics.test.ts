import { ByteWriter, QuorumPacketType, writeBarePacket, writeDataPacket } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { AckLatencySampler, LinkPacketCounters } from '../../../src/ensemble/link/link-metrics.ts'
import { Summary } from '../../../src/telemetry/metrics/summary.ts'

test('only sent packets are counted, and packets without a zxid do not change the last zxid', () => {
  const out = new ByteWriter()
  writeDataPacket(out, QuorumPacketType.inform, 0x100000007, new Uint8Array(3000), 0, 3000)
  writeBarePacket(out, QuorumPacketType.sync, 0)
  const traffic = new LinkPacketCounters(5)
  expect([traffic.count(out), traffic.packetsSent, traffic.lastZxid]).toEqual([2, 0, -1])
  traffic.sent(out)
  expect([traffic.packetsSent, traffic.lastZxid]).toEqual([2, 0x100000007])
  traffic.received(QuorumPacketType.request)
  traffic.received(QuorumPacketType.ping)
  expect([traffic.packetsReceived, traffic.requestCount]).toEqual([2, 1])
  traffic.reset()
  expect(traffic).toMatchObject({ establishedAtMs: 5, packetsReceived: 0, requestCount: 0, packetsSent: 0, lastZxid: -1 })
})

test('acknowledgement latency is sampled for one proposal at a time', () => {
  const clock = new ManualClock()
  const latencyMs = new Summary()
  const probe = new AckLatencySampler(clock, latencyMs)
  const propose = (zxid: number): void => probe.proposed(zxid, clock.monotonicMs())
  propose(5)
  clock.advance(10)
  propose(6)
  probe.acknowledged(4)
  expect(latencyMs.count).toBe(0)
  clock.advance(10)
  probe.acknowledged(6)
  probe.acknowledged(7)
  expect([latencyMs.count, latencyMs.sum]).toEqual([1, 20])
  propose(8)
  clock.advance(1)
  probe.acknowledged(8)
  expect([latencyMs.count, latencyMs.sum]).toEqual([2, 21])
})
