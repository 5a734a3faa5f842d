import { makeQuorumVerifier, parseMembershipText, type QuorumVerifier } from '@tskeeper/core'
import { ByteWriter, beginDataPacket, endPacketData, QuorumPacketSpan, QuorumPacketType } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { writeLearnerInfo } from '../../../src/ensemble/link/learner-packets.ts'
import { MemberPacketLimits, packetLimitAdvice } from '../../../src/ensemble/sync/member-packet-limits.ts'
import type { PacketLimitProbe } from '../../../src/ensemble/sync/packet-limit-probe.ts'

const OWN = 4000
const SILENT = 3000

class Link {
  isOpen = true
  readonly name = '/127.0.0.1:40000'
}

function limits(): MemberPacketLimits {
  return new MemberPacketLimits({ juteMaxBuffer: OWN / 2, juteMaxBufferExtraSize: OWN / 2, silentReadableBytes: SILENT })
}

/** The payload of a learner's first packet. With a null limit it looks like that of an Apache server. */
function introduction(serverId: number, readableBytes: number | null): Uint8Array {
  const out = new ByteWriter()
  writeLearnerInfo(out, false, 0, serverId, 0, readableBytes ?? 0, {})
  const span = new QuorumPacketSpan()
  expect(span.scan(out.view, 0, out.position, 1000)).toBe(0)
  return out.bytes.slice(span.dataStart, span.dataStart + (readableBytes === null ? 20 : span.dataLength))
}

/** Ids above 3 are observers. */
function members(...ids: number[]): { committed: QuorumVerifier; lastSeen: QuorumVerifier } {
  const lines = ids.map((id) => `server.${id}=h${id}:2888:3888:${id > 3 ? 'observer' : 'participant'}`)
  const verifier = makeQuorumVerifier(parseMembershipText(lines.join('\n'), false))
  return { committed: verifier, lastSeen: verifier }
}

test('the smallest limit of all members applies, including the limit of this server', () => {
  const known = limits()
  expect(known.smallest(members(1, 2, 3))).toMatchObject({ bytes: OWN, owner: 'this server' })
  known.greeted(new Link(), introduction(1, 5000), false)
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(OWN)
  const link = new Link()
  known.greeted(link, introduction(2, 2000), false)
  expect(known.smallest(members(1, 2, 3))).toMatchObject({ bytes: 2000, owner: 'server 2' })
  expect(known.of(link).bytes).toBe(2000)
})

test('the limit of a disconnected voter still applies until the voter reconnects with a new limit or is removed', () => {
  const known = limits()
  const link = new Link()
  known.greeted(link, introduction(2, 2000), false)
  link.isOpen = false
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(2000)
  expect(known.smallest(members(1, 3)).bytes).toBe(OWN)
  known.greeted(new Link(), introduction(2, OWN), false)
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(OWN)
})

test('the limit of an observer applies only while the observer is connected and in the configuration', () => {
  const known = limits()
  const link = new Link()
  known.greeted(link, introduction(4, 2000), true)
  expect(known.smallest(members(1, 2, 3, 4)).bytes).toBe(2000)
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(OWN)
  link.isOpen = false
  expect(known.smallest(members(1, 2, 3, 4)).bytes).toBe(OWN)
})

test('the configured default limit applies to a member that announces no limit, and to a learner without an id', () => {
  const known = limits()
  known.greeted(new Link(), introduction(2, null), false)
  expect(known.smallest(members(1, 2, 3))).toMatchObject({ bytes: SILENT, isAnnounced: false })
  const nameless = new Link()
  known.greeted(nameless, new Uint8Array(0), true)
  expect(known.of(nameless)).toMatchObject({ bytes: SILENT, isAnnounced: false })
})

test('the advice about a guessed limit does not blame jute.maxbuffer', () => {
  const known = limits()
  known.greeted(new Link(), introduction(2, null), false)
  expect(packetLimitAdvice(known.smallest(members(1, 2, 3)))).toMatch(/is a guess.*set jute\.maxbuffer\.others$/)
  known.greeted(new Link(), introduction(2, 2000), false)
  expect(packetLimitAdvice(known.smallest(members(1, 2, 3)))).toBe('Give all servers the same jute.maxbuffer')
})

class ProbedLink extends Link {
  readonly out = new ByteWriter()
  flushLater() {}

  /** Removes and returns the sent packet, if there is one. */
  sent() {
    if (this.out.position === 0) return null
    const span = new QuorumPacketSpan()
    expect(span.scan(this.out.view, 0, this.out.position, OWN)).toBe(0)
    const packet = { zxid: span.zxid, bytes: span.dataLength, identityCount: this.out.view.getInt32(span.authStart) }
    this.out.reset()
    return packet
  }
}

function answer(probe: PacketLimitProbe | null, zxid: number, identityCount: number) {
  const out = new ByteWriter()
  endPacketData(out, beginDataPacket(out, QuorumPacketType.ping, zxid))
  out.writeInt(identityCount)
  const span = new QuorumPacketSpan()
  span.scan(out.view, 0, out.position, OWN)
  return probe?.take(span, out.view)
}

function probed(known: MemberPacketLimits) {
  const link = new ProbedLink()
  known.greeted(link, introduction(2, null), false)
  return { link, probe: known.probe('2', { link, type: QuorumPacketType.ping, onRead: () => known.proved(link) }) }
}

test('a learner of release 0.1.0 that reads a probe as large as the limit of the leader is assigned that limit', () => {
  const known = limits()
  const { link, probe } = probed(known)
  expect(link.sent()).toEqual({ zxid: -2, bytes: 12, identityCount: 0 })
  expect(answer(probe, 7, -1)).toBe(false)
  expect(answer(probe, -2, -1)).toBe(true)
  expect(link.sent()?.bytes).toBe(OWN)
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(SILENT)
  answer(probe, -2, -1)
  expect(link.sent()).toBeNull()
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(OWN)

  // The learner is probed again when it reconnects, because it may then run other software.
  expect(probed(known).probe).not.toBeNull()
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(SILENT)
})

test('a server that echoes the identities in the first probe, as Apache’s do, gets no large probe and keeps the assumed limit', () => {
  const known = limits()
  const { link, probe } = probed(known)
  link.sent()
  answer(probe, -2, 0)
  expect(link.sent()).toBeNull()
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(SILENT)
})

test('a server that did not answer the large probe is not probed again', () => {
  const known = limits()
  answer(probed(known).probe, -2, -1)
  expect(probed(known).link.sent()).toBeNull()
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(SILENT)
})

test.each([
  ['the assumed limit is that of this server', { silentReadableBytes: OWN }],
  ['jute.maxbuffer.others is set', { silentReadableBytes: SILENT, isSilentLimitSet: true }],
])('no probe is sent if %s', (_, settings) => {
  const known = new MemberPacketLimits({ juteMaxBuffer: OWN / 2, juteMaxBufferExtraSize: OWN / 2, ...settings })
  expect(probed(known).link.sent()).toBeNull()
})
